package client_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/transport"
)

// gated is an application whose Execute waits while the gate is closed.
type gated struct {
	counter

	open <-chan struct{}
}

func (a *gated) Execute(b *pbft.Block) [][]byte {
	<-a.open
	return a.counter.Execute(b)
}

// Goroutines that share a request and a context wait together. Canceling some of a request's operations releases
// exactly those, and the client goes on sending afterwards.
func TestCancelSomeOfARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open := make(chan struct{})
		_, cl := started(t, func() pbft.Application { return &gated{open: open} }, transport.Limits{})
		early, cancel := context.WithCancel(t.Context())
		var canceled, answered sync.WaitGroup
		for i := range 40 { // all share one request, because the session is not open yet
			ctx := within(t, time.Minute)
			if i/10%2 == 0 {
				canceled.Go(func() {
					_, err := cl.Do(early, nil)
					assert.ErrorIs(t, err, context.Canceled)
				})
			} else {
				answered.Go(func() {
					_, err := cl.Do(ctx, nil)
					assert.NoError(t, err)
				})
			}
			synctest.Wait()
		}
		cancel()
		canceled.Wait()
		close(open)
		answered.Wait()
		for range 3 {
			require.Zero(t, elapsed(func() {
				_, err := cl.Do(within(t, time.Minute), nil)
				require.NoError(t, err)
			}), "no timer is needed to send it")
		}
	})
}
