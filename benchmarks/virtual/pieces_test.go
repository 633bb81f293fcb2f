package virtual

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// saturated returns a cluster with links of 20 Mbit/s, and enough load to fill them.
func saturated(t *testing.T, cfg Config, warm, length time.Duration) *world {
	t.Helper()
	cfg.Bandwidth, cfg.Signed = 20*megabit, true
	w, err := newWorld(cfg, &benchmarks.Load{Clients: 12, Outstanding: 10, Payload: 4096, Warm: warm, For: length})
	require.NoError(t, err)
	return w
}

// measured runs the load, and returns the result and the share of one link that the operations have filled.
func measured(t *testing.T, w *world) (r *benchmarks.Result, share float64) {
	t.Helper()
	r, err := w.run(t.Context())
	require.NoError(t, err)
	require.Empty(t, r.Unsafe)
	require.Empty(t, r.Behind)
	share = r.PerSec * float64(w.load.Payload) / float64(w.cfg.Bandwidth)
	t.Logf("%.1f%% of a link, %d view changes", 100*share, r.Views)
	return r, share
}

// Whole blocks fill 1/(n-1) of a link at most, and dispersed ones more than half at every size (spec P2).
func TestThroughputDoesNotFallWithSize(t *testing.T) {
	longtest.Slow(t)
	for _, n := range []int{4, 7, 16} {
		r, share := measured(t, saturated(t, Config{Replicas: n}, 2*time.Second, 2*time.Second))
		require.Zero(t, r.Views)
		require.Greater(t, share, 0.5)

		_, share = measured(t, saturated(t, Config{Replicas: n, NoDispersal: true}, 4*time.Second, 4*time.Second))
		require.LessOrEqual(t, share, 1.1/float64(n-1))
	}
}

// A light load between regions does not pay the message delay of dispersal (spec P2).
func TestLightLoadIsSentWhole(t *testing.T) {
	cfg := Config{Replicas: 7, Bandwidth: 100 * megabit, Regions: regions.Config{Map: "world"}}
	w, err := newWorld(cfg, &benchmarks.Load{Clients: 4, Outstanding: 64, Payload: 4096, Rate: 100, For: 2 * time.Second})
	require.NoError(t, err)
	pieces := 0
	rewrite(w.replicas[0], func(_ int, m *message.Piece) message.Message { pieces++; return m })

	measured(t, w)

	require.Zero(t, pieces)
}

// rewrite has a replica send what change returns in place of each message of one type.
func rewrite[M message.Message](r *replica, change func(to int, m M) message.Message) {
	r.tamper = func(to *replica, p *packet) *packet {
		m, ok := p.msg.(M)
		if !ok {
			return p
		}
		if other := change(to.at, m); other != nil {
			return r.pack(other)
		}
		return nil
	}
}

// withhold has a replica leave out some pieces.
func withhold(r *replica, omit func(to int, s message.Seq) bool) {
	rewrite(r, func(to int, m *message.Piece) message.Message {
		if omit(to, m.Seq) {
			return nil
		}
		return m
	})
}

// insistOnPieces has a primary that tampers with its pieces disperse the blocks that its core would send whole.
func insistOnPieces(r *replica) {
	tamper := r.tamper
	r.tamper = func(to *replica, p *packet) *packet {
		body, ok := p.msg.(*message.Body)
		if !ok {
			return tamper(to, p)
		}
		if to.at == r.at+1 {
			r.disperse(body)
		}
		return nil
	}
}

// delay has a replica send the messages of some kinds late.
func delay(r *replica, by time.Duration, kinds ...message.Kind) {
	var due *packet
	r.tamper = func(to *replica, p *packet) *packet {
		if p == due || !slices.Contains(kinds, p.msg.Kind()) {
			return p
		}
		r.w.after(by, func() { due = p; r.transmit(to, p) })
		return nil
	}
}

// A primary that makes the backups pull its bodies costs only its own term (spec N9, T8).
func TestPrimaryThatWithholdsPiecesIsReplaced(t *testing.T) {
	longtest.Slow(t)
	for _, c := range []struct {
		from  time.Duration
		every message.Seq
	}{{0, 1}, {0, 2}, {0, 8}, {3 * time.Second, 1}} {
		w := saturated(t, Config{Term: 6 * time.Second}, 8*time.Second, 2*time.Second)
		w.after(c.from, func() {
			withhold(w.replicas[0], func(to int, s message.Seq) bool { return to > 1 && s%c.every == 0 })
			insistOnPieces(w.replicas[0])
		})

		var view uint64
		w.after(w.load.Warm, func() { view = system{w}.View() })

		_, share := measured(t, w)

		require.Positive(t, view)
		require.Greater(t, share, 0.5)
	}
}

