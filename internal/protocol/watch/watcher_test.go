package watch

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// rig is a Watcher whose four voters and one observer answer as a test says.
type rig struct {
	*Watcher

	now, next clock.Instant
	asked     [5]message.Watch
	sent      [5]int
}

func newRig(t *testing.T) *rig {
	var list []message.Member
	for i, power := range []uint64{1, 1, 1, 1, 0} {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{byte(i + 3), 1}, Power: power})
	}
	members, err := message.NewMembers(1, list)
	require.NoError(t, err)
	return &rig{Watcher: New(Config{Members: members, Timeout: 100 * clock.Millisecond, Ended: func(*Fetch) {}}), now: clock.At(1)}
}

func (r *rig) flush() {
	out := r.Output(r.now)
	for _, s := range out.Send {
		r.asked[s.To] = *s.Watch
		r.sent[s.To]++
	}
	r.next = out.Next
}

func (r *rig) submit(x Fetch) *Fetch {
	r.Submit(&x, r.now)
	r.flush()
	return &x
}

func (r *rig) answer(m message.Events, members ...int) {
	for _, i := range members {
		m.ID = r.asked[i].ID
		r.Hear(i, new(m))
		r.flush()
	}
}

func (r *rig) sleep(d clock.Duration) {
	end := r.now.Add(d)
	for !r.next.IsZero() && !r.next.After(end) {
		r.now = r.next
		r.flush()
	}
	r.now = end
}

// events returns an answer with one event for each letter.
func events(letters string) (m message.Events) {
	for _, letter := range []byte(letters) {
		m.List, m.Last = append(m.List, message.Event{Data: []byte{letter}}), m.Last+1
	}
	return m
}

func letters(x *Fetch) (s string) {
	for _, e := range x.Events {
		s += string(e.Data)
	}
	return s
}

// Events need f+1 voters, and are compared one by one (spec W2).
func TestConfirmation(t *testing.T) {
	r := newRig(t)
	x := r.submit(Fetch{})
	r.answer(events("abX"), 0, 0, 4)
	require.Equal(t, Open, x.Outcome)
	r.answer(events("abcd"), 1)
	require.Equal(t, "ab", letters(x))

	x = r.submit(Fetch{After: 2})
	moved := events("abcd")
	moved.List[2].Block++
	r.answer(moved, 2)
	require.Equal(t, Open, x.Outcome)
	r.answer(events("abcde"), 3)
	require.Equal(t, "cd", letters(x))
	require.Equal(t, [5]int{1, 1, 1, 1, 0}, r.sent)
}

// A watch fails only once no event can be confirmed, and for a cause that f+1 voters give (spec W3).
func TestGivingUp(t *testing.T) {
	answers := map[string]message.Events{
		"a": events("a"), "b": events("b"), "c": events("c"), "d": events("d"), "lags": {},
		"gone": {Removed: 5, Last: 9}, "all-gone": {Removed: math.MaxUint64},
		"no": {Refusal: message.WatchDenied, Reason: []byte("no")}, "never": {Refusal: message.WatchDenied, Reason: []byte("never")},
		"none": {Refusal: message.WatchUnsupported}, "broken": {Refusal: message.WatchFailed},
	}
	for script, want := range map[string]Result{
		"gone gone a a":      {Outcome: Confirmed, Events: events("a").List},
		"no no a a":          {Outcome: Confirmed, Events: events("a").List},
		"gone gone a lags":   {},
		"all-gone gone gone": {Outcome: Expired, Removed: 5},
		"a b gone gone":      {Outcome: Expired, Removed: 5},
		"never no no":        {Outcome: Denied, Reason: []byte("no")},
		"never no none":      {Outcome: Denied},
		"gone none none":     {Outcome: Unsupported},
		"a b c d":            {Outcome: Failed},
		"gone broken broken": {Outcome: Failed},
	} {
		r := newRig(t)
		x := r.submit(Fetch{})
		for i, name := range strings.Fields(script) {
			require.Equal(t, Open, x.Outcome, script)
			r.answer(answers[name], i)
		}
		require.Equal(t, want, x.Result, script)
		if want.Outcome != Confirmed {
			require.Equal(t, Open, r.submit(Fetch{Survey: true}).Outcome, "earlier answers must not count")
		}
	}
}

