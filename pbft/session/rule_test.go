package session_test

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// These tests cover rule X1, one property each.

// A session's id is the position of its opening in the log, so it is never reused (spec X1).
func TestIDIsThePlaceOfTheOpening(t *testing.T) {
	table := session.New(small)
	require.Equal(t, session.Outcome{Verdict: session.Opened, Session: id(7, 3)}, table.Apply(7, 3, opening(alice, 1)))
	require.Equal(t, session.Outcome{Verdict: session.Opened, Session: id(7, 4)}, table.Apply(7, 4, opening(bob, 1)))
	require.Equal(t, session.Outcome{Verdict: session.Opened, Session: id(8, 0)}, table.Apply(8, 0, opening(alice, 2)))
	require.Equal(t, 2, table.Len())
}

// Applying a block twice could create two sessions with one id, or execute a request again after its session was
// evicted. That is an error of the caller, so it panics.
func TestPlacesRise(t *testing.T) {
	table := session.New(small)
	require.Panics(t, func() { table.Apply(0, 1, opening(alice, 1)) }, "genesis has no requests")
	table.Apply(5, 2, opening(alice, 1))
	for _, place := range []message.SessionID{id(5, 2), id(5, 1), id(4, 9), id(0, 9)} {
		require.Panics(t, func() { table.Apply(place.Seq, place.Pos, opening(bob, 1)) }, "%v", place)
		require.Panics(t, func() { table.Apply(place.Seq, place.Pos, operation(alice, id(5, 2), 1, 1)) }, "%v", place)
	}
	require.Equal(t, session.Execute, table.Apply(5, 3, operation(alice, id(5, 2), 1, 1)).Verdict)
	require.Panics(t, func() { table.Apply(5, 3, operation(alice, id(5, 2), 2, 1)) })
	require.Equal(t, session.Execute, table.Apply(6, 0, operation(alice, id(5, 2), 2, 1)).Verdict)
}

// A key has one live session. An opening with the same nonce returns its id, one with a lower nonce is refused, and one
// with a higher nonce replaces it (spec X1).
func TestOneLiveSessionPerKey(t *testing.T) {
	w := newFixture(t, small)
	first := w.open(alice, 5)
	w.execute(alice, first, 1, 1, "one")

	repeated := w.order(opening(alice, 5))
	require.Equal(t, session.Outcome{
		Verdict: session.Duplicate, Session: first, Cached: true, Reply: session.Reply{Seq: first.Seq},
	}, repeated, "the reply is the first one's")
	require.Equal(t, session.Outcome{Verdict: session.Refused}, w.order(opening(alice, 4)))
	require.Equal(t, session.Duplicate, w.verdict(operation(alice, first, 1, 1)), "still the same session")

	second := w.open(alice, 6)
	require.NotEqual(t, first, second)
	require.Equal(t, 1, w.Len())
	require.Equal(t, session.Expired, w.verdict(operation(alice, first, 1, 1)))
	require.Equal(t, session.Expired, w.verdict(operation(alice, first, 2, 1)))
	require.Equal(t, session.Execute, w.verdict(operation(alice, second, 1, 1)), "numbers are the session's own")
	require.Equal(t, session.Refused, w.verdict(opening(alice, 5)), "a replayed opening does not bring the old one back")
}

// A new session keeps nothing of the one that it replaces.
func TestReplacedSessionStartsClean(t *testing.T) {
	w := newFixture(t, small)
	old := w.open(alice, 1)
	w.execute(alice, old, 60, 50, "old")
	fresh := newFixture(t, small)
	fresh.seq = w.seq
	require.Equal(t, w.open(alice, 2), fresh.open(alice, 2))
	requireEqualTables(t, fresh.Table, w.Table)
}

// A request that names another key's session is not executed (spec X1).
func TestSessionBelongsToItsKey(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	w.open(bob, 1)
	require.Equal(t, session.Expired, w.verdict(operation(bob, s, 1, 1)))
	require.Equal(t, session.Execute, w.verdict(operation(alice, s, 1, 1)))
	require.Equal(t, session.Expired, w.verdict(operation(bob, s, 1, 1)), "nor is another's reply shown")
}

