package transfer_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// Up to f sources misbehave at random. A snapshot that the others hold is downloaded all the same, and each chunk is
// written once per snapshot (spec C7).
func TestRandomFaultySources(t *testing.T) {
	longtest.Slow(t)
	runs := longtest.Pick(15, 150)
	if testing.Short() {
		runs = min(runs, 30)
	}
	for seed := range uint64(runs) {
		require.True(t, t.Run(fmt.Sprint(seed), func(t *testing.T) { runRandomSources(t, seed) }))
	}
}

func runRandomSources(t *testing.T, seed uint64) {
	w := newSimulation(t, []int{4, 4, 7}[seed%3], seed, 400*interval)
	w.crash = []float64{0, 0.1, 0.3}[w.rng.IntN(3)]
	faulty := int(w.members.Quorums().F())
	for i, s := range w.sources {
		if i < faulty {
			w.spoil(s)
		} else if w.rng.IntN(3) == 0 {
			s.delay = func() clock.Duration { return clock.Duration(w.rng.Int64N(int64(2 * second))) } // slow
		}
	}
	seq := message.Seq(400 * interval)
	newer := func() {
		seq += message.Seq(1+w.rng.IntN(50)) * interval
		w.give(newHeld(w.members, seq, 1, chunks(w.rng.IntN(24), 1+w.rng.IntN(12))...), w.sources...)
	}
	newer()
	newer()
	if w.rng.IntN(2) == 0 {
		w.every(30*second, newer)
	}
	w.linkAll()
	require.True(t, w.run(1200*second), "it did not end")
	for _, id := range w.byzantine {
		require.LessOrEqual(t, w.members.Index(id), faulty, "a correct source was taken for a faulty one")
	}
}

// spoil makes a source faulty.
func (w *simulation) spoil(s *source) {
	some := func() bool { return w.rng.IntN(3) == 0 }
	switch w.rng.IntN(7) {
	case 0:
		s.answer = silent
	case 1:
		s.answer = lying
	case 2: // sometimes forges a chunk
		s.answer = func(h *held, part uint32, data []byte) ([]byte, bool) {
			if some() {
				return lying(h, part, data)
			}
			return data, true
		}
	case 3: // disconnects repeatedly
		w.every(second, func() {
			if some() {
				w.unlink(s)
			} else {
				w.link(s)
			}
		})
	case 4: // offers snapshots that it does not have
		s.answer = func(*held, uint32, []byte) ([]byte, bool) { return nil, true }
	case 5: // withholds some chunks
		s.answer = func(_ *held, part uint32, data []byte) ([]byte, bool) { return data, part%3 != 1 }
	case 6:
		w.raiseAndLower(s)
	}
}

// raiseAndLower makes a source alternately offer all blocks and snapshots, and none.
func (w *simulation) raiseAndLower(s *source) {
	modest := true
	w.every(100*clock.Millisecond, func() {
		if modest = !modest; modest {
			w.deliver(s, s.delay(), func() { w.f.Hear(s.id, &message.Holds{First: 1 << 40}) })
			return
		}
		s.first = 1
		w.tell(s)
	})
}

// One correct source has a snapshot of which nobody else has a certificate. The faulty source has as many newer ones as
// it likes, and still holds the download up for about one turn only (spec C7).
func TestOneSourceCannotHoldADownload(t *testing.T) {
	longtest.Slow(t)
	type tactic struct {
		every clock.Duration // how often it acts
		act   func(w *simulation, s *source, mint func())
	}
	for name, c := range map[string]tactic{
		"offers newer snapshots": {10 * second, func(_ *simulation, _ *source, mint func()) { mint() }},
		"drips": {50 * second, func(w *simulation, s *source, _ func()) {
			h, part := s.has[0], uint32(1+len(w.written))
			w.f.Take(s.id, &message.State{Seq: h.Cert.Seq, Root: h.Cert.Root, Part: part, Data: h.part(part)}, w.now)
		}},
		"withdraws and offers again": {second, func(w *simulation, s *source, mint func()) {
			s.has = nil
			mint()
		}},
		"reconnects": {20 * second, func(w *simulation, s *source, mint func()) {
			w.unlink(s)
			mint()
			w.link(s)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSimulation(t, 4, 1, 300*interval)
			faulty, correct := w.sources[0], w.sources[1]
			w.give(newHeld(w.members, 320*interval, 1, chunks(0, 4)...), correct)
			seq, owed := message.Seq(330*interval), 1
			mint := func() {
				seq += interval
				w.give(newHeld(w.members, seq, 1, chunks(10, 30)...), faulty)
			}
			faulty.answer = func(_ *held, _ uint32, data []byte) ([]byte, bool) {
				sends := owed > 0
				owed = 0
				return data, sends
			}
			mint()
			w.every(c.every, func() {
				owed = 1
				c.act(w, faulty, mint)
			})
			w.linkAll()
			require.True(t, w.run(70*second))
			require.EqualValues(t, 320*interval, w.done.Cert.Seq)
		})
	}
}

// The only correct source is so slow that its first turns end early. They grow until one suffices (spec C7).
func TestSlowSourceGetsLongerTurns(t *testing.T) {
	longtest.Slow(t)
	w := newSimulation(t, 4, 1, 300*interval)
	w.give(newHeld(w.members, 330*interval, 1, chunks(20, 10)...), w.sources[0])
	w.sources[0].answer = func(_ *held, part uint32, data []byte) ([]byte, bool) { return data, part == 0 }
	w.give(newHeld(w.members, 320*interval, 1, chunks(0, 10)...), w.sources[1])
	w.sources[1].server = transfer.NewServer(w.members, 30<<10) // six minutes for the snapshot
	w.linkAll()
	require.True(t, w.run(6*6*60*second))
}

// A faulty member feeds blocks slowly to two lagging replicas, so that one is always a checkpoint ahead. Their offers
// of blocks do not keep the other from downloading a snapshot (spec C7).
func TestOffersOfAFewBlocksAreNotEnough(t *testing.T) {
	w, _ := one(t, 2)
	w.sources[0].first = 1
	w.sources[1].first, w.sources[1].stable, w.sources[1].has = 1, interval, nil
	w.linkAll()
	require.True(t, w.run(10*second))
}

// The correct source has lost one turn. The faulty one then keeps naming the next of its old snapshots, and sends the
// blocks up to it just before the turn would end. It is charged for those turns too (spec C7).
func TestOvertakenDownloadIsCharged(t *testing.T) {
	w := newSimulation(t, 4, 1, 300*interval)
	faulty, correct := w.sources[0], w.sources[1]
	serves := correct.answer
	faulty.answer, correct.answer = silent, silent
	w.give(newHeld(w.members, 320*interval, 1, chunks(0, 4)...), correct)
	w.give(newHeld(w.members, interval, 1, 10), faulty)
	w.linkAll()
	require.False(t, w.run(70*second))

	correct.answer = serves
	w.every(40*second, func() {
		w.give(newHeld(w.members, w.next-1+2*interval, 1, 10), faulty)
		w.after(second, func() {
			w.next += interval
			w.f.Needs(w.next)
		})
	})
	require.True(t, w.run(300*second))
}
