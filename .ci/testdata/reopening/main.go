// Command reopening closes and reopens its embedded store, as release 0.6 allows. Each operation sets a deadline, and a
// query returns the name of the last one that has expired.
package main

import (
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

var rules = state.Config{
	Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		tx.SetDeadlineAfter(string(op.Data), time.Millisecond)
		return nil, nil
	},
	Expire: func(tx *state.Tx, name string) error {
		tx.Set("expired", []byte(name))
		return nil
	},
	Query: func(v *state.View, _ pbft.Query) ([]byte, error) { return v.Get("expired"), nil },
}

type reopening struct {
	*state.Store

	dir string
}

func (a *reopening) Execute(b *pbft.Block) [][]byte {
	if slices.ContainsFunc(b.Ops, func(op pbft.Op) bool { return string(op.Data) == "reopen" }) {
		if err := a.Close(); err != nil {
			b.Abort(err)
		}
		store, err := rules.Open(a.dir)
		if err != nil {
			b.Abort(err)
		}
		a.Store = store
	}
	return a.Store.Execute(b)
}

// trusted is the system's clock, even if that is not synchronized.
type trusted struct{}

func (trusted) Now() (clock.Interval, error) {
	t := time.Now().UTC()
	return clock.Interval{Earliest: t, Latest: t}, nil
}

func main() {
	twothirds.Main(func(dir string) (pbft.Config, error) {
		store, err := rules.Open(dir)
		return pbft.Config{Application: &reopening{store, dir}, Wall: trusted{}}, err
	})
}