// A primary that disperses badly leaves nothing behind that slows its successor down (spec P3, T8).
func TestFaultyPrimaryCostsOnlyItsTerm(t *testing.T) {
	longtest.Slow(t)
	for _, n := range longtest.Pick([]int{4}, []int{4, 7}) {
		needed := 2 * (n / 3)
		for name, fail := range map[string]func(*replica){
			"invalid pieces": func(r *replica) { r.failing = benchmarks.InvalidPieces },
			"inconsistent pieces": func(r *replica) {
				rewrite(r, func(to int, m *message.Piece) message.Message {
					if to >= needed {
						return r.w.forge(m)
					}
					return m
				})
			},
			"too few pieces":           func(r *replica) { withhold(r, func(to int, _ message.Seq) bool { return to >= needed }) },
			"no pieces of some blocks": func(r *replica) { withhold(r, func(_ int, s message.Seq) bool { return s%4 == 0 }) },
			"no pieces for f backups":  func(r *replica) { withhold(r, func(to int, _ message.Seq) bool { return to > needed }) },
			"late pieces":              func(r *replica) { delay(r, 300*time.Millisecond, message.KindPiece) },
			"late votes":               func(r *replica) { delay(r, 400*time.Millisecond, message.KindPrepare) },
			"slow pieces":              func(r *replica) { r.out.perSecond /= 6 },
			"whole blocks":             nil,
		} {
			t.Run(fmt.Sprintf("%s, n=%d", name, n), func(t *testing.T) {
				w := saturated(t, Config{Replicas: n, Term: 6 * time.Second}, 9*time.Second, 3*time.Second)
				if fail == nil {
					reconfigure(t, w.replicas[0], func(cfg *core.Config) { cfg.NoDispersal = true })
				} else {
					w.after(2*time.Second, func() { fail(w.replicas[0]) })
				}

				r, share := measured(t, w)

				require.LessOrEqual(t, r.Views, uint64(1))
				require.Greater(t, share, 0.45)
			})
		}
	}
}

// Whatever f backups do with pieces, statuses and pulls, the primary keeps its view and goes on dispersing (spec P4).
func TestFaultyBackupsCostLittle(t *testing.T) {
	longtest.Slow(t)
	claim := func(seq message.Seq) func(*replica) {
		return func(r *replica) {
			rewrite(r, func(_ int, m *message.Status) message.Message {
				s := *m
				s.Tip, s.Certified, s.Decided, s.Stable = seq, seq, seq, seq
				return &s
			})
		}
	}
	for name, fail := range map[string]func(*replica){
		"false pieces":          func(r *replica) { r.failing = benchmarks.FalsePieces },
		"no pieces":             func(r *replica) { withhold(r, func(int, message.Seq) bool { return true }) },
		"pieces for some":       func(r *replica) { withhold(r, func(to int, _ message.Seq) bool { return to%2 == 0 }) },
		"statuses that lag":     claim(0),
		"statuses that lead":    claim(1 << 20),
		"no answers to pulls":   func(r *replica) { rewrite(r, func(int, *message.Blocks) message.Message { return nil }) },
		"slow answers to pulls": func(r *replica) { r.out.perSecond /= 10 },
		"late pieces, pongs and answers": func(r *replica) {
			delay(r, 450*time.Millisecond, message.KindPiece, message.KindStatus, message.KindBlocks)
		},
		"endless forwarding": func(r *replica) {
			rewrite(r, func(int, *message.Piece) message.Message { return r.w.clients[0].sent })
		},
		"endless pulls": func(r *replica) {
			rewrite(r, func(int, *message.Prepare) message.Message {
				return &message.Fetch{From: message.Point{Seq: max(r.filter.Decided, 4) - 3}, Bodies: true}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := saturated(t, Config{Replicas: 7}, time.Second, 4*time.Second)
			fail(w.replicas[5])
			fail(w.replicas[6])

			r, share := measured(t, w)

			require.Zero(t, r.Views)
			require.Greater(t, share, 0.45)
		})
	}
}

// A backup that was cut off catches up while the others work at 70% of their full rate (spec N9, P4).
func TestReturningBackupCatchesUpUnderLoad(t *testing.T) {
	longtest.Slow(t)
	for _, n := range longtest.Pick([]int{4}, []int{4, 7}) {
		cfg := Config{Replicas: n, Bandwidth: 100 * megabit}
		load := benchmarks.Load{Clients: 8, Outstanding: 64, Payload: 16 << 10, For: 14 * time.Second}
		load.Rate = 0.7 * 0.65 * float64(cfg.Bandwidth) / float64(load.Payload)
		w, err := newWorld(cfg, &load)
		require.NoError(t, err)
		backup := w.replicas[n-1]
		lag := func() int { return len(w.states) - int(backup.app.Point().Seq) }
		var before, after int
		w.after(time.Second, func() { backup.failing = benchmarks.Isolation })
		w.after(4*time.Second, func() { backup.failing, before = "", lag() })
		w.after(load.For, func() { after = lag() })

		r, share := measured(t, w)

		require.Greater(t, before, 2*intervalDefault, "it has left its window")
		require.Less(t, after, 8)
		require.Zero(t, r.Views)
		require.Greater(t, share, 0.43)
	}
}
