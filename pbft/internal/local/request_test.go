package local

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// bundling runs a test on a client whose bundles have up to 1,000 bytes.
func bundling(t *testing.T, window int, test func(t *testing.T, b bench)) {
	run(t, window, func(t *testing.T, b bench) {
		b.SetBundleBytes(1000)
		test(t, b)
	})
}

// outcome is what Submit has returned.
type outcome struct {
	result  string
	unknown ID
	err     error
}

// call begins an operation, and returns the channel for its outcome.
func (b bench) call(ctx context.Context, op string) <-chan outcome {
	end := make(chan outcome, 1)
	go func() {
		result, unknown, err := b.Submit(ctx, []byte(op))
		end <- outcome{string(result), unknown, err}
	}()
	synctest.Wait()
	return end
}

// reply answers a request.
func (b bench) reply(q message.Request, code message.ReplyCode, result []byte) {
	b.OnReply(&q, &message.Reply{Code: code, Result: result})
	synctest.Wait()
}

// stall makes Send wait for an error from the channel, or for the end of its context.
func (b bench) stall() chan<- error {
	result := make(chan error)
	b.cfg.Send = func(ctx context.Context, q message.Request) error {
		b.sent <- q
		if q.Type == message.RequestOpen {
			return nil
		}
		select {
		case err := <-result:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-b.Done():
			return b.Err()
		}
	}
	return result
}

func opsOf(q message.Request) (ops []string) {
	for op := range q.Ops() {
		ops = append(ops, string(op))
	}
	return ops
}

func parts(results ...string) []byte {
	var list [][]byte
	for _, result := range results {
		list = append(list, []byte(result))
	}
	return message.AppendParts(nil, list)
}

func postponement(executed uint8) []byte { return message.Postponement{Executed: executed}.Append(nil) }

// firstRequest is the id of an operation in the first request of a session that block 1 has opened.
func firstRequest(index int) ID {
	return ID{Session: message.SessionID{Seq: 1}, Number: 1, Index: index}
}

// Each caller gets its own result, even if the results come in several parts.
func TestResultsOfABundle(t *testing.T) {
	bundling(t, 8, func(t *testing.T, b bench) {
		first, second := b.call(t.Context(), "a"), b.call(t.Context(), "b")
		b.accept(1)
		long := string(make([]byte, 100<<10))

		b.reply(<-b.sent, message.ReplyOK, parts(long, "B"))

		require.Equal(t, outcome{result: long}, <-first)
		require.Equal(t, outcome{result: "B"}, <-second)
		require.Empty(t, b.waiting)
		require.Zero(t, b.pendingBytes)
	})
}

// A result belongs to its caller, although the session table keeps the reply.
func TestResultIsACopy(t *testing.T) {
	bundling(t, 8, func(t *testing.T, b bench) {
		cached := []byte("result")
		go func() {
			b.accept(1)
			b.OnReply(new(<-b.sent), &message.Reply{Result: cached})
		}()

		result, _, err := b.Submit(t.Context(), nil)
		require.NoError(t, err)
		clear(result)

		require.Equal(t, "result", string(cached))
	})
}

// Only the operations that were postponed and still have a caller are sent again (spec X15).
func TestPartlyExecutedBundle(t *testing.T) {
	bundling(t, 8, func(t *testing.T, b bench) {
		ctx, cancel := context.WithCancel(t.Context())
		executed, left, postponed := b.call(t.Context(), "a"), b.call(ctx, "b"), b.call(t.Context(), "c")
		b.accept(1)
		bundle := <-b.sent
		cancel()
		require.Equal(t, outcome{unknown: firstRequest(1), err: context.Canceled}, <-left)

		b.reply(bundle, message.ReplyOK, parts("A"))
		b.reply(bundle, message.ReplyOK, parts("A"))
		b.reply(bundle, message.ReplyPostponed, postponement(1))

		require.Equal(t, outcome{result: "A"}, <-executed)
		again := <-b.sent
		require.Equal(t, []string{"c"}, opsOf(again))
		b.reply(again, message.ReplyOK, []byte("C"))
		require.Equal(t, outcome{result: "C"}, <-postponed)
		require.Zero(t, b.pending)
	})
}

