package adversary_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// headcount adds the number of members to its sum for each operation.
type headcount struct{ sum }

func (a *headcount) Execute(b *pbft.Block) [][]byte {
	for i := range b.Ops {
		a.total += uint64(b.Ops[i].Members.Len())
	}
	return a.sum.Execute(b)
}

// Check sets Op.Members, with and without a cluster.
func TestOperationsHaveMembers(t *testing.T) {
	longtest.Slow(t)
	adversary.Check(t, adversary.ForApp(func() *headcount { return &headcount{} }), adversary.Workload(add), adversary.Worlds(2))
}

// changesSeen fails when a correct replica executes an operation in a later epoch.
type changesSeen struct{}

func (changesSeen) Name() string                 { return "epoch" }
func (changesSeen) AtEnd(*adversary.World) error { return nil }

func (changesSeen) OnEvent(w *adversary.World, e adversary.Event) error {
	if e.Kind != adversary.Executed {
		return nil
	}
	if ops, _ := w.Executed(e.Replica); len(ops) > 0 && ops[0].Members.Epoch() > 0 {
		return errors.New("the members have changed")
	}
	return nil
}

// By default, the members change in some runs.
func TestMembersChangeByDefault(t *testing.T) {
	longtest.Slow(t)
	found := adversary.Search(adversary.Worlds(16), adversary.Holds(func() []adversary.Invariant { return []adversary.Invariant{changesSeen{}} }))
	require.NotNil(t, found)
	require.Equal(t, "epoch", found.Failure.Oracle)
	require.NotEmpty(t, found.Scenario.Changes)
}
