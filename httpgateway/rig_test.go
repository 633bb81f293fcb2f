package httpgateway

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// fake is a cluster that echoes operations and queries.
type fake struct {
	ledger

	id                message.Digest
	submitted, pulled atomic.Int64
	failure           atomic.Pointer[error] // of every call
	decided           chan struct{}         // the operation "slow" waits until it is closed
	events            chan string           // closing it ends a watch with the failure
	cutOff            bool                  // a watch with a limit stalls
}

func (f *fake) Cluster() message.Digest { return f.id }

func (f *fake) fail(err error) { f.failure.Store(&err) }

func (f *fake) Read(_ context.Context, query []byte) ([]byte, error) { return query, *f.failure.Load() }

func (f *fake) Do(ctx context.Context, op []byte) ([]byte, error) {
	f.submitted.Add(1)
	if strings.HasPrefix(string(op), "slow") {
		return f.Resolve(ctx, nil)
	}
	if string(op) == "unsent" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return f.Read(ctx, op)
}

func (f *fake) DoCertified(ctx context.Context, op []byte) (*cert.Proof, error) {
	result, err := f.Do(ctx, op)
	return nil, cmp.Or[error](err, &client.UnprovenError{Result: result, Err: client.ErrUnanswered})
}

func (f *fake) Resolve(ctx context.Context, _ *client.UnknownOutcomeError) ([]byte, error) {
	select {
	case <-f.decided:
		return []byte("slow"), nil
	case <-ctx.Done():
		return nil, &client.UnknownOutcomeError{Err: ctx.Err()}
	}
}

func (f *fake) LastEvent(context.Context) (client.Cursor, error) { return cursor(99), nil }

func (f *fake) ResolveCursor(_ context.Context, c client.Cursor) (client.Cursor, error) {
	c.Cluster = cmp.Or(c.Cluster, f.id)
	return c, *f.failure.Load()
}

func (f *fake) WatchWithin(ctx context.Context, at client.Cursor, limit time.Duration) iter.Seq2[[]client.Event, error] {
	if f.last.Load() > 0 {
		return f.watch(ctx, at)
	}
	return func(yield func([]client.Event, error) bool) {
		if f.cutOff {
			if limit > 0 {
				yield(nil, client.ErrWatchStalled)
			}
			return
		}
		for {
			select {
			case data, ok := <-f.events:
				if !ok {
					yield(nil, *f.failure.Load())
					return
				}
				f.pulled.Add(1)
				at.Event++
				if !yield([]client.Event{{Cursor: at, Data: []byte(data)}}, nil) {
					return
				}
			case <-ctx.Done():
				yield(nil, ctx.Err())
				return
			}
		}
	}
}

func cursor(event uint64) client.Cursor { return client.Cursor{Cluster: [32]byte{1}, Event: event} }

// pipes is a listener in memory, so that the real server runs in virtual time.
type pipes struct {
	ip    net.IP
	conns chan net.Conn
	once  sync.Once
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: p.ip, Port: 1} }

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.conns) })
	return nil
}

func (p *pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.conns; ok {
		return pipeEnd{c, p.Addr()}, nil
	}
	return nil, net.ErrClosed
}

type pipeEnd struct {
	net.Conn
	remote net.Addr
}

func (c pipeEnd) RemoteAddr() net.Addr { return c.remote }

// rig is a gateway that serves a fake cluster.
type rig struct {
	*fake
	t        *testing.T
	g        *Gateway
	listener *pipes
	stop     func()
}

func simulate(t *testing.T, cfg Config, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) { test(t, start(t, cfg, nil)) })
}

func start(t *testing.T, cfg Config, secure *tls.Config) *rig {
	return startFor(t, message.Digest{1}, cfg, secure)
}

func startFor(t *testing.T, cluster message.Digest, cfg Config, secure *tls.Config) *rig {
	cfg.Dir = cmp.Or(cfg.Dir, t.TempDir())
	return startExactly(t, cluster, cfg, secure)
}

// startExactly adds no directory to the configuration.
func startExactly(t *testing.T, cluster message.Digest, cfg Config, secure *tls.Config) *rig {
	f := &fake{id: cluster, decided: make(chan struct{}), events: make(chan string, 100)}
	f.fail(nil)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	g, err := open(cfg, f)
	require.NoError(t, err)
	r := &rig{fake: f, t: t, g: g, listener: &pipes{ip: net.IPv6loopback, conns: make(chan net.Conn)}}
	ctx, cancel := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { _ = g.Serve(ctx, r.listener, secure) })
	r.stop = func() {
		cancel()
		serving.Wait()
	}
	t.Cleanup(func() {
		r.stop()
		synctest.Wait()
		require.Zero(t, g.waiting.used+g.buffered.used+g.displaced.used, "claims have leaked")
		if g.keys != nil {
			require.Empty(t, g.keys.reserved)
		}
		require.Zero(t, g.counts.calls.Load())
		require.Empty(t, g.streams.taken)
		require.Empty(t, g.scheduler.sources)
		require.Zero(t, g.scheduler.calls)
		require.Empty(t, g.callShares.byCaller)
		require.Empty(t, g.streamShares.byCaller)
	})
	return r
}

// caller is a connection on which a request has been sent.
type caller struct {
	net.Conn
	t     *testing.T
	route string
}

func (r *rig) dial() net.Conn {
	near, far := net.Pipe()
	r.listener.conns <- far
	r.t.Cleanup(func() { _ = near.Close() })
	return near
}

func (r *rig) sendOn(c net.Conn, text string) *caller {
	go func() { _, _ = io.WriteString(c, text) }()
	synctest.Wait()
	route, _, _ := strings.Cut(text, " HTTP/")
	return &caller{c, r.t, route}
}

func request(route, body string, headers ...string) string {
	headers = append(headers, fmt.Sprint("Content-Length: ", len(body)))
	if !strings.HasPrefix(headers[0], "Host:") {
		headers = append(headers, "Host: localhost")
	}
	return route + " HTTP/1.1\r\n" + strings.Join(headers, "\r\n") + "\r\n\r\n" + body
}

func (r *rig) send(route, body string, headers ...string) *caller {
	return r.sendOn(r.dial(), request(route, body, headers...))
}

const (
	operations = "POST /v1/operations"
	queries    = "POST /v1/queries"
	events     = "GET /v1/events"
)

func (r *rig) keyed(key, op string) *caller { return r.send(operations, op, "Idempotency-Key: "+key) }

func (c *caller) header() *http.Response {
	c.t.Helper()
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(c.t, err)
	return res
}

func (c *caller) reply() reply {
	c.t.Helper()
	defer c.Close()
	return conforming(c.t, c.route, c.header())
}

func (c *caller) gets(text string) reply {
	c.t.Helper()
	r := c.reply()
	require.Empty(c.t, r.Type, r.body)
	require.Equal(c.t, text, r.Text+string(r.Base64))
	return r
}

func (c *caller) fails(want problem) reply {
	c.t.Helper()
	r := c.reply()
	require.Equal(c.t, want.Type, r.Type, "%s: %s", c.route, r.body)
	return r
}