// The numbers within a window are executed in any order, each at most once (spec X1).
func TestAtMostOnceInAnyOrder(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	for _, n := range []uint64{64, 1, 33, 2, 63, 32} {
		require.False(t, w.Executed(s, n))
		require.Equal(t, session.Execute, w.verdict(operation(alice, s, n, 1)), "%d", n)
		require.True(t, w.Executed(s, n))
		require.Equal(t, session.Duplicate, w.verdict(operation(alice, s, n, 1)), "%d", n)
	}
	require.False(t, w.Executed(id(99, 0), 1), "no such session")
	require.Equal(t, session.Execute, w.verdict(operation(alice, s, 65, 2)), "it takes over the bit of number 1")
}

// The window starts at the request's own Awaited, so a refusal depends only on the request's bytes. Otherwise a refused
// request could be replayed and executed later, after its client has been told that it was refused.
func TestNumberBeyondItsWindowStaysRefused(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	beyond := operation(alice, s, 101, 37)
	require.Equal(t, session.Refused, w.verdict(beyond))
	w.execute(alice, s, 100, 90, "")
	require.Equal(t, session.Refused, w.verdict(beyond), "though 101 is in the session's window by now")
	require.Equal(t, session.Refused, w.verdict(operation(bob, id(99, 0), 65, 1)), "whatever the session")
	require.Equal(t, session.Execute, w.verdict(operation(alice, s, 101, 38)), "the last of its window")
	require.Equal(t, session.Refused, w.verdict(operation(alice, s, 65, 0)), "numbers start at 1, so 0 is as good as 1")
}

// Requests that message.Door would refuse are refused here too, and change nothing.
func TestMalformedRequestIsRefused(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	before := w.Digest()
	for _, r := range []*message.Request{
		operation(alice, s, 0, 0), operation(alice, s, 3, 4), operation(alice, s, 1, math.MaxUint64), opening(alice, 0), opening(bob, 0),
		{Type: 3, Client: alice, Session: s, Number: 1},
		{Type: message.RequestReserve + 1, Client: alice, Session: s, Number: 1},
	} {
		require.False(t, w.Admissible(r))
		require.Equal(t, session.Refused, w.verdict(r), "%+v", r)
	}
	require.Equal(t, before, w.Digest())
}

// Numbers below Awaited count as done, and Awaited never decreases (spec X1).
func TestAwaitedOnlyRises(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	w.execute(alice, s, 10, 8, "ten")
	require.Equal(t, session.Outcome{Verdict: session.Duplicate, Session: s}, w.order(operation(alice, s, 7, 1)), "withdrawn")
	w.execute(alice, s, 9, 2, "nine")
	require.Equal(t, session.Duplicate, w.verdict(operation(alice, s, 7, 1)), "Awaited is still 8")
	require.Equal(t, session.Execute, w.verdict(operation(alice, s, 8, 1)))
}

// Only executed requests move the window, so repeated or refused ones change nothing.
func TestRepeatedRequestChangesNothing(t *testing.T) {
	w := newFixture(t, small)
	s, other := w.open(alice, 1), w.open(bob, 1)
	w.execute(alice, s, 1, 1, "one")
	w.execute(bob, other, 1, 1, "one")
	before := w.AppendSnapshot(nil)
	for _, r := range []*message.Request{
		operation(alice, s, 1, 1), opening(alice, 1), operation(alice, id(9, 9), 2, 2),
		operation(bob, s, 2, 2), operation(alice, s, 500, 2), {Client: alice, Session: s, Number: 1, Awaited: 1, Op: []byte("other")},
	} {
		require.False(t, w.Admissible(r))
		w.order(r)
		require.Equal(t, before, w.AppendSnapshot(nil), "%+v", r)
	}
}

// The largest numbers work.
func TestLargestNumbers(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	w.execute(alice, s, math.MaxUint64, math.MaxUint64-1, "last")
	require.Equal(t, session.Duplicate, w.verdict(operation(alice, s, math.MaxUint64, math.MaxUint64)))
	require.Equal(t, session.Duplicate, w.verdict(operation(alice, s, 1, 1)))
	restored, err := session.Restore(small, w.AppendSnapshot(nil))
	require.NoError(t, err)
	requireEqualTables(t, w.Table, restored)
	w.execute(alice, s, math.MaxUint64-1, math.MaxUint64-1, "last but one")
}

