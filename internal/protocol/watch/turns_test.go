package watch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Two correct members have the fix. The faulty one claims an event of generation 0 and withholds it (spec W6).
func TestOldCursorPassesTheTurn(t *testing.T) {
	for _, roundTrip := range []int{1, 5} { // in timeouts
		r := newRig(t)
		old := r.submit(Fetch{Pinned: true, After: 5})
		answers := []message.Events{inGeneration(1, false, ""), inGeneration(1, false, ""), inGeneration(0, false, "a"), inGeneration(0, false, "")}
		answers[2].Last, answers[3].Last = 6, 6
		for i, m := range answers {
			r.answer(m, i)
		}

		x := r.submit(Fetch{Pinned: true, Again: 1})
		for range 10 {
			asked := r.asked
			for range roundTrip {
				r.sleep(r.cfg.Timeout)
			}
			for i, watch := range asked[:2] {
				m := inGeneration(1, false, "b")
				if watch.After == 0 {
					m.ID = watch.ID
					r.Hear(i, &m)
				}
			}
			r.flush()
		}
		require.Equal(t, "b", letters(x), roundTrip)
		require.Equal(t, Open, old.Outcome)
	}
}

// Members that state no generation match every generation that a gateway's users invent (spec W6).
func TestInventedGenerationsShareOneTurn(t *testing.T) {
	r := newRig(t)
	for i := range uint64(50) {
		r.submit(Fetch{Pinned: true, Again: 1 + i})
	}
	x := r.submit(Fetch{Pinned: true})
	r.answer(events("X"), 3)
	r.answer(events("a"), 2)
	r.answer(inGeneration(0, false, "a"), 0, 1)
	r.sleep(r.cfg.Timeout)
	require.Equal(t, "a", letters(x))
}

// A source with many old cursors delays the fetch of another by one turn (spec W5).
func TestSourcesTakeTurns(t *testing.T) {
	r := newRig(t)
	var old []*Fetch
	for i := range uint64(50) {
		old = append(old, r.submit(Fetch{After: 500 - 10*i, Source: "greedy"}))
	}
	next := events("a")
	next.Last = 1000
	r.answer(next, 0, 1) // the watcher learns which events exist
	live := r.submit(Fetch{After: 999, Source: "modest"})

	roundTrips := 0
	for ; live.Outcome == Open; roundTrips++ {
		r.answer(next, 0, 1)
	}

	require.LessOrEqual(t, roundTrips, 2)
	for range old {
		r.answer(next, 0, 1)
	}
	for _, x := range old {
		require.Equal(t, "a", letters(x))
	}
}
