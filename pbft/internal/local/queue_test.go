package local

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Postponed operations wait for those in flight, and then go before new ones. One that is canceled meanwhile is known
// not to be executed (spec X5, X15).
func TestPostponedOperationsGoFirst(t *testing.T) {
	run(t, 8, func(t *testing.T, b bench) {
		submit := func(ctx context.Context, op string) {
			go func() {
				_, unknown, err := b.Submit(ctx, []byte(op))
				assert.Zero(t, unknown)
				assert.Equal(t, ctx.Err(), err)
			}()
			synctest.Wait()
		}
		reply := func(q message.Request, code message.ReplyCode) {
			b.OnReply(&q, &message.Reply{Code: code})
			synctest.Wait()
		}
		canceled, cancel := context.WithCancel(t.Context())
		submit(canceled, "canceled")
		b.accept(1)
		for _, op := range []string{"first", "second", "executed"} {
			submit(t.Context(), op)
		}
		sent := []message.Request{<-b.sent, <-b.sent, <-b.sent, <-b.sent}

		for _, i := range []int{2, 0, 1} {
			reply(sent[i], message.ReplyPostponed)
		}
		cancel()
		submit(t.Context(), "new")
		require.Empty(t, b.sent)

		reply(sent[3], message.ReplyOK)
		for _, op := range []string{"first", "second", "new"} {
			q := <-b.sent
			require.Equal(t, op, string(q.Op))
			reply(q, message.ReplyOK)
		}
		require.Empty(t, b.queue.ops)
	})
}

// A clock reading gets a number however many operations are in flight, and takes the place of none (spec X16).
func TestReadingIsNotCrowdedOut(t *testing.T) {
	for _, window := range []int{4, 2 * inFlightMax} {
		run(t, window, func(t *testing.T, b bench) {
			b.submit()
			b.accept(3)
			sent := []message.Request{<-b.sent}
			for len(sent) < min(window, inFlightMax) {
				go b.Submit(t.Context(), nil) //nolint:errcheck // it only takes a place
				sent = append(sent, <-b.sent)
			}
			b.submit()
			require.Empty(t, b.sent, "there is room for another operation")

			go b.SubmitReading(t.Context(), []byte("reading")) //nolint:errcheck // it is never answered
			synctest.Wait()
			b.reply(sent[0], message.ReplyOK, nil)
			require.Equal(t, "reading", string((<-b.sent).Op))

			if window > inFlightMax {
				require.Len(t, b.sent, 1, "the reading has taken the place of an operation")
			}
		})
	}
}

// Operations in flight take no room in the window of the next session.
func TestEachSessionHasItsOwnWindow(t *testing.T) {
	run(t, 1, func(t *testing.T, b bench) {
		b.submit()
		b.accept(1)
		<-b.sent
		b.Reopen(true)

		b.submit()
		b.accept(2)

		require.EqualValues(t, 2, (<-b.sent).Session.Seq)
		b.submit()
		require.Empty(t, b.sent, "the new session's window is full")
	})
}

// A block may postpone nearly all that it has. If every operation were sent again for each block, the cluster would order
// the square of their number (spec X15).
func TestPostponedOperationsInFlightAreLimited(t *testing.T) {
	bundling(t, 64, func(t *testing.T, b bench) {
		const perBundle = 100
		b.SetBundleBytes(lengthBytes + perBundle*lengthBytes)
		for range 3 * inFlightMax {
			go b.Submit(t.Context(), nil) //nolint:errcheck // it only takes a place
		}
		synctest.Wait()
		b.accept(1)
		require.Len(t, b.sent, 3*inFlightMax/perBundle, "new operations go at once")

		for range len(b.sent) {
			b.reply(<-b.sent, message.ReplyPostponed, postponement(0))
		}
		require.Len(t, b.sent, inFlightMax/perBundle)

		b.reply(<-b.sent, message.ReplyOK, parts(make([]string, perBundle)...))
		require.Len(t, b.sent, inFlightMax/perBundle, "another bundle takes its place")
	})
}

// A postponed clock reading waits for no operation, and never counts as one (spec X16).
func TestPostponedReadingIsSentAtOnce(t *testing.T) {
	bundling(t, 64, func(t *testing.T, b bench) {
		for range 2 * inFlightMax {
			go b.Submit(t.Context(), nil) //nolint:errcheck // it only takes a place
		}
		synctest.Wait()
		b.accept(1)
		synctest.Sleep(gatherTime)
		bundles := len(b.sent)
		for range bundles {
			<-b.sent
		}
		go b.SubmitReading(t.Context(), []byte("reading")) //nolint:errcheck // it is never answered

		b.reply(<-b.sent, message.ReplyPostponed, postponement(0))

		require.Len(t, b.sent, 1)
		require.Equal(t, bundles, b.inFlight)
	})
}

// A period of gathering begins with the request that makes promptMax, and delays nothing while fewer are in flight.
func TestPeriodsOfGathering(t *testing.T) {
	bundling(t, 64, func(t *testing.T, b bench) {
		pass := func(quarters int) {
			synctest.Sleep(time.Duration(quarters) * gatherTime / 4)
		}
		b.submit()
		b.accept(1)
		first := <-b.sent
		pass(1)
		for range promptMax - 1 {
			b.submit()
			<-b.sent
		}

		pass(1)
		b.reply(first, message.ReplyOK, nil)
		b.submit()
		require.Len(t, b.sent, 1, "there was room in flight")

		b.submit()
		pass(2)
		require.Len(t, b.sent, 1, "the first request began no period")
		pass(1)
		require.Len(t, b.sent, 2)

		b.submit()
		pass(3)
		require.Len(t, b.sent, 2, "a request within a period begins no other")
	})
}
