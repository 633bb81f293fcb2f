package httpgateway

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/watchsource"
	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
)

const (
	streamMedia = "text/event-stream"
	// heartbeat is the interval of the comments that keep proxies from closing an idle stream.
	heartbeat = 15 * time.Second
	// eventOverhead is about what a stream adds to each event.
	eventOverhead = 128
)

// streamParams are the parameters of a stream. All but the first two are added by libraries that replace EventSource.
var streamParams = []string{"after", "challenge", "lastEventId", "evs_last_event_id", "evs_buffer_size_limit", "evs_preamble"}

// stream writes server-sent events.
type stream struct {
	*exchange
	end context.CancelFunc
	mu  sync.Mutex // held during a write

	turns turns // shared by the streams of its source
}

func (x *exchange) events() *problem {
	ctx, cancel := context.WithCancel(x.r.Context())
	defer cancel()
	defer context.AfterFunc(x.g.running, cancel)()
	defer x.hold(0) // for the end of the response
	s := &stream{exchange: x, end: cancel}
	p := s.run(ctx)
	// An EventSource gives up at any status but 200. That is right for a lost cursor, and wrong for a passing outage.
	if p != nil && p.temporary() && acceptsStream(x.r) {
		s.report(p)
		return nil
	}
	return p
}

// acceptsStream reports whether a request names server-sent events among the types that it accepts. A wildcard does not
// count, because callers such as curl are better served by a status.
func acceptsStream(r *http.Request) bool {
	for item := range strings.SplitSeq(strings.Join(r.Header.Values("Accept"), ","), ",") {
		media, params, _ := mime.ParseMediaType(item)
		if media == streamMedia {
			weight, err := strconv.ParseFloat(params["q"], 64)
			return err != nil || weight > 0
		}
	}
	return false
}

// run sends events until ctx or the watch ends. It returns a problem only if it has sent nothing.
func (s *stream) run(ctx context.Context) *problem {
	if s.g.running.Err() != nil {
		return shuttingDown
	}
	if !s.g.streamShares.tryTake(s.caller) {
		return s.overShare("streams")
	}
	defer s.g.streamShares.release(s.caller, 1)
	if !s.g.streams.take(ctx, s) {
		return busy.with("%d streams are open; try again later", cap(s.g.streams.taken))
	}
	defer s.g.streams.release(s)
	s.release()
	if s.wantsProofs() {
		return s.runProved(ctx)
	}
	after, p := s.start(ctx)
	if p != nil {
		return p
	}
	s.announce(after)
	stop := s.beat(ctx)
	defer stop()
	for batch, err := range s.watch(ctx, after) {
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			s.report(explain(err))
		default:
			s.deliver(ctx, batch)
		}
	}
	return nil
}

// beat sends heartbeats. The returned function ends the stream, and waits for the last of them.
func (s *stream) beat(ctx context.Context) (stop func()) {
	var beating sync.WaitGroup
	beating.Go(func() {
		for adminserver.Pause(ctx, heartbeat) {
			s.send(func() { fmt.Fprint(s.w, ":\n") })
		}
	})
	return func() {
		s.end()
		beating.Wait()
	}
}

func (s *stream) watch(ctx context.Context, after client.Cursor) iter.Seq2[[]client.Event, error] {
	return s.g.cluster.WatchWithin(watchsource.With(ctx, s.source), after, max(s.g.cfg.Timeout, heartbeat))
}

// requested returns where the reader wants to begin. An EventSource keeps its first URL, so the header wins over the
// parameters, and those that a library adds win over after.
func (s *stream) requested() string {
	resumed := cmp.Or(s.r.Header.Get("Last-Event-ID"), s.params.Get("lastEventId"), s.params.Get("evs_last_event_id"))
	return cmp.Or(resumed, s.params.Get("after"), "0")
}

// announce sends the first id, so that a reader that reconnects before its first event misses none.
//
// Some implementations of EventSource keep an id only if it comes with data, and would repeat their request. If that
// could skip events, they get an event that onmessage does not see, and whose data field has no colon, so that readers of
// "data:" lines pass over it. Other readers may take any event for the application's. They are told apart by the headers
// that an EventSource sends.
func (s *stream) announce(after client.Cursor) {
	event := ""
	if ambiguous(s.requested()) && acceptsStream(s.r) && s.r.Header.Get("Cache-Control") != "" {
		event = "event: start\ndata\n"
	}
	s.send(func() { fmt.Fprintf(s.w, "id: %s\n%s\n", after, event) })
}

// ambiguous reports whether a start could skip other events later, as now does at any time, and a number after a restore.
func ambiguous(start string) bool {
	var c client.Cursor
	return start == "now" || c.UnmarshalText([]byte(start)) == nil && c.Cluster.IsZero() && c.Event > 0
}

// start returns the cursor after which the stream begins. It always names the cluster.
func (s *stream) start(ctx context.Context) (after client.Cursor, _ *problem) {
	ctx, cancel := context.WithTimeout(ctx, s.g.cfg.Timeout)
	defer cancel()
	var err error
	switch text := s.requested(); {
	case text == "now":
		after, err = s.g.cluster.LastEvent(ctx)
	case after.UnmarshalText([]byte(text)) == nil:
		after, err = s.g.cluster.ResolveCursor(ctx, after)
	default:
		return after, badRequest.with("%.100q is not a cursor; use the id of an event, its number, oldest or now", text)
	}
	if err != nil {
		return after, explain(err)
	}
	return after, nil
}

func (s *stream) deliver(ctx context.Context, batch []client.Event) {
	bytes := 0
	for _, e := range batch {
		bytes += eventOverhead + len(e.Data)
	}
	s.sendInTurn(ctx, bytes, func() {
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
	s.w.Header().Set("X-Accel-Buffering", "no")                 // for nginx
	s.w.Header().Set("Cache-Control", "no-store, no-transform") // a proxy that compresses also buffers
	_ = s.control.SetWriteDeadline(time.Now().Add(patience))
	write()
	if s.control.Flush() != nil {
		s.end()
	}
	s.suspendWrites()
}
