package sim_test

import (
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
