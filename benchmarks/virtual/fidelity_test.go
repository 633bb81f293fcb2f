package virtual_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// runBoth runs a load on the model, and on whole replicas in virtual time. All messages take 50 ms.
func runBoth(t *testing.T, term time.Duration, load benchmarks.Load) (model, whole *benchmarks.Result) {
	t.Helper()
	places := regions.Config{Map: "50ms"}
	model = play(t, virtual.Config{Signed: true, Regions: places, Term: term}, load)
	synctest.Test(t, func(t *testing.T) {
		c, err := cluster.Start(t.Context(), cluster.Config{Link: "memory", Log: "memory", Signed: true, Regions: places, Term: term, Dir: t.TempDir()})
		require.NoError(t, err)
		whole, err = benchmarks.Run(t.Context(), c, load)
		require.NoError(t, c.Close())
		require.NoError(t, err)
		time.Sleep(time.Second) // lets delayed messages arrive
	})
	t.Logf("model: %+v, pause %v\nwhole replicas: %+v, pause %v", model.Latency, model.Gap, whole.Latency, whole.Gap)
	return model, whole
}

// The slowest percent of the operations are those that meet a hand-over. The model must not reorder the frames of a peer,
// which would double their latency (spec D2).
func TestHandOverTakesAsLongAsWithWholeReplicas(t *testing.T) {
	longtest.Slow(t)
	load := benchmarks.Load{Clients: 8, Outstanding: 1, Payload: 256, Warm: time.Second, For: 25 * time.Second}

	model, whole := runBoth(t, 2*time.Second, load)

	require.InEpsilon(t, whole.Latency.P99, model.Latency.P99, 0.25)
}

func TestFailoverTakesAsLongAsWithWholeReplicas(t *testing.T) {
	longtest.Slow(t)
	load := benchmarks.Load{Clients: 8, Outstanding: 1, Payload: 256, Warm: 3 * time.Second, For: 6 * time.Second, Fault: "killed-primary"}

	model, whole := runBoth(t, 0, load)

	require.InEpsilon(t, whole.Latency.Max, model.Latency.Max, 0.15)
}
