package sim_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The level rises while floods fill the session table and replay members' requests, also in
// combination with application versions, compaction and application fixes (spec F1, F2, F3, F4, X10, X11).
func TestLevelsUnderAttack(t *testing.T) {
	longtest.Only(t)
	marks := []string{"next feature level"}
	marks = append(marks, "opening refused by a full session table", "idle session evicted")
	search(t, including("levels"), marks...)
}

// A quorum takes the cluster from any level to the newest, although one member is gone (spec F2).
func TestQuorumRaisesTheLevel(t *testing.T) {
	for first := range message.NewestLevel() + 1 {
		r := sim.Play(sim.Scenario{Levels: sim.Levels{Period: clock.Second, First: first}, Lost: []int{3}, Decisions: 5})

		require.Nil(t, r.Failure, "from level %d", first)
		require.EqualValues(t, message.NewestLevel()-first, r.Marks["next feature level"], "from level %d", first)
	}
}

// A Byzantine primary or backup cannot raise a cluster to level 4, and a cluster that begins there stays (spec F1).
func TestNoClusterRisesToLevel4(t *testing.T) {
	for first, rises := range map[uint32]int{2: 1, 3: 0, 4: 0} {
		for replica := range 2 {
			requests := 0
			count := sim.WithTrace(func(e sim.Event) {
				if m, ok := e.Msg.(*message.Requests); ok && m.List[0].Type == message.RequestLevel && m.List[0].Awaited == message.FoundingLevel {
					requests++
				}
			})
			sc := sim.Scenario{Levels: sim.Levels{First: first}, Byzantine: []sim.Liar{{Replica: replica, Behaviour: "level-4"}}}
			sc.Trickle = clock.Second // so that the members have time for several statements

			r := sim.Play(sc, count)

			require.Nil(t, r.Failure, "from level %d", first)
			require.EqualValues(t, rises, r.Marks["next feature level"], "from level %d", first)
			require.Positive(t, requests, "from level %d", first)
		}
	}
}

func TestFoundingsLimitTheLevel(t *testing.T) {
	for foundings, want := range map[sim.Foundings][]uint32{sim.AllClusters: {0, 1, 2, 3, 4}, sim.OlderClusters: {0, 1, 2, 3}, sim.NewClusters: {4}} {
		drawn := make(map[uint32]bool)
		for seed := range uint64(300) {
			drawn[sim.Generate(sim.Seed(seed), sim.Options{Foundings: foundings}).Genesis().Level] = true
		}

		require.Equal(t, want, slices.Sorted(maps.Keys(drawn)))
	}
}