// A faulty voter can neither raise nor lower the last event, and a lagging one does not count (spec W3).
func TestSurvey(t *testing.T) {
	for _, lie := range []uint64{0, math.MaxUint64} {
		r := newRig(t)
		x := r.submit(Fetch{Survey: true, AtLeast: 3})
		r.answer(message.Events{Seq: 3, Removed: lie, Last: lie}, 0)
		r.answer(message.Events{Seq: 2}, 1)
		r.answer(message.Events{Seq: 3, Removed: 2, Last: 7}, 2)
		require.Equal(t, Open, x.Outcome)
		r.sleep(r.cfg.Timeout)
		r.answer(message.Events{Seq: 3, Removed: 2, Last: 7}, 1)
		require.Equal(t, Result{Outcome: Confirmed, Removed: 2, Last: 7}, x.Result)
	}
}

// Fetches share events, and neither a cursor in the future nor a survey without a quorum holds up others (spec W5).
func TestFetchesShareOneWatch(t *testing.T) {
	r := newRig(t)
	future := r.submit(Fetch{After: 1000})
	r.answer(message.Events{Last: math.MaxUint64}, 3)
	r.answer(message.Events{Last: 3}, 0, 1)
	list := []*Fetch{r.submit(Fetch{}), r.submit(Fetch{After: 2}), r.submit(Fetch{}), r.submit(Fetch{After: 3}), r.submit(Fetch{Survey: true}), future}
	r.answer(events("abc"), 0, 1)
	for i, want := range []string{"abc", "c", "abc", "", "", ""} {
		require.Equal(t, want, letters(list[i]), i)
	}
	r.answer(message.Events{Last: 3}, 0, 1)
	r.answer(events("d"), 0, 1)
	require.Equal(t, "d", letters(list[3]))
	require.Equal(t, 1, r.sent[2], "a slow voter gets no backlog")
}

// A waiting client exchanges less than one message a second, whatever a faulty voter answers (spec W5).
func TestIdleCost(t *testing.T) {
	for i, lie := range []message.Events{{}, events("x"), {Removed: 9, Last: 9}, {Refusal: message.WatchDenied}} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			r := newRig(t)
			r.submit(Fetch{})
			r.answer(message.Events{}, 0, 1, 2)
			for range 1000 {
				r.answer(lie, 3)
				r.sleep(100 * clock.Millisecond)
			}
			require.True(t, r.asked[0].Wait)
			require.Equal(t, 14, r.sent[0])
			require.LessOrEqual(t, r.sent[3], 14)
		})
	}
}

// Lost messages are repeated, and the answers of an earlier epoch do not count (spec W2, W5).
func TestRetransmission(t *testing.T) {
	r := newRig(t)
	x := r.submit(Fetch{})
	first := r.asked
	r.sleep(7 * r.cfg.Timeout)
	require.Equal(t, first, r.asked)
	r.LinkUp(2)
	r.answer(events("a"), 0)
	require.Equal(t, [5]int{4, 4, 5, 4}, r.sent)

	r.SetMembers(r.cfg.Members)
	r.flush()
	r.answer(events("a"), 1)
	require.Equal(t, Open, x.Outcome)
}

// An answer names no cursor, so a late one must not count for a later WATCH (spec W2).
func TestAnswersBelongToTheirWatch(t *testing.T) {
	r := newRig(t)
	r.submit(Fetch{})
	first := r.asked
	r.answer(events("a"), 0, 1)
	x := r.submit(Fetch{After: 1})
	r.asked = first
	r.answer(events("a"), 0, 1)
	require.Equal(t, Open, x.Outcome)
}

// A refusal does not leave the last event to a faulty voter and one correct one (spec W3).
func TestSurveyBesideARefusal(t *testing.T) {
	r := newRig(t)
	x := r.submit(Fetch{Survey: true})
	r.answer(message.Events{}, 0)
	r.answer(message.Events{Refusal: message.WatchDenied}, 1)
	r.answer(message.Events{Last: 7}, 2, 3)
	require.Equal(t, Result{Outcome: Confirmed, Last: 7}, x.Result)

	x = r.submit(Fetch{Survey: true})
	r.answer(message.Events{Refusal: message.WatchDenied}, 0, 1)
	require.Equal(t, Open, x.Outcome, "nor do those two end a survey")
}

// A refusal from before the block that a fetch names does not end it, although it ends another one (spec W3).
func TestOutdatedRefusal(t *testing.T) {
	r := newRig(t)
	early, late := r.submit(Fetch{}), r.submit(Fetch{AtLeast: 1})
	r.answer(message.Events{Refusal: message.WatchDenied}, 0, 1, 2, 0, 1, 2)
	require.Equal(t, Denied, early.Outcome)
	require.Equal(t, Open, late.Outcome)
}

