package state_test

import (
	"fmt"
	"log"
	"os"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// A deployed service adopts edition 1 in version 1, and adds a field in version 2.
func ExampleView_Decode() {
	type bid struct {
		Amount uint64 `json:"amount"`
		Limit  uint64 `json:"limit" since:"2"`
	}
	rules := state.Config{
		NewestVersion: 2,
		Migrate: func(tx *state.Tx) error {
			if tx.Version() == 1 {
				tx.AdoptEdition(1)
			}
			return nil
		},
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			var b bid
			if err := tx.Decode(op.Data, &b); err != nil {
				return nil, err
			}
			return fmt.Appendf(nil, "%+v", b), nil
		},
	}

	dir, err := os.MkdirTemp("", "bids")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	store, err := rules.Open(dir)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	ops := []pbft.Op{{Data: []byte(`{"amount":5,"limit":9}`)}, {Data: []byte(`{"amount":1000,"AMOUNT":1}`)}}
	for _, block := range []*pbft.Block{{Seq: 1, Ops: ops}, {Seq: 2, Version: 1, Ops: ops}, {Seq: 3, Version: 2, Ops: ops}} {
		for _, r := range store.Execute(block) {
			fmt.Printf("version %d: %s\n", block.Version, r)
		}
	}
	// Output:
	// version 0: +{Amount:5 Limit:0}
	// version 0: +{Amount:1 Limit:0}
	// version 1: -state: invalid JSON at limit: unknown field
	// version 1: -state: invalid JSON at AMOUNT: the field is spelled amount
	// version 2: +{Amount:5 Limit:9}
	// version 2: -state: invalid JSON at AMOUNT: the field is spelled amount
}
