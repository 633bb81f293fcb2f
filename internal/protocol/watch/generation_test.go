package watch

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func inGeneration(again uint64, legacy bool, letters string) message.Events {
	m := events(letters)
	m.Reason = reads.Generation{Again: again, Legacy: legacy}.Encode()
	return m
}

// Whatever a faulty member says about its generation, and whenever, the correct members decide the outcome (spec W6).
func TestLiesAboutTheGeneration(t *testing.T) {
	lies := []message.Events{events("a"), events("b"), {Refusal: message.WatchFailed}}
	for _, again := range []uint64{0, 1, 2, math.MaxUint64} {
		for _, letters := range []string{"", "a", "b"} {
			lies = append(lies, inGeneration(again, false, letters), inGeneration(again, true, letters))
		}
	}
	before, fixed := inGeneration(0, false, "a"), inGeneration(1, false, "b")
	unstated := events("a")
	upgraded := inGeneration(1, true, "a")
	joined := inGeneration(1, false, "a")
	first, second := Fetch{Pinned: true}, Fetch{Pinned: true, Again: 1}
	type three = [3]message.Events
	for name, tc := range map[string]struct {
		fetch   Fetch
		correct three
		outcome Outcome
		letters string
		stamps  []uint64
	}{
		"no recovery":        {first, three{before, before, before}, Confirmed, "a", []uint64{0}},
		"one is fixed":       {first, three{fixed, before, before}, Confirmed, "a", []uint64{0}},
		"all are fixed":      {first, three{fixed, fixed, fixed}, Withdrawn, "", []uint64{0}},
		"old cursor checked": {Fetch{Pinned: true, Survey: true}, three{fixed, fixed, fixed}, Withdrawn, "", []uint64{0}},
		"one is not fixed":   {second, three{before, fixed, fixed}, Confirmed, "b", []uint64{1}},
		"none is fixed":      {second, three{before, before, before}, Open, "", []uint64{0}},
		"from the beginning": {Fetch{}, three{fixed, fixed, fixed}, Confirmed, "b", []uint64{1}},
		"last event":         {Fetch{Survey: true}, three{fixed, fixed, fixed}, Confirmed, "", []uint64{1}},
		"none states one":    {Fetch{}, three{unstated, unstated, unstated}, Confirmed, "a", []uint64{0}},
		"two state none":     {second, three{unstated, unstated, upgraded}, Confirmed, "a", []uint64{1}},
		"legacy cursor":      {first, three{joined, upgraded, upgraded}, Confirmed, "a", []uint64{0, 1}},
	} {
		for _, lie := range lies {
			for turn := range 4 { // with the last, the faulty member is silent
				r := newRig(t)
				x := r.submit(tc.fetch)
				for i, answer := range tc.correct {
					if i == turn {
						r.answer(lie, 3)
					}
					r.answer(answer, i)
				}
				require.Equal(t, tc.outcome, x.Outcome, "%s, with %+v", name, lie)
				require.Equal(t, tc.letters, letters(x), "%s, with %+v", name, lie)
				require.Contains(t, tc.stamps, x.Generation, "%s, with %+v", name, lie)
			}
		}
	}
}

func TestLegacyCursorGetsItsGeneration(t *testing.T) {
	r := newRig(t)
	x := r.submit(Fetch{Pinned: true})
	r.answer(inGeneration(2, true, "a"), 0, 1)
	require.EqualValues(t, 2, x.Generation)
}

// The streams of a gateway share one Watcher, whatever their cursors are.
func TestGenerationsShareNothing(t *testing.T) {
	r := newRig(t)
	future := r.submit(Fetch{Pinned: true, Again: 2})
	past := r.submit(Fetch{Pinned: true, After: 9})
	present := r.submit(Fetch{Pinned: true, Again: 1})
	r.submit(Fetch{Pinned: true, Again: 1, After: 1})

	r.answer(inGeneration(1, false, "a"), 0, 1, 2, 3)
	require.Equal(t, Open, future.Outcome)
	require.Equal(t, Withdrawn, past.Outcome)
	require.Equal(t, "a", letters(present))
	require.EqualValues(t, 1, r.asked[0].After)
}

// stating returns an answer with a range of events, but without any event.
func stating(again, removed, last uint64) message.Events {
	return message.Events{Removed: removed, Last: last, Reason: reads.Generation{Again: again}.Encode()}
}

// Legacy members continue only the cursors of generation 0 (spec W6).
func TestLegacyMembersWithdrawOtherCursors(t *testing.T) {
	r := newRig(t)
	x := r.submit(Fetch{Pinned: true, Again: 1})

	r.answer(inGeneration(2, true, "a"), 0, 1, 2)

	require.Equal(t, Withdrawn, x.Outcome)
}

// A fetch from a bare number keeps a generation once all members but f state it, unless the number is 0 (spec W6).
func TestBareNumberGetsAGeneration(t *testing.T) {
	for name, tc := range map[string]struct {
		after   uint64
		first   message.Events
		members []int
		want    Outcome
	}{
		"stated":      {3, stating(0, 0, 0), []int{0, 1, 2}, Withdrawn},
		"too few":     {3, stating(0, 0, 0), []int{0, 1}, Confirmed},
		"not stated":  {3, message.Events{}, []int{0, 1, 2}, Confirmed},
		"from zero":   {0, stating(0, 0, 0), []int{0, 1, 2}, Confirmed},
		"no recovery": {3, stating(1, 0, 0), []int{0, 1, 2}, Confirmed},
	} {
		r := newRig(t)
		x := r.submit(Fetch{After: tc.after})
		r.answer(tc.first, tc.members...)

		r.answer(inGeneration(1, false, "a"), 0, 1, 2)

		require.Equal(t, tc.want, x.Outcome, name)
	}
}

// A bare number follows the highest generation that f+1 members state, whichever members those are (spec W6).
func TestHighestGenerationCounts(t *testing.T) {
	r := newRig(t)
	x := r.submit(Fetch{})

	r.answer(stating(2, 0, 0), 0, 1)
	r.answer(inGeneration(1, false, "withdrawn"), 2, 3)

	require.Equal(t, Open, x.Outcome)
}

// A cursor is withdrawn once nobody can continue it. A fetch from the first event goes on beside it (spec W6).
func TestWithdrawalEndsOnlyCursors(t *testing.T) {
	r := newRig(t)
	pinned, bare := r.submit(Fetch{Pinned: true}), r.submit(Fetch{})

	r.answer(stating(1, 0, 0), 0)
	r.answer(stating(2, 0, 0), 1)
	r.answer(message.Events{Refusal: message.WatchFailed}, 2)

	require.Equal(t, Withdrawn, pinned.Outcome)
	require.Equal(t, Open, bare.Outcome)
}

// Members of an earlier generation cannot say that a cursor has no new events (spec W7).
func TestLaggingGenerationStalls(t *testing.T) {
	r, lagging := newRig(t), always(stating(0, 0, 0))
	x := r.submit(Fetch{Pinned: true, Again: 1, Patience: 100 * clock.Millisecond})

	r.serve(20, lagging, lagging)

	require.Equal(t, Stalled, x.Outcome)
}

// A fetch that ends while it waits for its turn does not restart the turn of the current one (spec W5).
func TestWithdrawalKeepsTheTurn(t *testing.T) {
	r := newRig(t)
	r.submit(Fetch{})
	r.answer(stating(1, 0, 0), 0, 1, 2)
	r.sleep(clock.Millisecond)
	tick := r.next

	old := r.submit(Fetch{Pinned: true})

	require.Equal(t, Withdrawn, old.Outcome)
	require.Equal(t, tick, r.next)
}