// A waiting WATCH or its answer may be lost. It is repeated even if each caller gives up early (spec W5).
func TestImpatientCallers(t *testing.T) {
	r := newRig(t)
	x := r.submit(Fetch{})
	r.answer(message.Events{}, 0, 1, 2, 3)
	r.sent = [5]int{}
	for range 4 {
		r.sleep(5 * clock.Second)
		r.Cancel(x)
		x = r.submit(Fetch{})
	}
	require.Equal(t, [5]int{2, 2, 2, 2}, r.sent)
}

// A watch that is far behind takes turns with a later one (spec W5).
func TestTurns(t *testing.T) {
	r := newRig(t)
	r.submit(Fetch{})
	r.submit(Fetch{After: 50})
	r.submit(Fetch{After: 1})
	r.answer(message.Events{Last: 99, List: events("a").List}, 0, 1)
	require.EqualValues(t, 50, r.asked[0].After)
}

// A new link and a survey need an answer at once, and a canceled fetch needs none (spec D1, W5).
func TestWhenNotToWait(t *testing.T) {
	r := newRig(t)
	x := r.submit(Fetch{})
	r.answer(message.Events{}, 0, 1)
	r.LinkUp(0)
	r.flush()
	require.False(t, r.asked[0].Wait)
	require.True(t, r.asked[1].Wait)

	survey := r.submit(Fetch{Survey: true})
	require.False(t, r.asked[1].Wait)

	r.Cancel(x)
	r.Cancel(survey)
	require.Zero(t, r.Output(r.next))
}

// The last event is the highest that f+1 members have reached, whichever member lags (spec W3).
func TestLaggingMemberDoesNotLowerTheLastEvent(t *testing.T) {
	r := newRig(t)
	x := r.submit(Fetch{Survey: true})

	r.answer(message.Events{Last: 9}, 0, 1)
	r.answer(message.Events{Last: 5}, 2)

	require.EqualValues(t, 9, x.Last)
}

// Events in the answer to a survey follow the highest possible number, so they are not the first events (spec W2).
func TestEventNumbersDoNotWrap(t *testing.T) {
	r := newRig(t)
	r.submit(Fetch{Survey: true})
	r.answer(events("ab"), 0, 1, 2)

	x := r.submit(Fetch{})

	require.Equal(t, Open, x.Outcome)
}

// Answers that nobody has asked for are ignored, and so are the links of observers (spec D1).
func TestUnaskedAnswers(t *testing.T) {
	r := newRig(t)
	for member := range 5 {
		r.LinkUp(member)
		r.Hear(member, new(events("a")))
	}

	x := r.submit(Fetch{})

	require.Equal(t, Open, x.Outcome)
}

// A fetch gets the events that another has received, without waiting for its own turn (spec W5).
func TestEventsAreSharedOutOfTurn(t *testing.T) {
	r := newRig(t)
	r.submit(Fetch{})
	r.submit(Fetch{After: 50})
	x := r.submit(Fetch{After: 1})

	r.answer(message.Events{Last: 99, List: events("ab").List}, 0, 1)

	require.Equal(t, "b", letters(x))
}

// Slow members may still hold the answers to a fetch that was further ahead. A batch does not grow beyond one message by those,
// because no replica would sign it as a range (spec W9).
func TestBatchFitsIntoOneMessage(t *testing.T) {
	r := newRig(t)
	long := message.Event{Data: make([]byte, message.EventsMax*2/5)}
	full := message.Events{Last: 4, List: []message.Event{long, long}}
	r.submit(Fetch{After: 2})
	r.answer(full, 0, 1, 2, 3)

	x := r.submit(Fetch{})
	r.answer(full, 0, 1)

	require.Equal(t, Confirmed, x.Outcome)
	require.Len(t, x.Events, 2)
}

// The limit of a batch never holds back its first event, even if that fills a whole message.
func TestBatchHasAtLeastOneEvent(t *testing.T) {
	r := newRig(t)
	var longest message.Event
	longest.Data = make([]byte, message.EventsMax-longest.Size())
	x := r.submit(Fetch{})

	r.answer(message.Events{Last: 1, List: []message.Event{longest}}, 0, 1)

	require.Len(t, x.Events, 1)
}
