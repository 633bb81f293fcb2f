package virtual

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// These tests are about short terms (spec T13).

const slowsDown = "ramp=50,forwarded=700ms,overdue=450ms,filler=5,overstay"

// runTerms runs a load to its end. prepare may be nil.
func runTerms(t *testing.T, cfg Config, load benchmarks.Load, prepare func(*world)) *benchmarks.Result {
	t.Helper()
	longtest.Slow(t)
	cfg.Signed = true
	w, err := newWorld(cfg, &load)
	require.NoError(t, err)
	if prepare != nil {
		prepare(w)
	}
	r, err := w.run(t.Context())
	require.NoError(t, err)
	require.Empty(t, r.Unsafe)
	return r
}

func distant(parameters string) Config {
	return Config{Faulty: parameters, Regions: regions.Config{Map: "50ms"}}
}

// Each of these primaries evades the backups' patience (spec T11).
func TestAdaptedPrimaryHasAShortTerm(t *testing.T) {
	for _, parameters := range []string{
		slowsDown,
		slowsDown + ",view-changes=omit",
		"direct=1200ms,forwarded=1200ms,overdue=950ms,filler=5,overstay",
		"direct=omit,forwarded=omit,overdue=900ms,cover=60,overstay",
	} {
		cfg := distant(parameters)
		cfg.Term = 10 * time.Second

		r := runTerms(t, cfg, benchmarks.Load{Clients: 8, Outstanding: 1, For: 18 * time.Second}, nil)

		require.EqualValues(t, 2, r.Views+r.Handovers, parameters)
		require.Less(t, r.Faulty.Wait, 6*timeoutFloor, parameters)
	}
}

func TestFalseComplaintsCostOnlyHandovers(t *testing.T) {
	load := benchmarks.Load{Clients: 8, Outstanding: 1, For: 20 * time.Second}
	free := runTerms(t, distant(""), load, nil)

	r := runTerms(t, distant("replicas=3,clients-complain"), load, nil)

	require.Zero(t, free.Views+free.Handovers)
	require.Zero(t, r.Views)
	require.GreaterOrEqual(t, r.Handovers, uint64(7))
	require.Greater(t, r.PerSec, 0.95*free.PerSec)
}

// No client complains of this primary, which would lead for five sixths of the time.
func TestTolerablePrimaryFollowsTheShortTerms(t *testing.T) {
	load := benchmarks.Load{Clients: 8, Outstanding: 1, For: 40 * time.Second}
	free := runTerms(t, distant(""), load, nil)

	r := runTerms(t, distant("replicas=3,direct=330ms,forwarded=330ms,overdue=330ms,clients-complain"), load, nil)

	require.Greater(t, r.PerSec, 0.7*free.PerSec)
}

// The member gets long terms, and has all others shortened. It leads for about as long as two of them.
func TestOverloadedPredecessorEarnsNoLargerShare(t *testing.T) {
	cfg := distant(slowsDown + ",overload=100,size=30000,clients-complain")
	cfg.Bandwidth = 20 * megabit
	cfg.Term = 10 * time.Second
	led := make([]int, 4)
	var sample func(w *world)
	sample = func(w *world) {
		led[system{w}.Primary()]++
		if w.sending() {
			w.after(timeoutFloor, func() { sample(w) })
		}
	}

	runTerms(t, cfg, benchmarks.Load{Clients: 8, Outstanding: 1, For: 70 * time.Second}, func(w *world) {
		w.after(time.Second, func() { sample(w) })
	})

	require.Greater(t, led[1], 2*led[0], "the attack works")
	require.Less(t, led[1], min(led[2], led[3])*3/2)
}

// Without a budget, the invented clients would take half of the primary's link (spec T10).
func TestInventedClientsGetABudget(t *testing.T) {
	cfg := distant("replicas=3,invented=25,size=30000")
	const length = 20 * time.Second
	var primary *replica

	runTerms(t, cfg, benchmarks.Load{Clients: 2, Outstanding: 1, For: length}, func(w *world) { primary = w.replicas[0] })

	require.Less(t, primary.spent.LogBytes, uint64(length.Seconds()*25*30000/2))
}

// stallLinks delays all frames of a client, in both directions, until some time has passed.
func stallLinks(c *client, d time.Duration) {
	for _, l := range c.links {
		l.there = latest(l.there, c.w.now.Add(d))
		l.here = latest(l.here, c.w.now.Add(d))
	}
}

func pauseProcess(c *client, d time.Duration) {
	stallLinks(c, d)
	c.pausedTo = c.w.now.Add(d)
}

func loseLinks(c *client, d time.Duration) {
	if !c.links[0].up {
		return
	}
	stallLinks(c, time.Hour)
	for i, l := range c.links {
		l.up = false
		c.own.LinkDown(i, c.w.now)
	}
	c.w.after(d, func() {
		for _, r := range c.w.replicas {
			c.connect(r)
		}
		c.wake()
	})
}

// mishap strikes one of the first clients, at random and for a random time.
type mishap struct {
	strike        func(*client, time.Duration)
	clients       int
	every, atMost time.Duration
}

func (m mishap) begin(w *world) {
	rng := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // not security-sensitive
	var next func()
	next = func() {
		if w.sending() {
			m.strike(w.clients[rng.IntN(m.clients)], time.Duration(rng.Int64N(int64(m.atMost))))
			w.after(m.every, next)
		}
	}
	w.after(time.Second, next)
}

// The log has the share of terms that were short. With TWOTHIRDS_LONG, there are 1,000 clients for two minutes.
func TestTroubledClientsShortenNoTerm(t *testing.T) {
	clients := longtest.Pick(50, 1000)
	length := longtest.Pick(36*time.Second, 125*time.Second)
	crowd := benchmarks.Load{Clients: clients, Outstanding: 8, Rate: float64(clients), For: length}
	gateways := benchmarks.Load{Clients: 2, Outstanding: 4 * clients, Rate: float64(clients), For: length}
	for name, tc := range map[string]struct {
		load benchmarks.Load
		mishap
	}{
		"pauses":          {crowd, mishap{pauseProcess, clients, 200 * time.Millisecond, 5 * time.Second}},
		"stalled links":   {crowd, mishap{stallLinks, clients, 200 * time.Millisecond, 5 * time.Second}},
		"lost links":      {crowd, mishap{loseLinks, clients, 200 * time.Millisecond, 5 * time.Second}},
		"a busy machine":  {crowd, mishap{pauseProcess, 10, 50 * time.Millisecond, 600 * time.Millisecond}},
		"paused gateways": {gateways, mishap{pauseProcess, 2, 3 * time.Second, 2 * time.Second}},
	} {
		for _, region := range []string{"1ms", "50ms"} {
			r := runTerms(t, Config{Regions: regions.Config{Map: region}}, tc.load, tc.begin)

			t.Logf("%s at %s: %d hand-overs in %v, %.0f operations/s", name, region, r.Handovers, length, r.PerSec)
			require.Zero(t, r.Views, name)
			require.EqualValues(t, length/termDefault, r.Handovers, "%s at %s", name, region)
		}
	}
}
