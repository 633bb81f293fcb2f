package rpc

import (
	"context"
	"errors"
	"sync"
	"time"

	rpctypes "github.com/cometbft/cometbft/rpc/jsonrpc/types"
)

// A subscriber that is further behind than this when a new height arrives is disconnected. Subscribers share the
// heights, so these are also the limits of all of them together.
const (
	backlogHeightsMax = 1024
	backlogBytesMax   = 192 << 20
)

// feedRetry is the pause before the feed asks a backend again that is unavailable.
const feedRetry = 100 * time.Millisecond

// feedPatience is how long a backend may be unavailable before the subscribers get an error.
const feedPatience = 30 * time.Second

var errSlow = errors.New("slow client")

// feed reads each new height once and queues it for all sockets that have subscriptions. It runs only while there are
// any. Nothing waits for it, and it waits for no socket. It never skips a height, but ends the sockets instead.
type feed struct {
	backend Backend
	workers sync.WaitGroup

	mu      sync.Mutex
	sockets map[*socket]bool
	stop    context.CancelFunc // ends the current run
}

// join adds a socket. If it is the first, the feed begins after the given height.
func (f *feed) join(s *socket, after int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.sockets) == 0 {
		ctx, stop := context.WithCancel(context.Background())
		f.sockets, f.stop = make(map[*socket]bool), stop
		f.workers.Go(func() { f.run(ctx, after) })
	}
	f.sockets[s] = true
}

func (f *feed) leave(s *socket) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.remove(s)
}

func (f *feed) remove(s *socket) {
	delete(f.sockets, s)
	if len(f.sockets) == 0 && f.stop != nil {
		f.stop()
	}
}

func (f *feed) run(ctx context.Context, last int64) {
	for ctx.Err() == nil {
		p, err := f.await(ctx, last)
		f.publish(ctx, p, err)
		if err == nil {
			last = p.height
		}
	}
}

// await is like next, but tries again while the backend is unavailable, for up to feedPatience.
func (f *feed) await(ctx context.Context, last int64) (*publication, error) {
	var outage time.Time // when it began
	for {
		asked := time.Now()
		p, err := f.next(ctx, last)
		if e, ok := errors.AsType[*rpctypes.RPCError](err); !ok || e.Code != CodeUnavailable {
			return p, err
		}
		if outage.IsZero() || time.Since(asked) > 2*Timeout { // only a healthy backend waits that long for a height
			outage = time.Now()
		}
		if time.Since(outage) >= feedPatience {
			return nil, err
		}
		select {
		case <-time.After(feedRetry):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// next waits for the height after last.
func (f *feed) next(ctx context.Context, last int64) (*publication, error) {
	height := last + 1
	if err := f.backend.AwaitHeight(ctx, height); err != nil {
		return nil, err
	}
	if last == 0 { // a chain may begin at any height
		status, err := f.backend.Status(ctx)
		if err != nil {
			return nil, err
		}
		height = max(height, status.SyncInfo.EarliestBlockHeight)
	}
	return readEvents(ctx, f.backend, height)
}

// publish gives all sockets a height, or ends them with the error that took its place.
func (f *feed) publish(ctx context.Context, p *publication, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() != nil { // the sockets are those of a later run
		return
	}
	for s := range f.sockets {
		switch {
		case err != nil:
			s.end(err)
		case len(s.queue) == cap(s.queue) || s.backlog.Load() > backlogBytesMax:
			s.end(errSlow)
		default:
			s.backlog.Add(p.bytes)
			s.queue <- p
			continue
		}
		f.remove(s)
	}
}
