package client_test

import (
	"bytes"
	"context"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// traced is an endpoint that counts the frames which are sent within a call of Do.
type traced struct {
	client.Endpoint
	inDo *atomic.Int64
}

func (e traced) Send(to transport.Peer, f transport.Frame) bool {
	if message.Kind(f.Data[0]) == message.KindRequests && bytes.Contains(debug.Stack(), []byte("(*Client).do(")) {
		e.inDo.Add(1)
	}
	return e.Endpoint.Send(to, f)
}

// Operations that follow one another are sent by their callers, and are still retransmitted. Concurrent operations are
// left to the client's goroutine, which bundles them.
func TestLoneOperationsAreSentByTheirCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := far(t, time.Millisecond, true)
		var inDo atomic.Int64
		cl := c.client(t, func(cfg *client.Config) {
			connect := cfg.Connect
			cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
				e, err := connect(h, up)
				return traced{e, &inDo}, err
			}
		})
		opened(t, c, cl)
		for range 3 {
			synctest.Wait()
			do(t, cl, "alone")
		}
		require.EqualValues(t, 3, inDo.Swap(0))

		var wg sync.WaitGroup
		for range 20 {
			synctest.Wait()
			wg.Go(func() { do(t, cl, "together") })
		}
		wg.Wait()
		synctest.Wait()
		do(t, cl, "it might begin another burst")
		require.EqualValues(t, 1, inDo.Swap(0), "only the first of the burst")

		time.Sleep(15 * time.Second) // no timer is left, and the session is not idle yet
		lost := false
		c.do(func() {
			c.nodes[0].deaf = func(*message.Request) bool {
				first := !lost
				lost = true
				return first
			}
		})
		do(t, cl, "lost once")
		require.EqualValues(t, 1, inDo.Load())
		c.do(func() { require.True(t, lost) })
	})
}

// slowSigner is a signer in another machine.
type slowSigner struct{ crypto.Signer }

func (s slowSigner) Sign(msg []byte) ([]byte, error) {
	time.Sleep(time.Second)
	return s.Signer.Sign(msg)
}

// A signer that waits does not keep Do beyond the end of its context.
func TestSlowSignerDoesNotHoldTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := four(t).client(t, func(cfg *client.Config) { cfg.Key = slowSigner{cfg.Key} })
		do(t, cl, "first")
		synctest.Wait()
		require.Equal(t, time.Millisecond, elapsed(func() {
			_, err := cl.Do(within(t, time.Millisecond), []byte("second"))
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}))
	})
}

// An operation fails while the signer fails, panics or hangs, and the next one succeeds (spec D4).
func TestSignerOutage(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{
		"fails":  func(context.Context) error { return context.Canceled },
		"panics": func(context.Context) error { panic("no device") },
		"hangs":  func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var down atomic.Bool
				cl := four(t).client(t, func(cfg *client.Config) {
					key := cfg.Key
					cfg.Key = signing.Func{Key: key.Public(), Do: func(msg []byte) ([]byte, error) {
						if down.Load() {
							return nil, fault(t.Context())
						}
						return key.Sign(msg)
					}}
				})
				for range 2 { // before and after the session is open
					down.Store(true)
					_, err := cl.Do(within(t, time.Minute), []byte("lost"))
					require.ErrorIs(t, err, crypto.ErrSigner)
					require.NotErrorAs(t, err, new(*client.UnknownOutcomeError))
					down.Store(false)
					do(t, cl, "back")
				}
				down.Store(true)
				_, _ = cl.Do(within(t, time.Millisecond), []byte("last"))
				require.NoError(t, cl.Close())
			})
		})
	}
}

// Operations and reads share one timer, and the timeouts of neither postpone those of the other.
func TestOperationsAndReadsKeepTheirTimeouts(t *testing.T) {
	const prompt = 4 * client.DefaultRetryMin
	lose := func(cl *probe, kinds ...message.Kind) {
		cl.dropping(func(m message.Message) bool { return slices.Contains(kinds, m.Kind()) })
		time.AfterFunc(time.Millisecond, func() { cl.dropping(nil) })
	}
	t.Run("a lost read among operations", func(t *testing.T) {
		withOracles(t, nil, func(t *testing.T, f *fleet) {
			cl := f.admin
			cl.works(t)
			lose(cl, message.KindRead)
			var wg sync.WaitGroup
			defer wg.Wait()
			wg.Go(func() {
				_, err := cl.ReadStale(within(t, prompt), nil, client.Stale{})
				assert.NoError(t, err)
			})
			for range 20 {
				time.Sleep(prompt / 20)
				cl.works(t)
			}
		})
	})
	t.Run("a lost operation during a long read", func(t *testing.T) {
		withOracles(t, func(_ *fleet, cfg *pbft.Config) { onRead(cfg, func() bool { return false }) }, func(t *testing.T, f *fleet) {
			cl := f.dialWith(func(cfg *client.Config) {
				cfg.Key = struct{ crypto.Signer }{cfg.Key} // so the client's goroutine sends
				cfg.RetryMax = time.Minute
			}, 0, 1, 2, 3)
			cl.works(t)
			go func() { _, _ = cl.ReadStale(t.Context(), nil, client.Stale{}) }()
			time.Sleep(10 * prompt)
			for sent := cl.count(message.KindRead); cl.count(message.KindRead) == sent; {
				time.Sleep(prompt) // until the read's next timeout is far away
			}
			lose(cl, message.KindRequests)
			require.Less(t, elapsed(func() { cl.works(t) }), prompt)
		})
	})
}
