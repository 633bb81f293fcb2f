package caller

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Wanted drops and counts exactly the replies that no call waits for.
func TestWanted(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	strange := message.Reply{Request: message.Digest{7}}
	left := b.wanted(2, []message.Reply{strange, done(x, "result"), strange})
	require.Equal(t, []message.Reply{done(x, "result")}, left)
	require.EqualValues(t, 2, b.reports[2].Unasked)
	require.Empty(t, b.wanted(2, []message.Reply{strange}))
	require.EqualValues(t, 3, b.reports[2].Unasked)
}

// A frame counts only if every reply in it is from the replica on whose link it arrived.
func TestRepliesOfOthers(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	own, others := done(x, "result"), done(x, "result")
	own.Replica, others.Replica = b.members.At(2).ID, b.members.At(1).ID
	for i, list := range [][]message.Reply{{others}, {own, others}, {others, own}} {
		b.Hear(2, &message.Replies{List: list}, b.now)
		require.EqualValues(t, i+1, b.reports[2].Malformed)
	}
	require.Zero(t, b.reports[2].Counted)
	b.Hear(2, &message.Replies{List: []message.Reply{own}}, b.now)
	require.EqualValues(t, 1, b.reports[2].Counted)
	b.Hear(2, nil, b.now)
	require.EqualValues(t, 4, b.reports[2].Malformed)
}

// A reply counts only if it names an outstanding request in every field (spec X2).
func TestReplyMustNameItsRequest(t *testing.T) {
	for name, alter := range map[string]func(*message.Reply){
		"digest":    func(r *message.Reply) { r.Request[0]++ },
		"no digest": func(r *message.Reply) { r.Request = message.Digest{} },
		"session":   func(r *message.Reply) { r.Session.Pos++ },
		"number":    func(r *message.Reply) { r.Number += WindowMax },
		"nothing":   func(*message.Reply) {},
	} {
		cfg := config(1, 1, 1, 1)
		cfg.Prefer = true
		b, x := opened(t, cfg)
		b.repliers.members[1].owed = debt{request: message.Digest{9}, first: b.now}
		r := done(x, "result")
		alter(&r)

		for member := range 2 {
			wanted := b.wanted(member, []message.Reply{r})
			require.Equal(t, name == "nothing", len(wanted) == 1, name)
		}
	}
}

// A call takes no replies while it is being signed, or once it has ended and only keeps its number.
func TestOnlyOutstandingCallsTakeReplies(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	kept := b.keep("kept")
	b.turn()
	b.agree(done(kept.call, "result"))
	signing := b.submitted("op")
	b.stage(b.now, 1)

	b.agree(coded(kept.call, message.ReplyForgotten))
	b.agree(done(signing, "forged"))

	requireResult(t, "result", kept)
	require.False(t, signing.Ended())
}

// A reply without a digest does not pass for the answer to a repeated opening, even while there is no session.
func TestReplyWithoutASession(t *testing.T) {
	b := newBench(t, config(1, 1, 1, 1))

	b.hear(0, message.Reply{Code: message.ReplyRefused})

	require.EqualValues(t, 1, b.reports[0].Unasked)
}

// If the members that the client believes send malformed results, the outcome is unknown.
func TestAcceptedResultsAreMalformed(t *testing.T) {
	b, x := bundled(t, "a", "b")
	r := done(x, "result")
	r.Result = r.Result[:len(r.Result)-1]

	b.agree(r)

	require.ErrorAs(t, x.err, new(*UnknownError))
	require.ErrorIs(t, x.err, ErrReply)
}

// A rejection blames the operation that f+1 members name, or the only one. All outcomes are unknown (spec X2).
func TestRejectionNamesItsOperation(t *testing.T) {
	for _, tc := range []struct {
		ops  []string
		want []error
	}{
		{[]string{"a"}, []error{ErrRejected}},
		{[]string{"a", "b", "c"}, []error{ErrBundleRejected, ErrRejected, ErrBundleRejected}},
	} {
		b, x := bundled(t, tc.ops...)
		r := coded(x, message.ReplyRejected)
		r.Result = []byte("\x00\x01reason")

		b.agree(r)

		for i, want := range tc.want {
			_, err := x.ops[i].Outcome()
			require.ErrorIs(t, err, want)
			require.ErrorAs(t, err, new(*UnknownError))
		}
	}
}

// A number that every cluster's window includes is not tried again after a refusal (spec X1).
func TestRefusalOfALowNumber(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))

	b.agree(coded(x, message.ReplyRefused))

	require.Equal(t, ErrRefused, x.err)
}

// After a refusal the client issues no number beyond the cluster's window, even if it has few requests outstanding. It would
// otherwise send the refused operation again and again, for as long as an older request is unanswered (spec X1).
func TestRefusalLimitsTheSpanOfNumbers(t *testing.T) {
	b, oldest := opened(t, config(1, 1, 1, 1))
	for range windowMin - 1 {
		x := b.submitted("within")
		b.launched()
		b.agree(done(x, "done"))
	}
	beyond := b.submitted("beyond")
	b.launched()

	b.agree(coded(beyond, message.ReplyRefused))
	require.Empty(t, b.launched())

	b.agree(done(oldest, "done"))
	require.Equal(t, []*Call{beyond}, b.launched())
}

// A refusal can come after the session has ended. Further copies of it must not concern the operation, which may be executed under its
// next number.
func TestRefusalAfterTheEndOfItsSessionCountsOnce(t *testing.T) {
	b, oldest := opened(t, config(1, 1, 1, 1))
	for range windowMin - 1 {
		x := b.submitted("within")
		b.launched()
		b.agree(done(x, "done"))
	}
	beyond := b.submitted("beyond")
	b.launched()
	refusal := coded(beyond, message.ReplyRefused)
	b.agree(coded(oldest, message.ReplyExpired))

	b.agree(refusal)
	b.agree(refusal)

	status := b.Status()
	require.Equal(t, 1, status.Queued)
	require.Zero(t, status.Outstanding)
}

// A driver sleeps until the last Output.Next unless something is pending. A reply may begin a shorter wait.
func TestReplyThatBeginsAWaitWakesTheDriver(t *testing.T) {
	for name, code := range map[string]message.ReplyCode{"pause": message.ReplyBusy, "next opening": message.ReplyExpired} {
		b, x := opened(t, config(1, 1, 1, 1))
		b.opener.shorts = 3
		if code == message.ReplyExpired {
			b.submitted("queued")
		}
		b.asleepUntil = b.now.Add(10 * b.cfg.RetryMax) // as on a slow link

		b.answer(x.target, coded(x, code))
		b.answer(x.target+1, coded(x, code))

		require.True(t, b.Pending(b.now), name)
		require.True(t, b.Output(b.now).Next.After(b.now), name)
		require.False(t, b.Pending(b.now), name)
	}
}

// Only busy replies make a canceled operation report an overload.
func TestOtherRepliesAreNoOverload(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.answer(0, coded(x, message.ReplyBusy))
	b.answer(1, done(x, "result"))

	_, err := b.Cancel(x.ops[0], context.Canceled)

	require.NotErrorIs(t, err, ErrOverloaded)
}

// Operations fail at once while f+1 members have another genesis, and not before.
func TestOtherGenesisNeedsAWeakQuorum(t *testing.T) {
	b := newBench(t, config(1, 1, 1, 1))
	other := errors.New("another genesis")

	b.NoteOtherGenesis(0, other)
	require.NoError(t, b.Submit(new(Op)))

	b.NoteOtherGenesis(1, other)
	require.Equal(t, other, b.Submit(new(Op)))
}
