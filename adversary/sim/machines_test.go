package sim_test

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// A seed produces the same trace regardless of the number of processors (I21).
func TestSameTraceOnAnyMachine(t *testing.T) {
	longtest.Slow(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for seed := uint64(1); seed <= longtest.Pick[uint64](6, 20); seed++ {
		runtime.GOMAXPROCS(1)
		one := sim.RunSeed(seed, sim.Options{})
		runtime.GOMAXPROCS(2)
		require.Equal(t, one.Hash, sim.RunSeed(seed, sim.Options{}).Hash, "seed %d", seed)
	}
}
