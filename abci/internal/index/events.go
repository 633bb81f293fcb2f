package index

import (
	"bytes"
	"fmt"
	"iter"
	"strconv"

	dbm "github.com/cometbft/cometbft-db"
	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/types"
)

// Each indexed attribute has an entry with the key TAG/VALUE/HEIGHT/INDEX$es$EVENT, as in CometBFT's indexer. A tag is
// TYPE.KEY, and the events of a transaction count from 1. Slashes are not escaped, so the first one ends the tag.
//
// The key leads to a Place instead of a hash. Otherwise a repeated transaction would replace its earlier execution, and
// change the answer for past heights.

// heightBase is added to the heights in keys. All then have 19 digits, so the entries of a value sort by height.
const heightBase = 1e18

// eventID identifies an event in the chain.
type eventID struct {
	place  Place
	number uint32
}

// attributes yields TAG/VALUE for each indexed attribute of an event.
func attributes(e abci.Event) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, a := range e.Attributes {
			if !a.Index || e.Type == "" || a.Key == "" {
				continue
			}
			tag := e.Type + "." + a.Key
			if tag != types.TxHashKey && tag != types.TxHeightKey && !yield(tag+"/"+a.Value) {
				return
			}
		}
	}
}

// addEvents indexes the events of a transaction.
func addEvents(batch dbm.Batch, place Place, tx *abci.TxResult) error {
	for i, e := range tx.Result.Events {
		for attribute := range attributes(e) {
			k := fmt.Appendf(nil, "%c%s/%d/%d$es$%d", kindEvent, attribute, heightBase+tx.Height, tx.Index, i+1)
			if err := batch.Set(k, place[:]); err != nil {
				return err
			}
		}
	}
	return nil
}

// parseEntry returns the TAG/VALUE of an entry, which is a part of k, and its event.
func parseEntry(k, place []byte) ([]byte, eventID, error) {
	rest, digits := cutLast(k[1:], '$')
	rest, _ = cutLast(rest, '/')
	attribute, _ := cutLast(rest, '/')
	number, err := strconv.ParseUint(string(digits), 10, 32)
	if err != nil || attribute == nil || len(place) != len(Place{}) {
		return nil, eventID{}, fmt.Errorf("malformed entry %.100q", k)
	}
	return attribute, eventID{Place(place), uint32(number)}, nil
}

// cutLast returns nil for both parts if b has no separator.
func cutLast(b []byte, separator byte) (before, after []byte) {
	i := bytes.LastIndexByte(b, separator)
	if i < 0 {
		return nil, nil
	}
	return b[:i], b[i+1:]
}