// An executed operation whose result is lost has an unknown outcome, and is not sent again (spec X15).
func TestForgottenPartOfABundle(t *testing.T) {
	bundling(t, 8, func(t *testing.T, b bench) {
		executed := b.call(t.Context(), "a")
		b.call(t.Context(), "b")
		b.accept(1)

		b.reply(<-b.sent, message.ReplyPostponed, postponement(1))

		require.Equal(t, outcome{unknown: firstRequest(0), err: errForgotten}, <-executed)
		require.Equal(t, []string{"b"}, opsOf(<-b.sent))
	})
}

// A refusal reaches all callers of a bundle, and says that nothing was executed.
func TestRefusedBundle(t *testing.T) {
	for code, want := range map[message.ReplyCode]error{message.ReplyBusy: ErrOverloaded, message.ReplyExpired: ErrSessionExpired} {
		bundling(t, 8, func(t *testing.T, b bench) {
			first, second := b.call(t.Context(), "a"), b.call(t.Context(), "b")
			b.accept(1)

			b.reply(<-b.sent, code, nil)

			require.Equal(t, outcome{err: want}, <-first)
			require.Equal(t, outcome{err: want}, <-second)
		})
	}
}

// A bundle is sent as long as it has a caller. The last caller that leaves withdraws it, and learns that (spec X5).
func TestCallersLeaveAnUnsentBundle(t *testing.T) {
	bundling(t, 8, func(t *testing.T, b bench) {
		b.stall()
		canceled, cancel := context.WithCancel(t.Context())
		expiring, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		first, last := b.call(canceled, "a"), b.call(expiring, "b")
		b.accept(1)

		cancel()
		require.Equal(t, outcome{unknown: firstRequest(0), err: context.Canceled}, <-first)
		synctest.Wait()
		require.Empty(t, last)

		require.Equal(t, outcome{err: context.DeadlineExceeded}, <-last)
		require.Empty(t, b.waiting)
		require.Zero(t, b.pending)
	})
}

// The signer sees the latest deadline of a bundle's callers, or none if one of them has none (spec D4).
func TestDeadlineOfABundle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ops []*operation
		for _, patience := range []time.Duration{time.Second, time.Hour, time.Minute} {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			t.Cleanup(cancel)
			ops = append(ops, &operation{ctx: ctx})
		}

		deadline, ok := bundleContext{ops: ops}.Deadline()
		require.True(t, ok)
		require.Equal(t, time.Hour, time.Until(deadline))

		_, ok = bundleContext{ops: append(ops, &operation{ctx: t.Context()})}.Deadline()
		require.False(t, ok)
	})
}

// A panic while a bundle is sent stops the replica, and no caller gets a result.
func TestPanicWhileSending(t *testing.T) {
	bundling(t, 8, func(t *testing.T, b bench) {
		first, second := b.call(t.Context(), "a"), b.call(t.Context(), "b")
		b.cfg.Send = func(context.Context, message.Request) error { panic("broken") }

		b.accept(1)

		require.ErrorContains(t, b.Err(), "broken")
		require.Equal(t, outcome{unknown: firstRequest(0), err: b.Err()}, <-first)
		require.Equal(t, outcome{unknown: firstRequest(1), err: b.Err()}, <-second)
	})
}

// While the signer is busy, operations share a request. One whose caller leaves meanwhile is withdrawn.
func TestOperationsGatherBehindTheSigner(t *testing.T) {
	bundling(t, 64, func(t *testing.T, b bench) {
		signed := b.stall()
		b.Reopen(true)
		b.accept(1)
		for range SignerCalls {
			b.call(t.Context(), "alone")
			require.Equal(t, []string{"alone"}, opsOf(<-b.sent))
		}
		ctx, cancel := context.WithCancel(t.Context())
		b.call(t.Context(), "a")
		withdrawn := b.call(ctx, "b")
		b.call(t.Context(), "c")
		time.Sleep(time.Second)
		require.Empty(t, b.sent)

		cancel()
		require.Equal(t, outcome{err: context.Canceled}, <-withdrawn)
		signed <- errors.New("not sent")

		require.Equal(t, []string{"a", "c"}, opsOf(<-b.sent))
	})
}

