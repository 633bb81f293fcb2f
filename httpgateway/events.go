package httpgateway

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/adminserver"
)

const (
	streamMedia = "text/event-stream"
	// heartbeat is the interval of the comments that keep proxies from closing an idle stream.
	heartbeat = 15 * time.Second
)

// stream writes server-sent events.
type stream struct {
	*exchange
	end context.CancelFunc
	mu  sync.Mutex // held during a write
}

func (x *exchange) events() *problem {
	ctx, cancel := context.WithCancel(x.r.Context())
	defer cancel()
	defer context.AfterFunc(x.g.running, cancel)()
	defer x.hold(0) // for the end of the response
	s := &stream{exchange: x, end: cancel}
	p := s.run(ctx)
	// An EventSource gives up at any status but 200. That is right for a lost cursor, and wrong for a passing outage.
	if p != nil && p.temporary() && x.r.Header.Get("Accept") == streamMedia {
		s.report(p)
		return nil
	}
	return p
}

// run sends events until ctx or the watch ends. It returns a problem only if it has sent nothing.
func (s *stream) run(ctx context.Context) *problem {
	if s.g.running.Err() != nil {
		return shuttingDown
	}
	if !s.g.streamShares.take(s.caller, nil) {
		return s.overShare("streams")
	}
	defer s.g.streamShares.release(s.caller)
	select {
	case s.g.streams <- struct{}{}:
		defer func() { <-s.g.streams }()
	default:
		return busy.with("%d streams are open; try again later", cap(s.g.streams))
	}
	s.release()
	after, p := s.start(ctx)
	if p != nil {
		return p
	}
	// With this id, a reader that reconnects before its first event misses none.
	s.send(func() { fmt.Fprintf(s.w, "id: %s\n\n", after) })
	var beating sync.WaitGroup
	defer beating.Wait()
	defer s.end()
	beating.Go(func() {
		for adminserver.Pause(ctx, heartbeat) {
			s.send(func() { fmt.Fprint(s.w, ":\n") })
		}
	})
	for batch, err := range s.g.cluster.Watch(ctx, after) {
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			s.report(explain(err))
		default:
			s.deliver(batch)
		}
	}
	return nil
}

// start returns the cursor after which the stream begins. The header wins, because an EventSource keeps its first URL.
func (s *stream) start(ctx context.Context) (after client.Cursor, _ *problem) {
	ctx, cancel := context.WithTimeout(ctx, s.g.cfg.Timeout)
	defer cancel()
	var err error
	switch text := cmp.Or(s.r.Header.Get("Last-Event-ID"), s.params.Get("after"), "0"); {
	case text == "now":
		after, err = s.g.cluster.LastEvent(ctx)
	case after.UnmarshalText([]byte(text)) == nil:
		err = s.g.cluster.CheckCursor(ctx, after)
	default:
		return after, badRequest.with("%.100q is not a cursor; use the id of an event, its number, or now", text)
	}
	if err != nil {
		return after, explain(err)
	}
	return after, nil
}

func (s *stream) deliver(batch []client.Event) {
	s.send(func() {
		for _, e := range batch {
			fmt.Fprintf(s.w, "id: %s\ndata: ", e.Cursor)
			response{Data: e.Data}.encode(s.w)
			fmt.Fprint(s.w, "\n")
		}
	})
}

// report sends the problem that ends the stream.
func (s *stream) report(p *problem) {
	s.g.counts.problem(p)
	s.send(func() { fmt.Fprintf(s.w, "event: problem\ndata: %s\n", p.line()) })
}

// send calls write, and ends the stream if the reader is too slow.
func (s *stream) send(write func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.w.Header().Set("Content-Type", streamMedia)
	_ = s.control.SetWriteDeadline(time.Now().Add(patience))
	write()
	if s.control.Flush() != nil {
		s.end()
	}
	s.suspendWrites()
}
