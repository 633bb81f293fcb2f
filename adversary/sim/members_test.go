package sim_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// memberSenders records the members whose operations are executed.
type memberSenders struct {
	t    *testing.T
	seen map[byte]bool
}

func (memberSenders) Name() string           { return "members" }
func (memberSenders) AtEnd(*sim.World) error { return nil }

func (m memberSenders) OnEvent(w *sim.World, e sim.Event) error {
	if e.Kind != sim.EventExecute || !w.Correct(e.Replica) {
		return nil
	}
	ops, _ := w.Executed(e.Replica)
	for _, op := range ops {
		if len(op.Data) == 2 && op.Data[0] == 'm' {
			sender := slices.IndexFunc(w.Scenario().Genesis().Members, func(x message.Member) bool { return x.Key == op.Client })
			if len(w.Scenario().Byzantine) > 0 && sender < 0 {
				continue // An attacker may submit a copy under an invented key.
			}
			require.Equal(m.t, int(op.Data[1]), sender)
			m.seen[op.Data[1]] = true
		}
	}
	return nil
}

// Operations of members arrive under their keys and break no invariant, also while replicas change their programs and
// feature levels, for which members use the same sessions.
func TestMemberWorkload(t *testing.T) {
	longtest.Slow(t)
	work := sim.WithMemberWorkload(func(_ sim.Source, member int) []byte { return []byte{'m', byte(member)} })
	for _, with := range [][]string{nil, {"swap"}, {"rise"}} {
		senders := memberSenders{t, map[byte]bool{}}
		o := sim.Options{Replicas: 4, With: with, Without: []string{"members"}}
		for seed := uint64(1); seed <= longtest.Pick[uint64](4, 100) || len(senders.seen) < 4; seed++ {
			require.Less(t, seed, uint64(200), "with %v, only these members have sent operations: %v", with, senders.seen)
			r := sim.RunSeed(seed, o, work, sim.WithInvariant(senders))
			require.Nil(t, r.Failure, "seed %d with %v", seed, with)
		}
	}
}
