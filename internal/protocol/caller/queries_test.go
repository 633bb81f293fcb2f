package caller

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// submitAs submits a query or an operation.
func (b *bench) submitAs(query bool) *Op {
	o := &Op{Data: []byte("data"), Query: query}
	require.NoError(b.t, b.Submit(o))
	return o
}

// A query never joins a request of operations, where it would be executed as one (spec Q3).
func TestQueryJoinsNoOperations(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	b.cfg.Bundle = message.BundleMax
	b.submitAs(false)
	b.keep("kept")

	query := b.submitAs(true)
	b.turn()

	require.Equal(t, message.RequestQuery, query.call.req.Type)
}

// Accepted answers to queries stand if the rest of their request fails. Operations share its error (spec Q3).
func TestAnswersOutlastTheirRequest(t *testing.T) {
	for query, want := range map[bool]string{true: "a", false: ErrForgotten.Error()} {
		b, _ := opened(t, config(1, 1, 1, 1))
		b.cfg.Bundle = message.BundleMax
		x := b.submitAs(query).call
		b.submitAs(query)
		b.turn()

		b.agree(part(x, 0, "a"))
		b.agree(coded(x, message.ReplyForgotten))

		require.Equal(t, []string{want, ErrForgotten.Error()}, outcomesOf(x))
	}
}

func TestQueuedQueryEndsWithTheClient(t *testing.T) {
	b := newBench(t, config(1, 1, 1, 1))
	o := b.submitAs(true)

	b.Shut()

	_, err := o.Outcome()
	require.Equal(t, ErrClosed, err)
}

// roundsToDiffer submits a query or an operation, and returns how often all members must send different results for it
// to fail.
func (b *bench) roundsToDiffer(query bool) (rounds int) {
	x := b.submitAs(query).call
	for ; !x.Ended() && rounds < 3; rounds++ {
		b.turn()
		for member := range 4 {
			b.answer(member, part(x, 0, fmt.Sprint(member)))
		}
	}
	return rounds
}

// Replicas cannot send answers again. Once answers have differed, those to all later queries are therefore compared in
// the first round (spec Q3).
func TestAnswersThatDifferAreRemembered(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))

	require.Equal(t, 2, b.roundsToDiffer(false))
	require.Equal(t, 2, b.roundsToDiffer(true))
	require.Equal(t, 1, b.roundsToDiffer(true))
	require.Equal(t, 2, b.roundsToDiffer(false))
	require.Equal(t, 1, b.roundsToDiffer(true))
}

// An ordered read is repeated only if its error may not occur again (spec Q3).
func TestRepeatable(t *testing.T) {
	for _, err := range []error{ErrForgotten, ErrSessionExpired, ErrUnanswered, ErrRefused, ErrBundleRejected} {
		require.True(t, Repeatable(&UnknownError{err}), err)
	}
	for _, err := range []error{nil, tooLong(1), ErrRejected, ErrReply, ErrClosed, context.Canceled} {
		require.False(t, Repeatable(err), err)
	}
}

// One correct member answers, another runs out of time, a faulty one invents an answer, and the fourth is late (spec Q3).
func TestOneFaultyMemberFailsNoOrderedRead(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	b.queriesDiffer = true
	x := b.submitAs(true).call
	b.turn()

	for member, answer := range []string{"right", "", "forged"} {
		b.answer(member, part(x, 0, answer))
	}
	b.pass(b.next().Sub(b.now))
	b.turn()

	require.Equal(t, []string{ErrForgotten.Error()}, outcomesOf(x))
}

// An empty answer to a query contradicts no other, unlike the empty result of an operation (spec Q4).
func TestUnansweredQueryIsNoWrongReply(t *testing.T) {
	for _, tc := range []struct {
		query           bool
		first, accepted string
		disagreed       int
	}{
		{true, "", "right", 0},
		{true, "right", "", 0},
		{true, "wrong", "right", 1},
		{false, "", "right", 1},
	} {
		for _, separately := range []bool{false, true} {
			b, _ := opened(t, config(1, 1, 1, 1))
			b.cfg.Bundle = message.BundleMax
			x := b.submitAs(tc.query).call
			b.submitAs(tc.query)
			b.turn()
			if separately {
				b.countSeparately(x, b.now)
			}

			for member, answer := range []string{tc.first, tc.accepted, tc.accepted} {
				b.answer(member, part(x, 0, "same", answer))
			}

			require.Equal(t, []string{"same", tc.accepted}, outcomesOf(x))
			require.EqualValues(t, tc.disagreed, b.reports[0].Disagreed, "%+v, separately: %v", tc, separately)
		}
	}
}

// Three different answers show that correct members disagree, even if the fourth member gives none (spec Q3).
func TestUnansweredQueryHidesNoDisagreement(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	b.queriesDiffer = true
	x := b.submitAs(true).call
	b.turn()

	for member, answer := range []string{"", "a", "b", "c"} {
		b.answer(member, part(x, 0, answer))
	}

	require.Equal(t, []string{"differ 4"}, outcomesOf(x))
}

// Replicas recognize an ordered READ only if it is the only query of its request (spec Q7).
func TestOrderedReadTravelsAlone(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	b.cfg.Bundle = message.BundleMax
	alone := &Op{Data: []byte("read"), Query: true, Alone: true}

	b.submitAs(true)
	require.NoError(t, b.Submit(alone))
	b.submitAs(true)

	require.Len(t, alone.call.ops, 1)
}

// A correct member that is asked again has forgotten its answers. That contradicts no answer, whichever is accepted (spec Q3).
func TestForgottenAnswersAreNoDisagreement(t *testing.T) {
	for _, answerWins := range []bool{true, false} {
		b, _ := opened(t, config(1, 1, 1, 1))
		x := b.submitAs(true).call
		b.turn()
		lone, accepted := part(x, 0, "a"), coded(x, message.ReplyForgotten)
		if answerWins {
			lone, accepted = accepted, lone
		}

		b.answer(3, lone)
		b.answer(0, accepted)
		b.answer(1, accepted)

		require.True(t, x.Ended())
		require.Zero(t, b.reports[3].Disagreed)
	}
}
