package replicasim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// runScript runs a scenario that no schedule can express, and then lets the cluster settle.
func runScript(t *testing.T, cfg config, script func(*testing.T, *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(cfg, &report{began: time.Now(), reached: map[string]int{}}, nil)
		defer func() {
			c.close()
			passed(t, schedule{config: cfg}, c.report)
		}()
		c.tend()
		c.connectClients()
		script(t, c)
		c.perform(action{Do: "settle"})
	})
}

// An accepted snapshot keeps a wrong result, which the fixed program does not compute from the blocks below it. A new
// member must get the state, although no log had been compacted (spec C6).
func TestJoinerAfterAnAcceptedSnapshot(t *testing.T) {
	longtest.Slow(t)
	cfg := config{
		Seed: 26, Replicas: 4, Interval: 8, Keep: 32 << 10, Segment: 4096, Padding: 1000, Level: 1, Changes: true,
		App: appSnapshotter, Wrong: []int{0, 1, 2, 3},
	}
	runScript(t, cfg, func(t *testing.T, c *cluster) {
		c.perform(action{Do: "tricky"})
		for c.nodes[0].newestCertificate() == nil && !c.failed() {
			c.perform(action{Do: "load", N: 1})
		}
		require.False(t, c.failed())
		c.unfixable = c.nodes[0].newestCertificate().Seq
		c.acceptSnapshot(c.unfixable, 1)
		c.tend()
		c.highestBase = 0 // the operator does not accept another one

		c.perform(action{Do: "add-observer"})
	})
}