// While its number is awaited, a repeated request gets the cached reply of its first execution (spec X1, X2).
func TestRepliesAreCachedWhileAwaited(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	result := []byte("result")
	require.Equal(t, session.Execute, w.verdict(operation(alice, s, 1, 1)))
	executed := w.seq
	require.False(t, w.order(operation(alice, s, 1, 1)).Cached, "none stored yet")
	w.Store(s, 1, session.Reply{Seq: executed, Type: message.RequestBundle, Result: result})
	copy(result, "POISON")
	want := session.Outcome{Verdict: session.Duplicate, Session: s, Cached: true,
		Reply: session.Reply{Seq: executed, Type: message.RequestBundle, Result: []byte("result")}}
	require.Equal(t, want, w.order(operation(alice, s, 1, 1)))
	require.Equal(t, want, w.Judge(operation(alice, s, 1, 1)))

	w.execute(alice, s, 2, 2, "")
	require.Equal(t, session.Outcome{Verdict: session.Duplicate, Session: s}, w.order(operation(alice, s, 1, 1)))
	require.True(t, w.order(operation(alice, s, 2, 2)).Cached)
}

// A reply may be stored after the whole block, when a later request has evicted its session or raised Awaited above its
// number.
func TestLateRepliesAreDropped(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	w.verdict(operation(alice, s, 1, 1))
	w.verdict(operation(alice, s, 2, 2))
	before := w.AppendSnapshot(nil)
	w.Store(s, 1, session.Reply{Seq: w.seq, Result: []byte("late")})
	w.Store(id(99, 0), 1, session.Reply{Seq: w.seq, Result: []byte("late")})
	require.Equal(t, before, w.AppendSnapshot(nil))

	require.Panics(t, func() { w.Store(s, 3, session.Reply{Seq: w.seq}) }, "never executed")
	require.Panics(t, func() { w.Store(s, 2, session.Reply{Seq: s.Seq - 1}) }, "executed before it was opened")
	require.Panics(t, func() { w.Store(s, 2, session.Reply{Seq: w.seq + 1}) }, "executed in a block to come")
	w.Store(s, 2, session.Reply{Seq: w.seq})
	require.Panics(t, func() { w.Store(s, 2, session.Reply{Seq: w.seq}) }, "stored before")
}

// The table never holds more sessions than its limit (spec X1).
func TestSessionsAreBounded(t *testing.T) {
	w := newFixture(t, small)
	for i := range 100 {
		w.open(key(i), 1)
		require.Equal(t, min(i+1, small.Sessions), w.Len())
	}
}

// The reply cache is bounded in bytes (spec X1). The session with the most bytes loses replies, so no client can
// displace another's (spec D1). A number whose reply was dropped is not executed again.
func TestReplyBytesAreBoundedAtTheLargestHolder(t *testing.T) {
	w := newFixture(t, small)
	quiet, loud := w.open(alice, 1), w.open(bob, 1)
	w.execute(alice, quiet, 1, 1, strings.Repeat("a", 100))
	const n = 60
	for i := uint64(1); i <= n; i++ {
		w.execute(bob, loud, i, 1, strings.Repeat("b", 100))
		held := 0
		for j := uint64(1); j <= i; j++ {
			o := w.Judge(operation(bob, loud, j, 1))
			require.Equal(t, session.Duplicate, o.Verdict)
			if o.Cached {
				held += 100 + session.ReplyOverhead
			}
		}
		require.LessOrEqual(t, held+100+session.ReplyOverhead, small.ReplyBytes)
		require.True(t, w.Judge(operation(bob, loud, i, 1)).Cached, "the newest stays")
	}
	require.True(t, w.Judge(operation(alice, quiet, 1, 1)).Cached)
	require.False(t, w.Judge(operation(bob, loud, 1, 1)).Cached, "the oldest goes")
	require.Equal(t, session.Duplicate, w.verdict(operation(bob, loud, 1, 1)))
}

// A result larger than the cache is not stored.
func TestReplyLargerThanTheCache(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	w.execute(alice, s, 1, 1, "kept")
	w.execute(alice, s, 2, 1, strings.Repeat("x", small.ReplyBytes))
	require.True(t, w.Judge(operation(alice, s, 1, 1)).Cached)
	require.Equal(t, session.Outcome{Verdict: session.Duplicate, Session: s}, w.Judge(operation(alice, s, 2, 1)))
}

// A full table evicts the session that has executed nothing for the longest time (spec X1).
func TestEvictsTheLeastRecentlyUsed(t *testing.T) {
	w := newFixture(t, small)
	a, b, c := w.open(alice, 1), w.open(bob, 1), w.open(carol, 1)
	w.execute(alice, a, 1, 1, "")
	w.verdict(operation(bob, b, 65, 1)) // refused, so it does not count as use
	w.verdict(opening(bob, 1))          // repeated, so it does not count as use
	w.open(key(3), 1)
	require.Equal(t, session.Expired, w.verdict(operation(bob, b, 1, 1)))
	require.Equal(t, session.Execute, w.verdict(operation(carol, c, 1, 1)))
	w.open(key(4), 1)
	require.Equal(t, session.Expired, w.verdict(operation(alice, a, 2, 1)))
	require.Equal(t, session.Execute, w.verdict(operation(carol, c, 2, 1)))
}

