package virtual

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// bottleneck is a cluster, and a closed loop that saturates it.
type bottleneck struct {
	name                 string
	cfg                  Config
	outstanding, payload int
	away                 time.Duration // long enough to leave a voter behind
}

func bottlenecks() []bottleneck {
	slow := DefaultCosts("tls")
	slow.Request = time.Millisecond
	slow.Operation = time.Millisecond
	list := []bottleneck{
		{"narrow links", Config{Bandwidth: 4 * megabit}, 3, 4096, 4 * time.Second},
		{"slow application", Config{Costs: &slow, Interval: 16}, 10, 64, 4 * time.Second},
		{"distant replicas", Config{Bandwidth: 10 * megabit, Delay: 100 * time.Millisecond}, 20, 4096, 4 * time.Second},
		{"seven replicas", Config{Replicas: 7, Bandwidth: 10 * megabit}, 5, 4096, 3 * time.Second},
		{"whole blocks", Config{Bandwidth: 10 * megabit, NoDispersal: true}, 3, 4096, 3 * time.Second},
	}
	return longtest.Pick(list[:2], list)
}

func (b bottleneck) world(t *testing.T, length time.Duration) *world {
	t.Helper()
	b.cfg.Signed = true
	load := benchmarks.Load{Clients: 12, Outstanding: b.outstanding, Payload: b.payload, Warm: 6 * time.Second, For: length}
	w, err := newWorld(b.cfg, &load)
	require.NoError(t, err)
	return w
}

// answers counts the missing bodies that a replica is sent for its pulls.
type answers struct {
	bodies   int
	distinct map[message.Seq]bool
	lost     bool // no bulk data reaches that replica
}

func watchAnswers(puller *replica) *answers {
	a := &answers{distinct: map[message.Seq]bool{}}
	watch := func(to *replica, p *packet) *packet {
		if a.lost && to == puller && p.msg.Kind().Bulk() {
			return nil
		}
		m, ok := p.msg.(*message.Blocks)
		if !ok || to != puller {
			return p
		}
		for _, b := range m.Blocks {
			if b.Raw != nil && b.Header.Seq > puller.filter.Held {
				a.bodies++
				a.distinct[b.Header.Seq] = true
			}
		}
		return p
	}
	for _, r := range puller.w.replicas {
		r.tamper = watch
	}
	return a
}

// A voter that was cut off catches up while the others are saturated, and pulls hardly any body twice (spec B6, N9,
// P4).
func TestVoterCatchesUpAtFullLoad(t *testing.T) {
	longtest.Slow(t)
	for _, b := range bottlenecks() {
		t.Run(b.name, func(t *testing.T) { requireCatchUp(t, b, 0) })
	}
}

// A voter may be cut off while it is pulling. On its return, it must not fill its own link with repeated answers (spec
// D2, N9).
func TestVoterThatWasPullingCatchesUp(t *testing.T) {
	longtest.Slow(t)
	for _, b := range bottlenecks() {
		t.Run(b.name, func(t *testing.T) { requireCatchUp(t, b, time.Second) })
	}
}

// requireCatchUp has a voter lose all bulk data for the given time, and then cuts it off.
func requireCatchUp(t *testing.T, b bottleneck, starved time.Duration) {
	t.Helper()
	w := b.world(t, 14*(b.away+starved))
	voter := w.replicas[3]
	sent := watchAnswers(voter)
	var decided, executed message.Seq
	w.after(w.load.Warm-starved, func() { sent.lost = true })
	w.after(w.load.Warm, func() {
		sent.lost = false
		voter.failing = benchmarks.Isolation
	})
	w.after(w.load.Warm+b.away, func() { voter.failing = "" })
	w.after(w.load.For, func() { decided = w.replicas[0].filter.Decided })
	w.after(w.load.For+1500*time.Millisecond, func() { executed = voter.app.Point().Seq })

	r, _ := measured(t, w)

	require.GreaterOrEqual(t, executed, decided)
	require.Zero(t, r.Views)
	require.Less(t, sent.bodies, len(sent.distinct)*4/3)
}

// feignLag has a replica claim the pace at which the primary rests for it, and pull old blocks if it is greedy.
func feignLag(r *replica, greedy bool) {
	rewrite(r, func(to int, m *message.Status) message.Message {
		peer := r.w.replicas[to]
		if greedy {
			r.transmit(peer, r.pack(&message.Fetch{From: message.Point{Seq: peer.filter.Low}, Bodies: true}))
		}
		s := *m
		s.Tip = peer.filter.Decided * 3 / 4
		return &s
	})
}

// All faulty members together cost at most a fifth of the throughput by pretending to lag (spec B6).
func TestFeignedLagCostsLittle(t *testing.T) {
	longtest.Slow(t)
	const length = 16 * time.Second
	for _, b := range bottlenecks() {
		t.Run(b.name, func(t *testing.T) {
			honest, _ := measured(t, b.world(t, length))
			for _, greedy := range []bool{false, true} {
				w := b.world(t, length)
				for _, r := range w.replicas[len(w.replicas)-(system{w}).Tolerates():] {
					feignLag(r, greedy)
					w.after(w.load.Warm+length+4*time.Second, r.die) // its own pulls keep it from ever catching up
				}

				r, _ := measured(t, w)

				t.Logf("%.0f%% of the throughput remain", 100*r.PerSec/honest.PerSec)
				require.Zero(t, r.Views)
				require.Greater(t, r.PerSec, 0.8*honest.PerSec)
			}
		})
	}
}
