package virtual

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A member that would serve nobody costs almost nothing once it is convicted or listed (spec V10).
func TestAvoidedMemberCostsLittle(t *testing.T) {
	longtest.Slow(t)
	cfg, load := oneRound(5*time.Second, "replicas=1")
	free := tryText(t, cfg, load, complete)
	for _, how := range []string{"convicted", "avoided"} {
		cfg.Faulty = servesNobody + ",overstay," + how

		f := tryText(t, cfg, load, complete)
		f.relativeTo(free)

		require.Greater(t, f.Share, 0.97, how)
		require.Less(t, f.Wait, timeoutFloor, how)
	}
}

// Three faulty primaries in a row cost three times the least patience, which is within a bound that does not depend on
// their run (spec T3, T11).
func TestFaultyMembersInARowKeepTheBound(t *testing.T) {
	longtest.Slow(t)
	const term = 2 * time.Second
	cfg := Config{Replicas: 10, Signed: true, Term: term, Regions: regions.Config{Map: "10ms"}}
	load := benchmarks.Load{Clients: 2, Outstanding: 1, For: 18 * time.Second}
	run := func(parameters string) Finding {
		m, err := faulty.Parse(parameters, cfg.Replicas)
		require.NoError(t, err)
		f, err := try(t.Context(), cfg, load, m, sampled)
		require.NoError(t, err)
		return f
	}
	free := run("replicas=1")

	f := run("replicas=1+2+3,overstay,no-tip," + servesNobody)
	f.view = time.Hour // as if they had raised the timeout
	f.relativeTo(free)

	require.Greater(t, f.Wait, 3*3*timeoutFloor)
	require.Less(t, f.Wait, 3*4*timeoutFloor)
	require.Less(t, f.Bound, 3*(term+4*timeoutFloor)+6*time.Second)
}

func TestSearchTriesMembersInARow(t *testing.T) {
	const n, draws = 22, 100
	rng := rand.New(rand.NewPCG(1, 1))
	inRow := 0
	for range draws {
		m := faulty.Vary(rng, n, faulty.Random(rng, n), faulty.Random(rng, n))
		require.False(t, m.Convicted || m.Avoided)
		if m.Consecutive(n) == 7 {
			inRow++
		}
	}
	require.InDelta(t, draws/2, inRow, draws/5)
}

// A hand-over overlaps with the last block, so it delays a light load by less than three message delays (spec T8, X2).
func TestHandOverCostsLittle(t *testing.T) {
	longtest.Slow(t)
	cfg := Config{Signed: true, Term: 5 * time.Second, Regions: regions.Config{Map: "50ms"}}

	r, err := Run(t.Context(), cfg, benchmarks.Load{Clients: 8, Outstanding: 64, Payload: 256, Rate: 20, Warm: 2 * time.Second, For: time.Minute})

	require.NoError(t, err)
	require.Less(t, r.Latency.P99, r.Latency.P50+150*time.Millisecond)
}

// The backups start their timers together, even if no request is in flight when the primary's links close (spec X2).
func TestFailoverTakesOneTimeout(t *testing.T) {
	longtest.Slow(t)
	for seed := range uint64(3) {
		load := benchmarks.Load{Clients: 8, Outstanding: 64, Payload: 256, Rate: 200, Seed: seed, Warm: 2 * time.Second, For: 6 * time.Second, Fault: "killed-primary"}

		r, err := Run(t.Context(), Config{Signed: true, Seed: seed}, load)

		require.NoError(t, err)
		require.Less(t, r.Gap, timeoutFloor*6/5, "seed %d", seed)
	}
}

// The late answers after a censorship do not postpone the retransmission of a request that has timed out (spec X2).
func TestCensorshipDelaysNoRequestForLonger(t *testing.T) {
	longtest.Slow(t)
	const from, to = 4 * time.Second, 7 * time.Second
	for seed := range uint64(3) {
		load := benchmarks.Load{Clients: 2, Outstanding: 64, Payload: 256, Rate: 250, Seed: seed, Warm: time.Second, For: 9 * time.Second}
		w, err := newWorld(Config{Signed: true, Seed: seed}, &load)
		require.NoError(t, err)
		censored := func(q message.Request) bool { return q.Client == w.clients[0].key }
		censor := func(v message.Verified) time.Duration {
			if m, ok := v.Message().(*message.Requests); ok && slices.ContainsFunc(m.List, censored) {
				return time.Hour
			}
			return 0
		}
		w.after(from, func() { w.replicas[0].dawdle = censor })
		w.after(to, func() { w.replicas[0].dawdle = nil })

		r, err := w.run(t.Context())

		require.NoError(t, err)
		require.Less(t, r.Latency.Max, to-from+time.Second, "seed %d", seed)
	}
}
