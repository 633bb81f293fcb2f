package replicasim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Replicas that cannot test their snapshots keep their logs, and survive a power failure with them (spec C3).
func TestUntestedSnapshotsCostNoLog(t *testing.T) {
	longtest.Slow(t)
	load := action{Do: "load", N: 24}
	for _, untested := range []bool{false, true} {
		c := config{Seed: 1, Replicas: 4, Interval: 4, Keep: 1 << 10, Segment: 4 << 10, Padding: 1000, App: appSnapshotter, Untested: untested}
		s := schedule{c, []action{load, load, load, {Do: "power-failure", On: []int{0, 1, 2, 3}}, load}}
		r := run(t, s)
		require.True(t, passed(t, s, r))
		require.Equal(t, untested, r.reached[reachCompaction] == 0)
	}
}
