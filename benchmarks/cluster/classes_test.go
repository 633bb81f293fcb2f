package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// untilDeposed ends a primary's fault only after the others have replaced it. On a busy host, a fault can begin so
// late that its planned end comes before any timeout.
type untilDeposed struct {
	*cluster.Cluster

	t *testing.T
}

func (c untilDeposed) Heal(i int) error {
	assert.Eventually(c.t, func() bool { return c.Primary() != i }, 20*time.Second, 10*time.Millisecond)
	return c.Cluster.Heal(i)
}

// A partitioned primary has the same outcome in simulated, single-process and multi-process runs. It is replaced, every
// operation is executed once, and the replicas converge.
func TestOneVerdict(t *testing.T) {
	longtest.Slow(t)
	load := benchmarks.Load{
		Clients: 4, Outstanding: 16, Payload: 16, Rate: 100, Seed: 1, For: 3 * time.Second, Drain: 20 * time.Second, Fault: "partition",
	}
	verdict := func(t *testing.T, class string, r *benchmarks.Result, err error) {
		require.NoError(t, err)
		require.Equal(t, class, r.Class)
		require.Empty(t, r.Unsafe)
		require.Empty(t, r.Behind)
		require.Equal(t, []int{0}, r.Fault.Replicas)
		require.Positive(t, r.Fault.Views, "the others have another primary")
		require.Zero(t, r.Failed, r.FirstError)
		require.Equal(t, r.Submitted, r.Ordered)
	}
	r, err := virtual.Run(t.Context(), virtual.Config{}, load)
	verdict(t, "C", r, err)
	for _, class := range []string{"B", "A"} {
		t.Run(class, func(t *testing.T) {
			t.Parallel()
			c := untilDeposed{start(t, cluster.Config{Class: class}), t}
			r, err := benchmarks.Run(t.Context(), c, load)
			verdict(t, class, r, err)
		})
	}
}
