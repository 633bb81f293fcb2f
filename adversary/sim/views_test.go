package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// heldViews returns a scenario in which a faulty client sends endless queries to all replicas, under some number of keys.
func heldViews(keys int) sim.Scenario {
	sc := sim.Scenario{Reads: true, MemberReads: true, QueryViews: 4, Trickle: 1500 * clock.Millisecond}
	for r := range 4 {
		sc.Floods = append(sc.Floods, sim.Flood{Kind: sim.FloodReads, Replica: r, Keys: keys, Every: 10 * clock.Millisecond, To: 100 * clock.Millisecond})
	}
	return sc
}

// Answers from views are linearizable, and reads end under all other faults (spec Q8).
func TestQueryViews(t *testing.T) {
	longtest.Only(t)
	search(t, including("query-views"), "query answered from a view of an earlier block", "ordered query answered",
		"ordered query skipped for lack of a view", "query displaced from its view", "waiting read withdrawn")
}

// Clients and members read while endless queries hold all the views that they can get (spec Q8).
func TestEndlessQueriesStopNoRead(t *testing.T) {
	r := sim.Play(heldViews(4))

	require.Nil(t, r.Failure)
	for _, mark := range []string{"query displaced from its view", "query timed out", "linearizable read answered without ordering", readByPoints} {
		require.Positive(t, r.Marks[mark], mark)
	}
}
