package caller

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func postponed(x *Call, p message.Postponement) message.Reply {
	return message.Reply{Request: x.digest, Code: message.ReplyPostponed, Session: x.req.Session, Number: x.req.Number, Result: p.Append(nil)}
}

// agree has a weak quorum send a reply.
func (b *bench) agree(r message.Reply) {
	b.answer(1, r)
	b.answer(2, r)
}

// launched returns the calls that the next turn sends for the first time.
func (b *bench) launched() []*Call {
	first, _ := b.turn()
	return first
}

// alone returns a bench whose only call in flight is a bundle.
func alone(t *testing.T, ops ...string) (*bench, *Call) {
	b, x := bundled(t, ops...)
	b.agree(done(b.inFlight.front, ""))
	return b, x
}

func requireResult(t *testing.T, want string, o *Op) {
	t.Helper()
	result, err := o.Outcome()
	require.NoError(t, err)
	require.Equal(t, want, string(result))
}

// Only the postponed operations of a bundle are sent again, and only once the others have their results (spec X15).
func TestRestOfBundleIsSubmittedAgain(t *testing.T) {
	b, x := alone(t, "a", "b", "c")
	number := x.req.Number
	notice := postponed(x, message.Postponement{Executed: 1})

	b.agree(notice)
	require.Empty(t, b.launched())
	b.agree(part(x, 0, "A"))
	require.Equal(t, []*Call{x}, b.launched())
	require.Equal(t, message.AppendBundle(nil, [][]byte{[]byte("b"), []byte("c")}), x.req.Op)
	require.Equal(t, number+1, x.req.Awaited)

	b.agree(notice) // it is about the old request
	b.agree(part(x, 0, "B", "C"))
	require.True(t, x.Ended())
	for i, want := range []string{"A", "B", "C"} {
		requireResult(t, want, x.Ops()[i])
	}
	require.Zero(t, b.numberedOps+b.numberedBytes)
}

// One member cannot have an operation executed twice, even if it is the client's home (spec X15).
func TestPostponementNeedsAWeakQuorum(t *testing.T) {
	b, x := alone(t, "a", "b")
	b.cfg.Home = b.members.At(3).Key

	b.answer(3, postponed(x, message.Postponement{}))
	b.agree(postponed(x, message.Postponement{Executed: 2}))

	require.Empty(t, b.launched())
	require.EqualValues(t, 1, b.reports[1].Malformed)
}

// A partly executed bundle is reported truly if its results are lost, or if the client ends first (spec X5, X15).
func TestPartlyExecutedBundleHasTrueErrors(t *testing.T) {
	b, x := alone(t, "a", "b", "c")
	b.agree(postponed(x, message.Postponement{Executed: 2}))
	b.agree(part(x, 0, "A"))
	b.agree(postponed(x, message.Postponement{Executed: 2, Forgotten: true}))

	result, err := b.Cancel(x.Ops()[0], context.Canceled)
	require.NoError(t, err)
	require.Equal(t, "A", string(result))

	b.Shut()
	_, err = x.Ops()[1].Outcome()
	require.Equal(t, ErrForgotten, err)
	_, err = x.Ops()[2].Outcome()
	require.Equal(t, ErrClosed, err)
}

// An unknown outcome can still be resolved after a postponement, however often the wait for it ends (spec X5).
func TestAbandonedOperationIsSubmittedAgain(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	for range 2 {
		_, err := b.Cancel(x.Ops()[0], context.Canceled)
		require.ErrorAs(t, err, new(*UnknownError))
		b.agree(postponed(x, message.Postponement{}))
	}

	require.Equal(t, []*Call{x}, b.launched())
	b.agree(done(x, "late"))
	requireResult(t, "late", x.Ops()[0])
}

// The oldest postponed call is sent first and alone, so that its client's other requests cannot starve it (spec X15).
func TestOldestPostponedCallGoesFirst(t *testing.T) {
	b, oldest := opened(t, config(1, 1, 1, 1))
	second := b.submitted("second")
	third := b.submitted("third")
	fourth := b.submitted("fourth")
	b.turn()
	b.submitted("new")

	b.agree(postponed(oldest, message.Postponement{}))
	b.agree(postponed(second, message.Postponement{}))
	b.agree(done(third, ""))
	require.Empty(t, b.launched())
	b.agree(done(fourth, ""))
	require.Equal(t, []*Call{oldest}, b.launched())
	require.Equal(t, oldest.req.Number, oldest.req.Awaited)

	b.agree(done(oldest, ""))
	require.Len(t, b.launched(), 2)
}

// A call that a timeout completes is not also retransmitted, for its old number is used up (spec X2, X15).
func TestPostponementBesideResultsThatDiffer(t *testing.T) {
	b, x := alone(t, "clock", "b")
	b.agree(postponed(x, message.Postponement{Executed: 1}))
	for range 2 {
		for member, result := range []string{"one", "two", "three"} {
			b.answer(member, part(x, 0, result))
		}
		b.turn()
	}

	b.pass(b.cfg.RetryMax)
	first, again := b.turn()

	require.Empty(t, again)
	require.Equal(t, []*Call{x}, first)
	b.agree(part(x, 0, "B"))
	require.True(t, x.Ended())
	requireResult(t, "B", x.Ops()[1])
}

// A postponed operation that had a request of its own is sent again unchanged (spec X15).
func TestSingleOperationIsSubmittedAgain(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))

	b.agree(postponed(x, message.Postponement{}))

	require.Equal(t, []*Call{x}, b.launched())
	require.Equal(t, "op", string(x.req.Op))
}

// A correct member may have forgotten the results that another sends. Its postponement is no different result, so a
// faulty member cannot use it to have all members asked again. Nor does it count towards the expected size of results.
func TestPostponementIsNoResult(t *testing.T) {
	b, x := alone(t, "a", "b")
	size := b.resultBytes
	forgotten := postponed(x, message.Postponement{Executed: 1, Forgotten: true})

	b.answer(0, part(x, 0, "A"))
	b.answer(3, part(x, 0, "forged"))
	b.answer(1, forgotten)
	_, again := b.turn()
	require.Empty(t, again)

	b.answer(2, forgotten)
	require.Equal(t, size, b.resultBytes)
}

// An operation that every block postpones must not hold up the others once its caller has left (spec X15).
func TestAbandonedOperationIsGivenUp(t *testing.T) {
	b, x := alone(t, "stuck", "awaited", "stuck too")
	postponeFor := func(d clock.Duration) {
		b.now = b.now.Add(d)
		b.agree(postponed(x, message.Postponement{}))
		b.launched()
	}
	postponeFor(0)
	postponeFor(lingerMax)
	for _, i := range []int{0, 2} {
		_, err := b.Cancel(x.Ops()[i], context.Canceled)
		require.ErrorAs(t, err, new(*UnknownError))
	}
	postponeFor(0)
	postponeFor(lingerMax - 1)
	require.Equal(t, 3, x.req.Count())

	postponeFor(1)
	require.Equal(t, 2, x.req.Count())
	b.agree(part(x, 0, "A"))
	b.agree(postponed(x, message.Postponement{Executed: 1}))

	require.True(t, x.Ended())
	requireResult(t, "A", x.Ops()[1])
	for _, i := range []int{0, 2} {
		_, err := x.Ops()[i].Outcome()
		require.ErrorIs(t, err, ErrGivenUp)
	}
}
