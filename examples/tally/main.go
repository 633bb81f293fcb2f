// Command tally runs one replica that counts how often each name was submitted.
package main

import (
	"fmt"
	"strconv"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

func apply(tx *state.Tx, op pbft.Op) ([]byte, error) { // an error would discard the writes
	name := string(op.Data)
	n, _ := strconv.ParseUint(string(tx.Get(name)), 10, 64) // 0 for a new name
	count := fmt.Append(nil, n+1)
	tx.Set(name, count)
	return count, nil
}

func query(v *state.View, q pbft.Query) ([]byte, error) { return v.Get(string(q.Data)), nil }

var rules = state.Config{Apply: apply, Query: query, ConcurrentQueries: true}

func main() { twothirds.Main(state.Opener(rules)) }
