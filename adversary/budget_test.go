package adversary_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// spender counts its operations, each of which uses up the budget of its block.
type spender struct {
	count    int
	careless bool // it also counts postponed operations
}

func (s *spender) Execute(b *pbft.Block) [][]byte {
	return b.Each(func(_ pbft.Op, budget *pbft.Budget) []byte {
		if budget.Charge(64<<20, 0) || s.careless {
			s.count++
		}
		return fmt.Append(nil, s.count)
	})
}

func (s *spender) Digest() pbft.Digest { return sha256.Sum256(fmt.Append(nil, s.count)) }

// counted is the invariant that a spender counts the operations that World.Executed reports. It allows no restarts.
type counted map[int]int

func (counted) Name() string { return "counted" }

func (counted) AtEnd(*adversary.World) error { return nil }

func (c counted) OnEvent(w *adversary.World, e adversary.Event) error {
	if e.Kind != adversary.Executed {
		return nil
	}
	ops, _ := w.Executed(e.Replica)
	c[e.Replica] += len(ops)
	if app, _ := w.App(e.Replica); app.(*spender).count != c[e.Replica] {
		return fmt.Errorf("the count is wrong after %d operations", c[e.Replica])
	}
	return nil
}

func withBudget() adversary.Scenario {
	return adversary.Scenario{Levels: sim.Levels{Period: clock.Second, First: message.BudgetLevel}, Bundle: 8}
}

func TestBudgetRaisesNoFalseAlarm(t *testing.T) {
	longtest.Slow(t)
	begin := func() pbft.Application { return new(spender) }
	t.Run("Check", func(t *testing.T) {
		adversary.Check(t, adversary.ForApp(begin), adversary.Worlds(longtest.Pick(5, 30)))
	})
	t.Run("Upgrade", func(t *testing.T) {
		adversary.Upgrade(t, begin, begin, adversary.Worlds(longtest.Pick(2, 20)))
	})
	t.Run("a bundle takes longer than the time limit", func(t *testing.T) {
		sc := withBudget()
		sc.Bundle, sc.Load, sc.Limit = 64, 50*clock.Millisecond, 100*clock.Millisecond
		r := adversary.Run(t, sc, adversary.ForApp(begin))
		require.Greater(t, r.Elapsed, sc.Load+sc.Limit)
	})
}

// All replicas agree on the writes of a postponed operation, so in a cluster only an invariant finds them.
func TestInvariantFindsWritesOfPostponedOperations(t *testing.T) {
	play := func(careless bool) *adversary.Failure {
		begin := func(int) pbft.Application { return &spender{careless: careless} }
		return sim.Play(withBudget(), sim.WithApp(begin), sim.WithInvariant(counted{})).Failure
	}
	require.Nil(t, play(false))
	require.ErrorContains(t, play(true), "the count is wrong")
}