// The first requests go at once. Then operations gather, unless they fill a request.
func TestOperationsGatherWhileRequestsAreInFlight(t *testing.T) {
	bundling(t, 64, func(t *testing.T, b bench) {
		b.Reopen(true)
		b.accept(1)
		for range promptMax + 3 {
			b.call(t.Context(), "x")
		}
		require.Len(t, b.sent, promptMax)

		synctest.Sleep(gatherTime)
		require.Len(t, b.sent, promptMax+1)

		b.call(t.Context(), string(make([]byte, 500)))
		require.Len(t, b.sent, promptMax+2, "two such operations would not fit")
	})
}

// A bundle has as many operations as its limits allow.
func TestSizeOfBundles(t *testing.T) {
	for _, x := range []struct{ ops, bytes, limit, want int }{
		{3, 10, 4 + 3*14, 3},
		{3, 10, 4 + 3*14 - 1, 2},
		{2, 10, 0, 1},
		{300, 0, 1 << 20, message.BundleMax},
	} {
		var q queue
		for age := range x.ops {
			q.insert(&operation{age: uint64(age), data: make([]byte, x.bytes)})
		}

		require.Len(t, q.take(x.limit), x.want)
		require.Equal(t, (x.ops-x.want)*(4+x.bytes), q.bytes)
	}
}

// A clock reading goes alone, and ahead of operations that are queued or postponed (spec X16).
func TestReadingOvertakesBundles(t *testing.T) {
	bundling(t, 64, func(t *testing.T, b bench) {
		b.call(t.Context(), "a")
		b.call(t.Context(), "b")
		b.accept(1)
		bundle := <-b.sent
		b.call(t.Context(), "c")
		single := <-b.sent
		b.reply(bundle, message.ReplyPostponed, postponement(0))
		b.call(t.Context(), "d")
		require.Empty(t, b.sent)

		go b.SubmitReading(t.Context(), []byte("reading")) //nolint:errcheck // it is never answered
		require.Equal(t, []string{"reading"}, opsOf(<-b.sent))

		b.reply(single, message.ReplyOK, nil)
		require.Equal(t, []string{"a", "b", "d"}, opsOf(<-b.sent))
	})
}

// No request is begun while a postponed operation is being signed, because it could overtake that (spec X15).
func TestNothingOvertakesAPostponedOperation(t *testing.T) {
	bundling(t, 64, func(t *testing.T, b bench) {
		signed := b.stall()
		b.call(t.Context(), "postponed")
		b.accept(1)
		signed <- nil
		b.reply(<-b.sent, message.ReplyPostponed, postponement(0))
		<-b.sent

		b.call(t.Context(), "new")
		require.Empty(t, b.sent)

		signed <- nil
		require.Equal(t, []string{"new"}, opsOf(<-b.sent))
	})
}

// The requests in flight stay below the pool's limit for one client, however wide the window is.
func TestRequestsInFlightAreLimited(t *testing.T) {
	bundling(t, 2*inFlightMax, func(t *testing.T, b bench) {
		for range inFlightMax + 1 {
			b.call(t.Context(), string(make([]byte, 600)))
		}
		b.accept(1)
		require.Len(t, b.sent, inFlightMax)

		b.reply(<-b.sent, message.ReplyOK, nil)
		require.Len(t, b.sent, inFlightMax)
	})
}

// The pending operations are limited in number and in bytes, but a single one may have any size.
func TestPendingOperationsAreLimited(t *testing.T) {
	for _, sizes := range [][]int{make([]int, pendingMax), slices.Repeat([]int{pendingBytesMax / 4}, 4), {pendingBytesMax + 1}} {
		bundling(t, 64, func(t *testing.T, b bench) {
			data := make([]byte, sizes[0])
			for range sizes {
				_, err := b.admit(&operation{data: data})
				require.NoError(t, err)
			}

			require.Equal(t, outcome{err: ErrOverloaded}, <-b.call(t.Context(), "x"))

			b.Stop(nil)
			require.Equal(t, outcome{err: life.ErrClosed}, <-b.call(t.Context(), "x"))
		})
	}
}

// A request is released once, even if it gets a reply and then Send fails.
func TestReplyBeforeSendFails(t *testing.T) {
	bundling(t, 8, func(t *testing.T, b bench) {
		signed := b.stall()
		end := b.call(t.Context(), "a")
		b.accept(1)
		b.reply(<-b.sent, message.ReplyBusy, nil)

		signed <- errors.New("not sent")
		synctest.Wait()

		require.Equal(t, outcome{err: ErrOverloaded}, <-end)
		require.Zero(t, b.inFlight)
	})
}
