package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/table"
)

// This file is a second release of the auction. Its version 1 adds a field to the operations and an index to the lots.
// A real release would edit command and apply, and test them against a copy of the released code.

var openBySeller = table.NewIndex(lots, "seller", func(l lot) string { return l.Seller }).Where(isOpen).Since(1)

type nextCommand struct {
	Retire bool `json:"retire,omitempty" since:"1"` // closes up to 100 of the signer's lots
}

func nextApply(tx *state.Tx, op pbft.Op) ([]byte, error) {
	var c nextCommand
	if tx.Decode(op.Data, &c) != nil || !c.Retire {
		return apply(tx, op)
	}
	own, err := openBySeller.Page(tx, table.Cursor{}, tx.User())
	if err != nil {
		return nil, err
	}
	for _, l := range own.Records {
		if err := closeLot(tx, l); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func nextRelease() state.Config {
	next := rules
	next.Apply = nextApply
	next.NewestVersion = 1
	next.Indexes = []state.Index{openBySeller}
	return next
}

func TestRetireBeginsInVersion1(t *testing.T) {
	s := statetest.Open(t, nextRelease(), "auction.example.com")
	_, err := s.ApplySigned("alice", []byte(`{"title": "vase"}`))
	require.NoError(t, err)
	_, err = s.ApplySigned("alice", []byte(`{"retire": true}`))
	require.Equal(t, errMalformed, err)

	s.NextVersion()
	_, err = s.ApplySigned("alice", []byte(`{"retire": true}`))

	require.NoError(t, err)
	require.Equal(t, []string{"lot 1 is open", "lot 1 has closed at 0"}, s.Events())
}

func TestUpgrade(t *testing.T) {
	test := test
	test.Runs = 4
	test.Workload = func(d *statetest.Draw, v *state.View) []byte {
		if d.Int(10) == 0 {
			return d.Sign("alice", []byte(`{"retire": true}`))
		}
		return workload(d, v)
	}

	statetest.Upgrade(t, rules, nextRelease(), test)
}
