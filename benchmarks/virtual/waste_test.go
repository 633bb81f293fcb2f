package virtual

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// runWith runs a light load beside a faulty member. prepare may be nil.
func runWith(t *testing.T, cfg Config, length time.Duration, prepare func(*world)) *world {
	t.Helper()
	longtest.Slow(t)
	cfg.Signed = true
	w, err := newWorld(cfg, &benchmarks.Load{Clients: 2, Outstanding: 1, For: length})
	require.NoError(t, err)
	if prepare != nil {
		prepare(w)
	}
	r, err := w.run(t.Context())
	require.NoError(t, err)
	require.Empty(t, r.Unsafe)
	require.NoError(t, w.wrong)
	return w
}

// Of 300,000 useless signatures, a replica verifies only what the link can pay for (spec D6).
func TestWasteIsPaused(t *testing.T) {
	for _, flood := range []string{"forged", "sessionless", "unproposed"} {
		w := runWith(t, Config{Delay: 10 * time.Millisecond, Faulty: flood + "=400"}, 3*time.Second, nil)

		require.Greater(t, w.replicas[2].spent.Verified, uint64(10_000), flood)
		require.Less(t, w.replicas[2].spent.Verified, uint64(50_000), flood)
	}
}

// A replica gets no blocks, while the others vote for thousands in each second (spec D6).
func TestStarvedReplicaPausesNobody(t *testing.T) {
	const length = 3 * time.Second
	runWith(t, Config{Delay: 10 * time.Microsecond, Near: 10 * time.Microsecond, Faulty: "replicas=0,starve=1"}, length, func(w *world) {
		w.replicas[1].tamper = func(_ *replica, p *packet) *packet {
			if p.msg.Kind() == message.KindFetch && w.since(w.now) < length {
				return nil
			}
			return p
		}
	})
}

// Clients give the backups far more than those may forward (spec D6, T9).
func TestFloodedBackupsAreNotPaused(t *testing.T) {
	runWith(t, Config{Delay: time.Millisecond, Faulty: "frame=10000"}, 3*time.Second, nil)
}

func TestFloodsOfBundlesAreOrdered(t *testing.T) {
	const length = 2 * time.Second
	cfg := Config{Delay: 10 * time.Millisecond, Faulty: "own=25,size=64"}
	cfg.Term = length // an overdue flood is a complaint, which would give those runs another term (spec T13)
	single := runWith(t, cfg, length, nil).replicas[2].cpu.spent
	for _, kind := range []string{"", ",flood-overdue", ",flood-reads"} {
		cfg.Faulty = "own=25,bundle=256" + kind

		w := runWith(t, cfg, length, nil)

		require.Greater(t, w.replicas[2].cpu.spent-single, 40*256*w.costs().Operation, kind)
	}
}
