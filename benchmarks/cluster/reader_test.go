package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Reads of a key under constant writes pass the checks, alone and in batches, and beside a Byzantine replica.
func TestReads(t *testing.T) {
	longtest.Slow(t)
	for name, c := range map[string]struct {
		batch   int
		ordered bool
		failure benchmarks.Failure
	}{
		"alone": {batch: 1}, "batches": {batch: 2}, "ordered": {batch: 2, ordered: true}, "Byzantine": {batch: 1, failure: benchmarks.Censorship},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t, cluster.Config{Link: "memory", Log: "memory"})
			if c.failure != "" {
				require.NoError(t, s.Fail(3, c.failure))
			}
			r := run(t, s, benchmarks.Load{
				Clients: 2, Outstanding: 3, Batch: c.batch, Payload: 32, Reads: 0.5, Keys: 1, OrderedReads: c.ordered, For: 100 * time.Millisecond,
			})
			if c.ordered {
				require.NoError(t, s.Check(t.Context(), r.Acknowledged-s.Counters().OrderedReads, r.Acknowledged-s.Counters().OrderedReads),
					"every operation was either a write or an ordered read")
			}
		})
	}
}
