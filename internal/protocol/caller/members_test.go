package caller

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// change passes to the next epoch. powers has a digit for each replica's power, or a dash for one that is no member.
func (b *bench) change(powers string) {
	var list []message.Member
	for i, p := range powers {
		if p != '-' {
			list = append(list, message.Member{ID: message.ReplicaID(10 + i), Key: ring.Signer(i).Public(), Power: uint64(p - '0')})
		}
	}
	members, err := message.NewMembers(b.members.Epoch()+1, list)
	require.NoError(b.t, err)
	b.SetMembers(members, b.now)
}

// After a change a call is sent to all members at once, in the same session, and needs f+1 new replies. The reply of a
// removed member must not count for the member that has its index now (spec G11).
func TestChangeDiscardsReplies(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.answer(0, done(x, "forged"))
	b.change("-1111")
	out := b.Output(b.now)
	require.Len(t, out.Send, 1)
	require.True(t, out.Send[0].To == Everyone && out.Send[0].calls[0] == x && !out.Fetch)
	b.answer(1, done(x, "forged"))
	require.False(t, isSettled(x))
	b.answer(2, done(x, "result"))
	b.answer(3, done(x, "result"))
	require.Equal(t, [][]byte{[]byte("result")}, x.results)
	require.Equal(t, session1(), b.session.id)
}

// An observer's replies are not counted, and it is never the target (spec G2).
func TestObserversCountForNothing(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.change("0011110")
	require.Equal(t, 2, b.route.best)
	for _, member := range []int{0, 1, 6, 2} {
		r := done(x, "result")
		r.Replica = b.members.At(member).ID
		b.Hear(member, &message.Replies{List: []message.Reply{r}}, b.now)
	}
	require.Len(t, x.votes, 1)
	b.route.hit(2, clock.Second, b.now)
	b.route.hit(0, clock.Millisecond, b.now)
	for range 8 * probeRequests {
		b.pass(probeEvery)
		for i := range b.route.members {
			b.route.members[i].lastReply = b.now
		}
		target, _ := b.route.pick(probeWaited, b.now)
		require.Positive(t, b.members.At(target).Power)
		b.route.miss(target, false, b.now)
	}
}

// Views begin at 0 in each epoch, and a reply does not say to which epoch its view belongs (spec G11).
func TestViewsBeginAgain(t *testing.T) {
	b, _ := opened(t, unauthenticated(1, 1, 1, 1))
	say := func(view message.View, members ...int) {
		for _, member := range members {
			b.noteView(member, view, b.now)
		}
	}
	say(5, 0, 1, 2, 3)
	b.change("01111")
	require.Equal(t, 1, b.route.best, "the primary of view 0")
	say(6, 1, 2, 3)
	require.Equal(t, 1, b.route.best, "these members are still in the previous epoch")

	b.NoteEpoch(2, 1)
	b.NoteEpoch(3, 1)
	say(6, 2, 3) // overtaken by the announcement
	say(0, 2)
	require.Equal(t, 1, b.route.best)
	say(1, 2, 3)
	require.Equal(t, 2, b.route.best)

	b.NoteEpoch(2, 2)
	b.NoteEpoch(3, 2)
	say(3, 2, 3)
	b.change("-1111")
	require.Equal(t, 3, b.route.best, "views that arrive before the certificate are kept for it")
}

// The members are asked for a later epoch when a broadcast times out, and only then (spec G11).
func TestRetryAsksForTheEpoch(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	require.False(t, b.Output(b.now).Fetch)
	b.pass(b.cfg.RetryMin)
	out := b.Output(b.now)
	require.Equal(t, Everyone, out.Send[0].To)
	require.False(t, out.Fetch)
	b.pass(2 * b.cfg.RetryMin)
	require.True(t, b.Output(b.now).Fetch)
	require.False(t, b.Output(b.now).Fetch)
}

// The members may shrink while the driver signs or sends, when it holds indexes of the former ones.
func TestChangeWhileTheDriverWorks(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1, 1, 1, 1))
	b.route.choose(6, b.now)
	b.submitted("is being sent")
	parcels := b.Launch(b.Output(b.now).Sign, []message.Digest{{1}}, []error{nil}, b.now)
	b.submitted("is being signed")
	signing := b.Output(b.now).Sign
	b.LinkUp(6, b.now)
	b.LinkUp(5, b.now)
	b.NoteOtherGenesis(6, errors.New("another genesis"))

	b.change("--1111")
	b.Offered(&parcels[0], 5, b.now)
	require.Equal(t, 0, b.Launch(signing, []message.Digest{{2}}, []error{nil}, b.now)[0].To)
	require.Equal(t, []int{3}, b.Output(b.now).Greet)
	b.pass(b.cfg.RetryMax)
	b.Output(b.now)
	require.Len(t, b.Status().Members, 4)
}

// A result is signed by the voters of its block's epoch for as long as they are members (spec G13).
func TestSignersOutlastTheirEpoch(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	k := b.Certify(x.ops[0], b.now)
	b.change("-0001111")
	var asked []int
	for _, q := range b.Output(b.now).Ask {
		asked = append(asked, q.To)
	}
	require.Equal(t, []int{0, 1, 2}, asked)
	b.Refused(k, 3, message.RefusalForgotten)
	b.NoteEpoch(0, 2)
	b.Refused(k, 0, message.RefusalForgotten)
	b.Refused(k, 1, message.RefusalForgotten)
	require.NoError(t, k.Err(), "the block may belong to an epoch that only member 0 knows")
	b.change("---01111")
	require.ErrorIs(t, k.Err(), errUnsigned)
	require.Contains(t, b.Why(k), "replica 10, 11, 12: has been removed")
}

// The members of an earlier epoch do not come back, and a link stays with its member (spec G11).
func TestMembersOnlyAdvance(t *testing.T) {
	b := newBench(t, config(1, 1, 1, 1))
	b.LinkUp(2, b.now)
	b.change("-1111")

	b.SetMembers(b.cfg.Members, b.now)

	require.EqualValues(t, 1, b.Members().Epoch())
	for member := range 4 {
		require.Equal(t, member == 1, b.distance.linked.Has(member), member)
	}
}

// A member whose index changes does not count twice, even for a call that is in the queue during the change (spec G11).
func TestChangeDiscardsAnswersToQueuedCalls(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	b.queriesDiffer = true
	for range windowMin {
		x := b.submitted("widens the window")
		b.turn()
		b.agree(done(x, ""))
	}
	x := b.submitAs(true).call
	b.turn()
	b.answer(3, part(x, 0, "forged"))
	b.agree(coded(x, message.ReplyRefused))
	require.Equal(t, queued, x.state)

	b.change("-1111")
	b.agree(done(b.inFlight.front, ""))
	require.Equal(t, []*Call{x}, b.launched())
	b.answer(2, part(x, 0, "forged"))

	require.False(t, x.Ended(), "one member has answered")
}

// A member that has joined since a result's block is not asked to sign it, and its signature does not count (spec G13).
func TestNewMemberIsNoSigner(t *testing.T) {
	b, k := certification(t)
	b.change("11111")

	b.LinkUp(4, b.now)
	b.Signed(k, 4, true)

	require.Equal(t, []int{0, 1, 2, 3}, b.asked())
}
