package virtual_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// A primary of sixteen members does not put more on a full link than its backups wait for, whether it leads from the
// start or takes over (spec B4, B7).
func TestSixteenReplicasKeepTheViewOnFullLinks(t *testing.T) {
	longtest.Slow(t)
	for name, c := range map[string]struct {
		megabits int
		seed     uint64
		term     time.Duration
	}{
		"2 Mbit":      {megabits: 2, seed: 3},
		"4 Mbit":      {megabits: 4, seed: 8},
		"short terms": {megabits: 2, seed: 3, term: 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := virtual.Config{Replicas: 16, Signed: true, Seed: c.seed, Bandwidth: c.megabits * 1e6 / 8, Term: c.term}
			load := benchmarks.Load{Clients: 8, Outstanding: 128, Payload: 256, Seed: c.seed, Warm: 4 * time.Second, For: 7 * time.Second}

			r := play(t, cfg, load)

			require.Zero(t, r.Views)
		})
	}
}
