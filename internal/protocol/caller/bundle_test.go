package caller

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// bundled returns a bench with a session and one bundle in flight.
func bundled(t *testing.T, ops ...string) (*bench, *Call) {
	b, first := opened(t, config(1, 1, 1, 1))
	b.cfg.Bundle = message.BundleMax
	var x *Call
	for _, op := range ops {
		x, _ = b.submit([]byte(op))
	}
	list, _ := b.turn()
	require.Equal(t, []*Call{x}, list)
	require.NotSame(t, first, x)
	return b, x
}

// part returns a reply with the results from operation from on.
func part(x *Call, from int, results ...string) message.Reply {
	list := make([][]byte, from+len(results)) // the earlier results are empty and are dropped
	for i, r := range results {
		list[from+i] = []byte(r)
	}
	r := done(x, "")
	r.Result = message.AppendParts(nil, list[from:])
	r.Result[3] = byte(from)
	return r
}

func outcomes(t *testing.T, x *Call) (list []string) {
	for _, o := range x.ops {
		result, err := o.Outcome()
		require.NoError(t, err)
		list = append(list, string(result))
	}
	return list
}

// Operations that wait at the same time share a request, up to the limit (spec X1).
func TestOperationsThatWaitShareARequest(t *testing.T) {
	_, x := bundled(t, "a", "", "ccc")
	require.Equal(t, message.RequestBundle, x.req.Type)
	require.Equal(t, message.AppendBundle(nil, [][]byte{[]byte("a"), {}, []byte("ccc")}), x.req.Op)

	b, _ := opened(t, config(1, 1, 1, 1))
	b.cfg.Bundle = 3
	b.cfg.OpBytesMax = 40
	for _, size := range []int{1, 1, 1, 1, 40, 20, 8, 8, 1} {
		b.submit([]byte(strings.Repeat("x", size)))
	}
	var got []string
	for x := b.queue.front; x != nil; x = x.next {
		one := ""
		for _, o := range x.ops {
			one += fmt.Sprint(len(o.Data), " ")
		}
		got = append(got, one)
		x.seal()
		require.LessOrEqual(t, len(x.req.Op), 40)
	}
	require.Equal(t, []string{"1 1 1 ", "1 ", "40 ", "20 8 ", "8 1 "}, got, "three at most, and 40 bytes with their lengths")
}

// A part of the results is accepted once f+1 members agree on it. Parts may arrive in any order (spec X2).
func TestPartsAreCountedOneByOne(t *testing.T) {
	b, x := bundled(t, "a", "b", "c")
	b.answer(3, part(x, 0, "right", "right"))
	b.answer(2, part(x, 2, "last"))
	b.answer(1, part(x, 0, "wrong", "right")) // this reply and the next two are forged
	b.answer(1, part(x, 1, "right"))
	b.answer(1, part(x, 1, "right", "last"))
	require.False(t, isSettled(x))
	b.answer(3, part(x, 2, "last"))
	require.False(t, isSettled(x))
	b.answer(2, part(x, 0, "right", "right"))
	require.True(t, isSettled(x))
	require.Equal(t, []string{"right", "right", "last"}, outcomes(t, x))
	require.Equal(t, uint64(1), b.reports[1].Disagreed)
	require.Zero(t, b.reports[2].Disagreed+b.reports[3].Disagreed)
}

// All members are asked for the missing results once one part has arrived, and not before (spec X2).
func TestMissingResultsAreAskedFor(t *testing.T) {
	b, x := bundled(t, "a", "b", "c")
	b.answered(b.inFlight.front) // so that no other call times out
	asked := func() bool {
		_, again := b.turn()
		return len(again) == 1 && again[0] == x && x.addressee() == Everyone
	}
	b.answer(3, part(x, 0, "a", "b"))
	require.Zero(t, x.firstMissing())
	require.False(t, asked())
	b.answer(1, part(x, 0, "a", "b"))
	require.Equal(t, 2, x.firstMissing())
	require.True(t, asked())
	b.answer(2, part(x, 0, "a", "b"))
	require.Equal(t, uint64(1), b.reports[2].Unasked, "it is late")
	require.False(t, asked())
	b.pass(b.cfg.RetryMax)
	require.True(t, asked(), "a full queue has lost the answers")
	b.answer(1, part(x, 2, "c"))
	b.answer(2, part(x, 2, "c"))
	require.Equal(t, []string{"a", "b", "c"}, outcomes(t, x))
	require.Equal(t, 0, b.Status().Target, "the primary did what it had to")
}