// A request of an evicted session is answered as expired and is never executed (spec X1). Ordering the session's
// opening again creates a session with another id, in which old requests are not executed.
func TestEvictedSessionNeverExecutesAgain(t *testing.T) {
	w := newFixture(t, small)
	require.Equal(t, session.Expired, w.verdict(operation(alice, id(1, 0), 1, 1)), "a place to come")
	first := opening(alice, 1)
	o := w.order(first)
	old := operation(alice, o.Session, 1, 1)
	require.Equal(t, session.Execute, w.verdict(old))
	for i := range small.Sessions {
		w.open(key(10+i), 1)
	}
	require.Equal(t, session.Expired, w.verdict(old))
	again := w.order(first)
	require.Equal(t, session.Opened, again.Verdict)
	require.NotEqual(t, o.Session, again.Session)
	require.Equal(t, session.Expired, w.verdict(old))
}

// If a primary repeats a request within a block or in later blocks, only the first one is executed.
func TestRepeatedInsideABlock(t *testing.T) {
	table := session.New(small)
	require.Equal(t, session.Opened, table.Apply(1, 0, opening(alice, 1)).Verdict)
	require.Equal(t, id(1, 0), table.Apply(1, 1, opening(alice, 1)).Session)
	r := operation(alice, id(1, 0), 1, 1)
	require.Equal(t, session.Execute, table.Apply(1, 2, r).Verdict)
	require.Equal(t, session.Duplicate, table.Apply(1, 3, r).Verdict)
	require.Equal(t, session.Duplicate, table.Apply(2, 0, r).Verdict)
	require.Equal(t, session.Duplicate, table.Apply(3, 0, r).Verdict)
}

// Requests contain no time, so a faulty client cannot make the table forget others by sending one far in the future.
// Very high numbers affect only the client's own session.
func TestFarNumbersForgetNothing(t *testing.T) {
	w := newFixture(t, small)
	a, b := w.open(alice, 1), w.open(bob, math.MaxUint64)
	w.execute(alice, a, 1, 1, "one")
	w.execute(bob, b, 1, 1, "one")
	w.execute(bob, b, math.MaxUint64, math.MaxUint64, "end")
	require.Equal(t, session.Duplicate, w.verdict(operation(bob, b, 1, 1)))
	require.Equal(t, session.Duplicate, w.verdict(operation(alice, a, 1, 1)))
	require.Equal(t, session.Refused, w.verdict(opening(bob, 1)))
	w.execute(alice, a, 2, 1, "two")
}

// A request is admissible exactly if it would take effect when ordered next (spec T1).
func TestAdmissible(t *testing.T) {
	w := newFixture(t, small)
	require.True(t, w.Admissible(opening(alice, 5)))
	s := w.open(alice, 5)
	w.execute(alice, s, 3, 3, "")
	for want, list := range map[bool][]*message.Request{
		true:  {opening(alice, 6), opening(bob, 1), operation(alice, s, 4, 1), operation(alice, s, 66, 3), operation(alice, s, 1000, 999)},
		false: {opening(alice, 5), opening(alice, 4), operation(alice, s, 3, 3), operation(alice, s, 2, 2), operation(alice, s, 67, 3), operation(bob, s, 4, 3), operation(alice, id(2, 2), 4, 3)},
	} {
		for _, r := range list {
			before := w.AppendSnapshot(nil)
			require.Equal(t, want, w.Admissible(r), "%+v", r)
			require.Equal(t, before, w.AppendSnapshot(nil))
		}
	}
}

// Recent begins with the newest reply of the session that was used last, and ends when its caller does.
func TestRecentReplies(t *testing.T) {
	w := newFixture(t, small)
	a, b := w.open(alice, 1), w.open(bob, 1)
	w.execute(alice, a, 1, 1, "fourth")
	w.execute(alice, a, 2, 1, "third")
	w.execute(bob, b, 2, 1, "first")
	w.execute(bob, b, 1, 1, "second")

	var results []string
	for _, answer := range w.Recent() {
		results = append(results, string(answer.Result))
		if len(results) == 3 {
			break
		}
	}

	require.Equal(t, []string{"first", "second", "third"}, results)
}
