package local

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A session is used only once its opening is executed and the core knows that block.
func TestSessionWaitsForItsBlock(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		b.submit()
		opening := <-b.sent

		b.OnExecuted(1)
		b.OnReply(&opening, &message.Reply{Session: message.SessionID{Seq: 2}})
		synctest.Wait()
		require.Empty(t, b.sent)

		b.OnExecuted(2)
		require.EqualValues(t, 2, (<-b.sent).Session.Seq)
	})
}

// If the offer changes while a session is opened, another opening carries the new one (spec X10).
func TestChangedOfferIsSentAgain(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		b.submit()
		b.SetOffer(7)

		b.accept(1)

		next := <-b.sent
		require.Equal(t, message.RequestOpen, next.Type)
		require.EqualValues(t, 7, next.Awaited)
	})
}

// An opening that has got its outcome keeps it, even if sending it is reported to have failed afterwards.
func TestOpeningEndsOnce(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		b.cfg.Send = func(_ context.Context, q message.Request) error {
			b.OnReply(&q, &message.Reply{Code: message.ReplyBusy})
			return errors.New("late")
		}

		require.ErrorIs(t, <-b.submit(), ErrOverloaded)
	})
}

// Unless it is forced, Reopen replaces no session that has operations in flight, because they could expire.
func TestReopenSparesOperationsInFlight(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		b.submit()
		b.accept(1)
		operation := <-b.sent

		b.Reopen(false)
		synctest.Wait()
		require.Empty(t, b.sent)

		b.OnReply(&operation, new(message.Reply))
		b.Reopen(false)
		synctest.Wait()
		require.Len(t, b.sent, 1)
	})
}

// A second Reopen does not discard the session that the first has just opened.
func TestReopenIsNotRepeated(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		b.submit()
		b.accept(1)
		<-b.sent
		b.reopening = true // as until the goroutine of the first has woken

		b.Reopen(true)
		synctest.Wait()

		require.Empty(t, b.sent)
	})
}
