package watch

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A fetch that f+1 members cannot decide delays no other, and ends when more members answer (spec W8).
func TestShelvedFetch(t *testing.T) {
	for want, returning := range map[Outcome]source{Expired: retaining(20, 31), Confirmed: retaining(0, 31)} {
		r, before, after := newRig(t), retaining(20, 30), retaining(20, 31)
		old, live := r.submit(Fetch{After: 1}), r.submit(Fetch{After: 30})
		r.serve(1000, before, before)
		r.serve(1, after, after)
		require.Equal(t, Confirmed, live.Outcome)
		require.Equal(t, Open, old.Outcome)

		r.submit(Fetch{After: 31})
		r.serve(810, after, after, returning, returning) // until the next repetition
		require.Equal(t, want, old.Outcome)
	}
}

// A faulty member claims an event that only one other has, and withholds it (spec W5).
func TestUndecidedFetchGivesWay(t *testing.T) {
	r := newRig(t)
	r.submit(Fetch{After: 1})
	x := r.submit(Fetch{After: 25})
	r.serve(15, always(message.Events{Last: 30}), retaining(0, 30), retaining(20, 30))
	require.Equal(t, Confirmed, x.Outcome)
}

// A faulty member cannot move the oldest event, and a fetch at the same cursor still expires (spec W8).
func TestOldest(t *testing.T) {
	for _, lie := range []uint64{1, math.MaxUint64} {
		r, correct := newRig(t), retaining(20, 30)
		exact, x := r.submit(Fetch{}), r.submit(Fetch{OrOldest: true})
		r.serve(5, always(message.Events{Removed: lie, Last: lie}), correct, correct, correct)
		require.Equal(t, Expired, exact.Outcome)
		require.Equal(t, Confirmed, x.Outcome)
		require.EqualValues(t, 20, x.After)
	}
}

// Ten events expire in each round trip (spec W8).
func TestOldestUnderLoad(t *testing.T) {
	for _, reachable := range []int{2, 4} {
		r := newRig(t)
		x := r.submit(Fetch{OrOldest: true})
		removed := uint64(1000)
		for ; x.Outcome == Open && removed < 3000; removed += 10 {
			s := retaining(removed, removed+5000)
			r.serve(1, []source{s, s, s, s}[:reachable]...)
		}
		require.Equal(t, Confirmed, x.Outcome, reachable)
		require.Less(t, x.After, removed+100)
	}
}

// f+1 members suffice to check a cursor, and to find the last event if they agree on it (spec W3).
func TestWeakSurvey(t *testing.T) {
	r := newRig(t)
	last, check := r.submit(Fetch{Survey: true}), r.submit(Fetch{Survey: true, Check: true, After: 5})
	r.serve(50, retaining(2, 7), always(message.Events{}))
	require.Equal(t, Confirmed, check.Outcome)
	require.Equal(t, Open, last.Outcome)
	r.serve(150, retaining(2, 7), retaining(2, 7))
	require.Equal(t, Result{Outcome: Confirmed, Removed: 2, Last: 7}, last.Result)
}

// A faulty member admits one removal at a time while two members are slow. No event expires, so none is passed over
// (spec W8).
func TestLeadNeedsExpiries(t *testing.T) {
	r, correct := newRig(t), retaining(600, 5000)
	creeping := func(w message.Watch) *message.Events { return &message.Events{Removed: w.After + 1, Last: 5000} }
	x := r.submit(Fetch{OrOldest: true})
	r.serve(150, creeping, correct)
	r.serve(150, creeping, correct, correct, correct)
	require.Equal(t, Confirmed, x.Outcome)
	require.EqualValues(t, 600, x.After)
}

// A fetch that accepts a gap moves on at a tick if f+1 members of its generation have removed the next event, and fewer
// claim to have it (spec W8).
func TestEventOutOfReach(t *testing.T) {
	answers := map[string]message.Events{
		"gone": stating(1, 5, 9), "has": stating(1, 0, 9), "lags": stating(1, 0, 0),
		"old-gone": stating(0, 5, 9), "old-has": stating(0, 0, 9),
	}
	for script, want := range map[string]uint64{
		"gone gone":             5,
		"gone old-gone":         0,
		"gone gone has has":     0,
		"gone gone has lags":    5,
		"gone gone has old-has": 5,
	} {
		r := newRig(t)
		x := r.submit(Fetch{Pinned: true, Again: 1, OrOldest: true})
		for i, name := range strings.Fields(script) {
			r.answer(answers[name], i)
		}

		r.sleep(r.cfg.Timeout)

		require.Equal(t, want, x.After, script)
	}
}

// A second skip passes over no event that has yet to be emitted, and ends although a member takes removals back (spec
// W8).
func TestSecondSkip(t *testing.T) {
	for name, tc := range map[string]struct {
		first  uint64 // what member 0 claims to have removed at the first skip
		second message.Events
		want   uint64
	}{
		"leads":       {5, message.Events{Removed: 10, Last: 200}, 11},
		"all removed": {5, message.Events{Removed: 10, Last: 10}, 10},
		"taken back":  {100, message.Events{Removed: 10, Last: 200}, 10},
	} {
		r := newRig(t)
		x := r.submit(Fetch{OrOldest: true})
		r.answer(message.Events{Removed: tc.first, Last: 200}, 0)
		r.answer(message.Events{Removed: 5, Last: 9}, 1)
		r.sleep(r.cfg.Timeout)
		require.EqualValues(t, 5, x.After, name)

		r.answer(tc.second, 0, 1)
		r.sleep(r.cfg.Timeout)

		require.Equal(t, tc.want, x.After, name)
	}
}

// At a tick, a check needs f+1 members of its generation that can continue its cursor. Any other survey needs their
// last event (spec W3).
func TestWeakSurveyCountsOnlyServingMembers(t *testing.T) {
	check := Fetch{Survey: true, Check: true, Pinned: true, Again: 1, After: 5}
	gap, last := check, check
	gap.OrOldest, last.Check = true, false
	for name, tc := range map[string]struct {
		fetch  Fetch
		second message.Events
		want   Outcome
	}{
		"continues":        {check, stating(1, 5, 8), Confirmed},
		"removed":          {check, stating(1, 6, 8), Open},
		"accepts a gap":    {gap, stating(1, 6, 8), Confirmed},
		"other generation": {check, stating(0, 5, 8), Open},
		"refuses":          {check, message.Events{Refusal: message.WatchFailed}, Open},
		"other last event": {last, stating(1, 5, 8), Open},
	} {
		r := newRig(t)
		x := r.submit(tc.fetch)
		r.answer(stating(1, 0, 9), 0)
		r.answer(tc.second, 1)

		r.sleep(r.cfg.Timeout)

		require.Equal(t, tc.want, x.Outcome, name)
	}
}
