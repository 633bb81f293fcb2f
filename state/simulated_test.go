package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// Operations are postponed after they have written, because their results fill the reply cache (spec X14).
func TestPostponementsInTheSimulator(t *testing.T) {
	rules := state.Config{Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		key := string(op.Data)
		if key != "" && tx.Get(key) != nil {
			panic("the operation has had an effect before")
		}
		tx.Set(key, []byte("done"))
		return make([]byte, 4<<10), nil
	}}
	sc := adversary.Scenario{Bundle: 8, OpBytes: 256, ReplyBytes: 32 << 10, Heal: 200 * time.Millisecond}
	sc.Levels.Period, sc.Levels.First = time.Second, message.BudgetLevel
	sc.Crashes = []sim.Crash{{Replica: 1, At: 100 * time.Millisecond, Down: time.Millisecond}}

	r := adversary.Run(t, sc, adversary.ForDir(rules.Open))

	require.Positive(t, r.Marks["request postponed"])
	require.Positive(t, r.Marks["durable application resumed"])
}
