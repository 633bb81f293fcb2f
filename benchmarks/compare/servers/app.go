package main

import (
	"errors"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// rules are the key-value application.
var rules = state.Config{Apply: apply, Query: query}

// apply stores an entry.
func apply(tx *state.Tx, op pbft.Op) ([]byte, error) {
	if len(op.Data) < keyBytes {
		return nil, errors.New("the operation is shorter than a key")
	}
	e := entry(op.Data)
	tx.Set(string(e.key()), e.value())
	return nil, nil
}

// query answers one key with its value, and two keys with the entries from the first up to the second.
func query(v *state.View, q pbft.Query) ([]byte, error) {
	if len(q.Data) <= keyBytes {
		return v.Get(string(q.Data)), nil
	}
	answer := make([]byte, 0, readKeys*entryBytes)
	for key, value := range v.Range(string(q.Data[:keyBytes]), string(q.Data[keyBytes:])) {
		if len(answer) >= pageKeys*entryBytes {
			return nil, errors.New("the range is longer than a page")
		}
		answer = append(answer, key...)
		answer = append(answer, value...)
	}
	return answer, nil
}
