package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestNewRefusesInvalidConfig(t *testing.T) {
	_, err := node.New(node.Config{}, core.Restored{})

	require.ErrorIs(t, err, core.ErrConfig)
}

// The only member of a cluster decides a filler block in one turn, because it gets its own votes back (spec N5, C8).
func TestOwnVotesCountInTheSameTurn(t *testing.T) {
	r := start(t, genesis(1), 0)

	_, decided := r.turn(node.Input{Fill: 1})

	require.Len(t, decided, 1)
	r.saw()
}

// A signer may be slow, so the filler is signed once, and only if it is needed (spec D4).
func TestFillerIsSignedOnce(t *testing.T) {
	r := start(t, genesis(1), 0)

	r.turn(node.Input{})
	require.Zero(t, r.requests)
	r.decide(node.Input{Fill: 1})
	r.decide(node.Input{Fill: 2})
	require.Equal(t, 1, r.requests)
}

// If the signer fails, nothing of the output may be logged or sent (spec D4).
func TestSignerErrorEndsTheTurn(t *testing.T) {
	fails := func(t *testing.T, r *replica, in node.Input) {
		r.broken = errBroken
		require.NoError(t, r.Begin(r.now, in))
		out, more, err := r.Output(r.now)
		require.ErrorIs(t, err, errBroken)
		require.Zero(t, out)
		require.False(t, more)
	}
	t.Run("filler", func(t *testing.T) {
		fails(t, start(t, genesis(1, 1, 1, 1), 1), node.Input{Fill: 1})
	})
	t.Run("vote", func(t *testing.T) {
		r := start(t, genesis(1), 0)
		r.decide(node.Input{Fill: 1})
		fails(t, r, node.Input{Fill: 2})
	})
	t.Run("statement", func(t *testing.T) {
		r := start(t, genesis(1), 0, supporting(clock.Second))
		r.broken = errBroken
		require.ErrorIs(t, r.Begin(r.now.Add(clock.Second), node.Input{}), errBroken)
	})
}

func TestCoreTicksAtItsDeadline(t *testing.T) {
	r := start(t, genesis(1, 1, 1, 1), 0)
	r.turn(node.Input{})
	deadline := r.Deadline()

	r.now = deadline.Add(-1)
	r.turn(node.Input{})
	r.saw()
	r.now = deadline
	r.turn(node.Input{})
	r.saw("tick")
}

func TestDeadlineIsTheEarlierOfCoreAndStatements(t *testing.T) {
	deadline := func(options ...option) clock.Instant {
		r := start(t, genesis(1, 1, 1, 1), 0, options...)
		r.turn(node.Input{})
		return r.Deadline()
	}
	ofCore := deadline()
	unticked := start(t, genesis(1), 0, supporting(60*clock.Second))

	require.NotZero(t, ofCore)
	require.Equal(t, ofCore, deadline(supporting(60*clock.Second)))
	require.Equal(t, clock.At(1).Add(clock.Millisecond), deadline(supporting(clock.Millisecond)))
	require.Equal(t, clock.At(1).Add(60*clock.Second), unticked.Deadline(), "the core has no deadline yet")
}

// A primary resigns when it is told to hand over (spec V8).
func TestRetiringPrimaryResigns(t *testing.T) {
	r := start(t, genesis(1, 1, 1, 1), 0)

	require.Empty(t, sentAfter[*message.ViewChange](r, 0, node.Input{}))
	require.Len(t, sentAfter[*message.ViewChange](r, 0, node.Input{Retire: true}), 1)
}

// A newcomer handles only greetings, and the other messages in their order once a quorum has answered it (spec R6).
func TestNewcomerHoldsMessagesUntilItJoins(t *testing.T) {
	r := start(t, genesis(1, 1, 1, 1), 1, newcomer)
	r.turn(node.Input{})
	pong := &message.Status{Echo: sentAfter[*message.Status](r, 0, node.Input{})[0].Nonce}
	r.saw("tick")

	r.receive(0, &message.FetchView{})
	r.Step(r.now, message.Verified{})
	r.receive(0, &message.Fetch{})
	r.receive(0, pong)
	r.saw(message.KindStatus)
	r.receive(2, pong)
	r.saw(message.KindStatus, message.KindFetchView, message.KindFetch)
	r.receive(0, &message.Fetch{})
	r.saw(message.KindFetch)
}

// A newcomer holds 1,024 messages, and each zero Verified counts as one (spec D1).
func TestNewcomerHoldsBoundedMessages(t *testing.T) {
	r := start(t, genesis(1, 1, 1, 1), 1, newcomer)
	for range 1023 {
		r.Step(r.now, message.Verified{})
	}

	r.receive(0, &message.FetchView{})
	r.receive(0, &message.Fetch{})

	r.saw(message.KindFetch)
	require.EqualValues(t, 1, r.Core().Status().Stats.Drops[core.DropEarly])
}
