package caller

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// keep submits an operation with Keep.
func (b *bench) keep(op string) *Op {
	o := &Op{Data: []byte(op), Keep: true}
	require.NoError(b.t, b.Submit(o))
	return o
}

// The number of an operation with Keep stays awaited until its certification is released, so that replicas keep its
// reply (spec X3). Meanwhile a window of other operations can proceed.
func TestKeptNumberIsAwaited(t *testing.T) {
	cfg := config(1, 1, 1, 1)
	cfg.Window = 4
	b, first := opened(t, cfg)
	answer := func(x *Call) {
		for i := range 2 {
			b.answer(i, done(x, "done"))
		}
		require.Equal(t, settled, x.state)
	}
	answer(first)
	kept := b.keep("kept")
	b.turn()
	answer(kept.call)
	result, err := kept.Outcome()
	require.NoError(t, err)
	require.Equal(t, "done", string(result))
	require.Equal(t, message.Seq(7), kept.call.Seq())

	k := b.Certify(kept, b.now)
	for range 3 {
		require.False(t, b.blocks(kept.call))
		x := b.submitted("later")
		b.turn()
		require.Equal(t, kept.call.req.Number, x.req.Awaited)
		answer(x)
	}
	require.True(t, b.blocks(kept.call))
	x := b.submitted("later")
	b.turn()
	require.Equal(t, queued, x.state, "a window was given out")
	b.Release(k)
	b.turn()
	require.Equal(t, x.req.Number, x.req.Awaited)
	b.Release(k)
	require.Same(t, x, b.session.At(x.req.Number), "its place is another's now")
	answer(x)
	require.Equal(t, b.session.Next, b.session.Base)
}

// The number is not kept if the operation has failed or was abandoned.
func TestNumberIsReleasedWithoutResult(t *testing.T) {
	b, first := opened(t, config(1, 1, 1, 1))
	for i := range 2 {
		b.answer(i, done(first, "done"))
	}
	forgotten, abandoned := b.keep("forgotten"), b.keep("abandoned")
	b.turn()
	_, err := b.Cancel(abandoned, t.Context().Err())
	require.Error(t, err)
	for i := range 2 {
		b.answer(i, coded(forgotten.call, message.ReplyForgotten))
		b.answer(i, done(abandoned.call, "done"))
	}
	require.Equal(t, settled, abandoned.call.state)
	require.Equal(t, b.session.Next, b.session.Base)
}

// An operation that is canceled while it is being signed has no result to prove. Its number would otherwise stay awaited, and the
// client would stall once its window is used up.
func TestNumberIsReleasedAfterACancellationWhileSigning(t *testing.T) {
	b, first := opened(t, config(1, 1, 1, 1))
	b.agree(done(first, "done"))
	canceled := b.keep("canceled")
	x := b.stage(b.now, 1)[0]

	_, err := b.Cancel(canceled, context.Canceled)

	require.Equal(t, context.Canceled, err)
	require.False(t, b.launch(x, x.req.Digest(cluster), nil, b.now))
	require.Equal(t, b.session.Next, b.session.Base)
}

// An operation with Keep gets its own request, because replicas do not sign the results of bundles.
func TestKeptOperationTravelsAlone(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	b.cfg.Bundle = message.BundleMax
	before, kept, after := b.submitted("before"), b.keep("kept"), b.submitted("after")
	also := b.submitted("also")
	require.Len(t, kept.call.ops, 1)
	require.NotSame(t, before, kept.call)
	require.NotSame(t, after, kept.call)
	require.Same(t, after, also)
	b.turn()
	require.Equal(t, message.RequestOperation, kept.call.req.Type)
	require.Equal(t, message.RequestBundle, after.req.Type)
}

// asked returns who is asked for a signature now.
func (b *bench) asked() (members []int) {
	out := b.Output(b.now)
	for _, q := range out.Ask {
		members = append(members, q.To)
	}
	return members
}

// certification starts a Certification in a cluster of four members.
func certification(t *testing.T) (*bench, *Certification) {
	b, _ := opened(t, config(1, 1, 1, 1))
	kept := b.keep("kept")
	b.turn()
	for i := range 2 {
		b.answer(i, done(kept.call, "done"))
	}
	return b, b.Certify(kept, b.now)
}

// All members are asked at once. Those that are lagging, silent or newly connected are asked again.
func TestSignersAreAskedAgain(t *testing.T) {
	b, k := certification(t)
	require.Equal(t, []int{0, 1, 2, 3}, b.asked())
	require.Empty(t, b.asked())
	b.Signed(k, 0, true)
	b.Refused(k, 1, message.RefusalUnexecuted)
	b.Refused(k, 2, message.RefusalForgotten)
	b.pass(certifyPause)
	require.Equal(t, []int{1}, b.asked())
	b.pass(2 * certifyPause)
	require.Empty(t, b.asked(), "both have time to answer")
	b.LinkUp(3, b.now)
	require.Equal(t, []int{3}, b.asked())
	b.pass(b.cfg.RetryMin + clock.Second)
	require.Equal(t, []int{1, 3}, b.asked())
	require.NoError(t, k.Err())
	require.Same(t, k, b.Certifying(k.question.Request))
	b.Release(k)
	require.Nil(t, b.Certifying(k.question.Request))
	b.pass(60 * clock.Second)
	require.Empty(t, b.asked())
}

// A certification fails when too few members can still sign. It survives f members that refuse or sign something else.
func TestTooFewCanSign(t *testing.T) {
	b, k := certification(t)
	b.Signed(k, 3, false)
	b.Refused(k, 3, message.RefusalOther)
	require.NoError(t, k.Err())
	b.Signed(k, 2, true)
	b.Refused(k, 2, message.RefusalForgotten)
	b.Refused(k, 1, message.RefusalForgotten)
	require.NoError(t, k.Err(), "one has signed, and another may")
	b.Refused(k, 0, message.Refusal(99))
	require.Equal(t, errUnsigned, k.Err())
	b.pass(60 * clock.Second)
	require.Empty(t, b.asked())
}

// The number of an operation whose result is too long is not kept, because nobody will ask for a proof.
func TestNumberIsReleasedAfterALongResult(t *testing.T) {
	b, first := opened(t, config(1, 1, 1, 1))
	b.agree(done(first, ""))
	kept := b.keep("kept")
	b.turn()
	long := done(kept.call, string(make([]byte, 500)))
	long.Cut()

	b.agree(long)

	require.Equal(t, b.session.Next, b.session.Base)
}

// Late refusals do not change why a certification was given up.
func TestCertificationKeepsItsError(t *testing.T) {
	b, k := certification(t)
	k.err = ErrUnanswered

	for member := range 4 {
		b.Refused(k, member, message.RefusalForgotten)
	}

	require.Equal(t, ErrUnanswered, k.Err())
}
