package local

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// bench is a client whose replica is the test.
type bench struct {
	*Client

	sent chan message.Request
}

// run runs a test on a client whose bundles are so short that each operation fills a request.
func run(t *testing.T, window int, test func(t *testing.T, b bench)) {
	synctest.Test(t, func(t *testing.T) {
		b := bench{sent: make(chan message.Request, 2*inFlightMax)}
		cfg := Config{Window: window}
		cfg.Send = func(_ context.Context, q message.Request) error {
			b.sent <- q
			return nil
		}
		b.Client = New(life.New(clock.System(), slog.Default()), cfg)
		defer b.Stop(nil)
		test(t, b)
	})
}

// submit begins an operation and returns the channel for its error.
func (b bench) submit() <-chan error {
	end := make(chan error, 1)
	go func() {
		_, _, err := b.Submit(context.Background(), nil)
		end <- err
	}()
	synctest.Wait()
	return end
}

// accept executes the next request, an opening, in block seq.
func (b bench) accept(seq message.Seq) {
	b.OnReply(new(<-b.sent), &message.Reply{Session: message.SessionID{Seq: seq}})
	b.OnExecuted(seq)
	synctest.Wait()
}

// The expiry of an older session reaches the operations of that session, and leaves its successor open (spec X1).
func TestRepliesBelongToTheirSession(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		older := b.submit()
		b.accept(3)
		first := <-b.sent
		b.Reopen(true)
		b.accept(9)
		b.OnReply(&first, &message.Reply{Code: message.ReplyExpired})
		require.ErrorIs(t, <-older, ErrSessionExpired)

		b.submit()
		second := <-b.sent
		require.EqualValues(t, 9, second.Session.Seq)
		b.OnReply(&second, &message.Reply{Code: message.ReplyExpired})
		b.submit()
		require.Equal(t, message.RequestOpen, (<-b.sent).Type)
	})
}

// An opening that finds the pool full says so. Only one that is refused raises the next nonce by a step (spec X1).
func TestOpeningsThatFail(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		end := b.submit()
		busy := <-b.sent
		b.OnReply(&message.Request{Type: message.RequestOpen, Number: busy.Number - 1}, &message.Reply{Code: message.ReplyBusy})
		synctest.Wait()
		require.Empty(t, end, "that reply was to another opening")
		b.OnReply(&busy, &message.Reply{Code: message.ReplyBusy})
		require.ErrorIs(t, <-end, ErrOverloaded)

		b.submit()
		refused := <-b.sent
		require.Equal(t, busy.Number+1, refused.Number)
		b.OnReply(&refused, &message.Reply{Code: message.ReplyRefused})
		require.Greater(t, (<-b.sent).Number, refused.Number+uint64(time.Second))
	})
}

// Awaited names the oldest operation in flight, and no number is given out a window beyond it (spec X1).
func TestWindow(t *testing.T) {
	run(t, 2, func(t *testing.T, b bench) {
		b.submit()
		b.accept(1)
		b.submit()
		first, second := <-b.sent, <-b.sent
		require.EqualValues(t, 1, second.Awaited)
		b.OnReply(&second, new(message.Reply))
		require.Empty(t, b.submit(), "it waits for the oldest")
		require.Empty(t, b.sent)
		b.OnReply(&first, new(message.Reply))
		require.EqualValues(t, 3, (<-b.sent).Awaited)
	})
}

// A member that has not executed the block that adds it may find the session table full. Only a later block can change
// that, so it must not ask again at once (spec G12).
func TestFullTableIsAskedAgainAfterABlock(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		b.Reopen(true)
		b.OnReply(new(<-b.sent), &message.Reply{Code: message.ReplyFull})
		synctest.Wait()
		require.Empty(t, b.sent)
		b.OnExecuted(1)
		synctest.Wait()
		require.Len(t, b.sent, 1)
	})
}

// A replica also executes requests from before its restart. Their outcomes are ignored.
func TestOutcomesThatNobodyAwaits(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		b.OnReply(&message.Request{Type: message.RequestOpen, Number: 1}, &message.Reply{Session: message.SessionID{Seq: 1}})
		b.OnReply(&message.Request{Session: message.SessionID{Seq: 1}, Number: 1}, &message.Reply{Code: message.ReplyExpired})

		b.submit()

		require.Equal(t, message.RequestOpen, (<-b.sent).Type)
	})
}

// An operation that is canceled after it was sent has an unknown outcome, and never a result (spec X5).
func TestCanceledOperationIsUnknown(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			b.accept(3)
			cancel()
		}()

		_, unknown, err := b.Submit(ctx, nil)

		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, ID{Session: message.SessionID{Seq: 3}, Number: 1}, unknown)
	})
}