// If results are long, or their size is not known yet, fewer operations are in flight, because the reply cache is
// bounded (spec X1).
func TestLongResultsAreBounded(t *testing.T) {
	b, first := opened(t, config(1, 1, 1, 1))
	b.cfg.Bundle = message.BundleMax
	turn := func(size int) int {
		list, _ := b.turn()
		carried := b.numberedOps
		for _, x := range append(list, first) {
			b.answer(1, done(x, strings.Repeat("x", size)))
			b.answer(2, done(x, strings.Repeat("x", size)))
		}
		return carried
	}
	for range 10_000 {
		b.submit(nil)
	}
	require.Equal(t, 1+message.BundleMax, turn(1), "nothing is known")
	for before := 0; b.queue.len > 0; {
		carried := turn(1)
		require.True(t, carried > before || b.queue.len == 0)
		before = carried
	}
	const long = 100_000
	for range 10 {
		b.submit(nil)
		turn(long)
	}
	for range 10_000 {
		b.submit(nil)
	}
	require.LessOrEqual(t, turn(0), 3*awaitedBytes/long)
}

// A malformed part is counted against its sender only (spec D1).
func TestMalformedParts(t *testing.T) {
	b, x := bundled(t, "a", "b")
	for i, result := range []string{"", "abc", "\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x00", "\xff\xff\xff\xff\x00\x00\x00\x00", string(make([]byte, 8))} {
		r := done(x, "")
		r.Result = []byte(result)
		b.answer(1, r)
		require.Equal(t, uint64(i+1), b.reports[1].Malformed)
	}
	r := done(x, "")
	r.Result = []byte("\x00\x00\x00\x00 no part")
	b.answer(1, r)
	require.False(t, isSettled(x))
	b.answer(2, done(x, "r"))
	b.answer(3, done(x, "r"))
	require.Equal(t, []string{"r0", "r1"}, outcomes(t, x))
}

// An operation that is canceled before its request is sealed is never sent. One that is canceled afterwards has an
// unknown outcome, which is resolved later (spec X5).
func TestCancelOneOfSeveral(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	b.cfg.Bundle = message.BundleMax
	late := errors.New("late")
	x, first := b.submit([]byte("first"))
	_, second := b.submit([]byte("second"))
	_, third := b.submit([]byte("third"))
	_, err := b.Cancel(second, late)
	require.Equal(t, late, err)
	list, _ := b.turn()
	require.Equal(t, []*Call{x}, list)
	require.Equal(t, message.AppendBundle(nil, [][]byte{[]byte("first"), []byte("third")}), x.req.Op)

	var unknown *UnknownError
	_, err = b.Cancel(third, late)
	require.ErrorAs(t, err, &unknown)
	require.ErrorIs(t, err, late)
	require.Equal(t, 1, b.Status().Abandoned)
	require.Equal(t, 1+2, b.Status().Outstanding)
	for i := range 2 {
		b.answer(i, done(x, "r"))
	}
	result, err := third.Outcome()
	require.NoError(t, err)
	require.Equal(t, "r1", string(result))
	result, err = first.Outcome()
	require.NoError(t, err)
	require.Equal(t, "r0", string(result))
	require.EqualValues(t, 2, b.stats.Done)
}

// Of two accepted parts that overlap, the first one stands, and no result counts twice (spec X2).
func TestOverlappingParts(t *testing.T) {
	b, x := bundled(t, "a", "b", "c", "d")

	b.agree(part(x, 0, "a", "b"))
	b.agree(part(x, 1, "other", "c"))
	require.False(t, x.Ended())

	b.agree(part(x, 3, "d"))
	require.Equal(t, []string{"a", "b", "c", "d"}, outcomes(t, x))
}

// A request that was signed once takes no further operation, although it waits in the queue again.
func TestSealedRequestTakesNoOperation(t *testing.T) {
	b, x := alone(t, "a", "b")
	b.agree(postponed(x, message.Postponement{}))

	require.NotSame(t, x, b.submitted("later"))
}

// If one operation of a bundle is canceled while the bundle is being signed, the others are still sent (spec X5).
func TestCancelWhileABundleIsSigned(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	b.cfg.Bundle = message.BundleMax
	x, canceled := b.submit([]byte("canceled"))
	b.submit([]byte("other"))
	b.stage(b.now, 1)

	for range 2 {
		_, err := b.Cancel(canceled, errors.New("late"))
		require.ErrorAs(t, err, new(*UnknownError))
	}

	require.True(t, b.launch(x, x.req.Digest(cluster), nil, b.now))
	require.EqualValues(t, 1, b.stats.Abandoned)
}
