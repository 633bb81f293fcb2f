package main

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks/internal/wait"
	"github.com/twothirds-bft/twothirds/internal/lab/workload"
)

const (
	parties    = 8 // the keys or addresses of the correct callers
	retryPause = 100 * time.Millisecond
	shortPage  = `{"limit":10}`

	// The last bytes of loopback addresses. Each is one source to the gateway.
	ownHost, attackerHost, firstPartyHost = 1, 2, 3
)

// party is a correct client, or a correct user of the gateway.
type party struct {
	submit, ask route
	close       func()
}

// newParty returns a party that reaches the cluster in the same way as the attacker.
func (s *service) newParty(ctx context.Context, beside flood, number int) (party, error) {
	if beside.keys == 0 {
		w := newWeb(s.web.url, byte(firstPartyHost+number))
		return party{submit: w.post("/v1/operations"), ask: w.post("/v1/queries"), close: w.CloseIdleConnections}, nil
	}
	c, err := dial(ctx, s.cluster.Genesis())
	if err != nil {
		return party{}, err
	}
	return party{submit: withoutResult(c.Do), ask: withoutResult(c.Read), close: func() { _ = c.Close() }}, nil
}

func (w web) post(path string) route {
	return withoutResult(func(ctx context.Context, body []byte) ([]byte, error) {
		return w.call(ctx, http.MethodPost, path, body)
	})
}

func withoutResult(call func(context.Context, []byte) ([]byte, error)) route {
	return func(ctx context.Context, body []byte) error {
		_, err := call(ctx, body)
		return err
	}
}

// tally is what the correct callers have got in one phase.
type tally struct {
	answered uint64
	longest  time.Duration
}

// callers is the correct load. Each of its loops bids and reads in turn, so it stops if either kind of call does.
type callers struct {
	loops sync.WaitGroup

	mu    sync.Mutex
	phase tally
}

// loop begins no call once stop is closed. It gives up a call only when ctx ends.
func (c *callers) loop(ctx context.Context, p party, nextBid workload.Lines, stop <-chan struct{}) {
	for ctx.Err() == nil {
		select {
		case <-stop:
			return
		default:
		}
		if bid, err := nextBid(ctx); err == nil {
			c.call(ctx, p.submit, bid)
		}
		c.call(ctx, p.ask, []byte(shortPage))
	}
}

// call repeats a call until it is answered. Its wait counts from the first attempt, even if no attempt succeeds.
func (c *callers) call(ctx context.Context, by route, body []byte) {
	began := time.Now()
	err := by(ctx, body)
	for err != nil && wait.Sleep(ctx, retryPause) == nil {
		err = by(ctx, body)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.phase.longest = max(c.phase.longest, time.Since(began))
	if err == nil {
		c.phase.answered++
	}
}

// endPhase returns the tally of the calls that have ended since the last phase did.
func (c *callers) endPhase() tally {
	c.mu.Lock()
	defer c.mu.Unlock()
	ended := c.phase
	c.phase = tally{}
	return ended
}

// watch runs a phase.
func (c *callers) watch(ctx context.Context, length time.Duration) (tally, error) {
	err := wait.Sleep(ctx, length)
	return c.endPhase(), err
}
