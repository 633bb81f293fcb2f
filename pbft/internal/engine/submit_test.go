package engine

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// gatedKey is a key in memory that counts its calls, and signs only once its gate is closed.
type gatedKey struct {
	crypto.Signer
	signing.InMemory

	calls atomic.Int64
	gate  chan struct{}
}

func (k *gatedKey) Sign(msg []byte) ([]byte, error) {
	k.calls.Add(1)
	<-k.gate
	return k.Signer.Sign(msg)
}

// crowd is an engine with more callers of Submit than slots.
type crowd struct {
	*quartet

	key     *gatedKey
	callers int
	errs    chan error
}

func newCrowd(t *testing.T) *crowd {
	c := &crowd{key: &gatedKey{gate: make(chan struct{})}, callers: runtime.GOMAXPROCS(0) + 10}
	c.quartet = newQuartet(t, func(cfg *Config) { c.key.Signer, cfg.Key = cfg.Key, c.key })
	c.errs = make(chan error, c.callers+1)
	for range c.callers {
		c.call(t.Context())
	}
	return c
}

func (c *crowd) call(ctx context.Context) {
	go func() {
		c.errs <- c.Submit(ctx, message.Request{Session: message.SessionID{Seq: 1}, Number: 1, Op: []byte("a")})
	}()
	synctest.Wait()
}

func TestSubmitLeavesAProcessorFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)

		begun := c.key.calls.Load()
		close(c.key.gate)

		require.EqualValues(t, max(1, runtime.GOMAXPROCS(0)-1), begun)
		for range c.callers {
			require.NoError(t, <-c.errs)
		}
		require.Len(t, c.delivered(), c.callers)
	})
}

func TestWaitForASlotEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		defer close(c.key.gate)
		ctx, cancel := context.WithCancel(t.Context())
		c.call(ctx)

		cancel()
		synctest.Wait()
		require.Len(t, c.errs, 1)
		require.ErrorIs(t, <-c.errs, context.Canceled)

		reason := errors.New("the disk is full")
		c.Stop(reason)
		synctest.Wait()
		require.Len(t, c.errs, c.callers-cap(c.submitting))
		require.ErrorIs(t, <-c.errs, reason)
	})
}

func TestWaitForTheInboxHoldsNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		for len(c.inbox) < inboxMax {
			c.wake()
		}

		close(c.key.gate)
		synctest.Wait()

		require.EqualValues(t, c.callers, c.key.calls.Load())
	})
}
