package state_test

import (
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
)

// An operation books all of its seats or none. A replica would run these rules with
// twothirds.Main(state.Opener(rules)). This example executes a block itself, as a unit test can.
func Example() {
	rules := state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			for seat := range strings.SplitSeq(string(op.Data), ",") {
				if tx.Get(seat) != nil {
					return nil, fmt.Errorf("seat %s is taken", seat)
				}
				tx.Set(seat, op.Client[:])
			}
			return fmt.Append(nil, "booking ", tx.Emit(op.Data)), nil
		},
	}

	dir, err := os.MkdirTemp("", "seats")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	store, err := rules.Open(dir)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	ops := []pbft.Op{{Data: []byte("1A")}, {Data: []byte("1B,1A")}, {Data: []byte("1B")}}
	for _, r := range store.Execute(&pbft.Block{Seq: 1, Level: message.FoundingLevel, Ops: ops}) {
		value, err := result.Decode(r, nil)
		fmt.Printf("%q %v\n", value, err)
	}
	// Output:
	// "booking 1" <nil>
	// "" seat 1A is taken
	// "booking 2" <nil>
}
