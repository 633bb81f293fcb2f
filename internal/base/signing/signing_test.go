package signing

import (
	"context"
	"crypto/rand"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
)

// However many callers flood a throttled lane, and however soon they give up, it uses half of the signer's time (spec
// D4).
func TestThrottledLane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		lane := NewThrottledLane(Func{Do: func([]byte) ([]byte, error) {
			calls.Add(1)
			time.Sleep(10 * time.Millisecond)
			return nil, nil
		}}, nil)
		flood, cancel := context.WithTimeout(t.Context(), 995*time.Millisecond)
		defer cancel()
		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() {
				for flood.Err() == nil {
					ctx, cancel := context.WithTimeout(flood, 3*time.Millisecond)
					_, _ = lane.Sign(ctx, nil)
					cancel()
				}
			})
		}
		callers.Wait()
		require.InDelta(t, 45, calls.Load(), 5)
	})
}

// Calls that hang are abandoned and bounded, and the lane works again once they return (spec D4).
func TestHungCallsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := make(chan struct{})
		lane := NewLane(Func{Do: func([]byte) ([]byte, error) { <-back; return nil, nil }}, nil, 1)
		for range callsMax {
			_, err := lane.Sign(t.Context(), nil)
			require.ErrorIs(t, err, ErrTimeout)
		}
		_, err := lane.Sign(t.Context(), nil)
		require.ErrorContains(t, err, "have not returned")
		close(back)
		synctest.Wait()
		_, err = lane.Sign(t.Context(), nil)
		require.NoError(t, err)
	})
}

func TestGoexitIsAFailure(t *testing.T) {
	_, err := NewLane(Func{Do: func([]byte) ([]byte, error) { runtime.Goexit(); return nil, nil }}, nil, 1).Sign(t.Context(), nil)
	require.ErrorIs(t, err, crypto.ErrSigner)
}

func TestLocal(t *testing.T) {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	require.True(t, Local(key))
	require.False(t, Local(struct{ *crypto.PrivateKey }{key}), "a wrapper may do anything in Sign")
}
