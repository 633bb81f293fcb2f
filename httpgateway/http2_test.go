package httpgateway

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func simulateTLS(t *testing.T, cfg Config, test func(*testing.T, *rig)) {
	source := httptest.NewTLSServer(nil) // of a certificate
	source.Close()
	synctest.Test(t, func(t *testing.T) {
		test(t, start(t, cfg, &tls.Config{Certificates: source.TLS.Certificates, SessionTicketsDisabled: true}))
	})
}

func (r *rig) multiplexingTransport() *http.Transport {
	return &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(context.Context, string, string) (net.Conn, error) { return r.dial(), nil },
		HTTP2:       &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
	}
}

// multiplex returns a function that sends requests over one HTTP/2 connection.
func (r *rig) multiplex() func(route string, body io.Reader) *http.Response {
	transport := r.multiplexingTransport()
	return func(route string, body io.Reader) *http.Response {
		method, path, _ := strings.Cut(route, " ")
		req, err := http.NewRequestWithContext(r.t.Context(), method, "https://localhost"+path, body)
		require.NoError(r.t, err)
		res, err := transport.RoundTrip(req)
		require.NoError(r.t, err)
		require.Equal(r.t, 2, res.ProtoMajor)
		return res
	}
}

func frame(kind, flags byte, stream int, payload string) string {
	return string(binary.BigEndian.AppendUint32([]byte{0, 0, byte(len(payload)), kind, flags}, uint32(stream))) + payload
}

// sendFrames opens a connection whose window lets no response body pass, and which answers no ping. It reads until
// stopReading is called.
func (r *rig) sendFrames(frames string) (stopReading func()) {
	c := tls.Client(r.dial(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	require.NoError(r.t, c.Handshake())
	go func() { _, _ = io.Copy(io.Discard, c) }()
	r.sendOn(c, preface+frame(4, 0, 0, "\x00\x04\x00\x00\x00\x00")+frames)
	return func() {
		require.NoError(r.t, c.SetReadDeadline(time.Now()))
		synctest.Wait()
	}
}

// These are compressed headers for https://localhost.
const (
	getRoot   = "\x82\x87\x84\x01\x09localhost"
	postQuery = "\x83\x87\x04\x0b/v1/queries\x01\x09localhost"
)

// These are the type of a frame, and flags.
const dataFrame, endStream, endHeaders = 0, 1, 4

// displaceAll evicts all that wait.
func (r *rig) displaceAll() {
	var all claim
	r.g.waiting.charge(&all, r.g.waiting.limit)
	r.g.waiting.charge(&all, 0)
	synctest.Wait()
}

// inBackground sends a request, and returns once it waits.
func inBackground(send func(string, io.Reader) *http.Response, route string, body io.Reader) <-chan *http.Response {
	res := make(chan *http.Response, 1)
	go func() {
		defer close(res)
		res <- send(route, body)
	}()
	synctest.Wait()
	return res
}

// outcome waits for the response to an operation that inBackground has sent.
func outcome(t *testing.T, pending <-chan *http.Response) reply {
	t.Helper()
	res := <-pending
	require.NotNil(t, res, "the request got no response")
	return conforming(t, operations, res)
}

func TestHTTP2SharesAConnection(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		send, long := r.multiplex(), strings.Repeat("\n", 60_000)
		for range 20 {
			follow(t, send(events, nil)).begins(cursor(0))
		}
		time.Sleep(3 * time.Minute)
		require.Equal(t, long, conforming(t, operations, send(operations, strings.NewReader(long))).Text)
		synctest.Wait()
		require.Equal(t, 1, r.g.stats().Connections)
		require.Len(t, r.g.streams.taken, 20)
		require.Zero(t, r.g.waiting.used)

		// A reader that stops loses only its own stream.
		r.events <- long
		time.Sleep(patience + time.Second)
		require.Len(t, r.g.streams.taken, 19)

		unfinished, _ := io.Pipe()
		require.Equal(t, tooSlow.Type, conforming(t, operations, send(operations, unfinished)).Type)
		require.Len(t, r.g.streams.taken, 19)
	})
}

func TestHTTP2RequestsAreEvicted(t *testing.T) {
	longtest.Slow(t)
	for name, header := range map[string]string{"refused by the gateway": getRoot, "refused by net/http": getRoot + "\x00\x02te\x01x"} {
		simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
			stream := follow(t, r.multiplex()(events, nil)).begins(cursor(0))
			var frames strings.Builder
			for i := range 100 {
				frames.WriteString(frame(headersFrame, endHeaders|endStream, 2*i+1, header))
			}
			for range 15 {
				r.sendFrames(frames.String())
			}
			synctest.Sleep(3 * grace)
			require.LessOrEqual(t, r.g.waiting.used, waitingMax, name)
			require.Zero(t, r.g.displaced.used, name)
			require.Equal(t, "a", conforming(t, queries, r.multiplex()(queries, strings.NewReader("a"))).Text)
			r.events <- "a"
			stream.event("a")
		})
	}
}

func TestHTTP2RequestIsDisplacedAlone(t *testing.T) {
	simulateTLS(t, Config{CallsMax: 1}, func(t *testing.T, r *rig) {
		send := r.multiplex()
		stream := follow(t, send(events, nil)).begins(cursor(0))
		unread := send(queries, strings.NewReader(strings.Repeat("\x00", 60_000)))
		inFlight := inBackground(send, operations, strings.NewReader("slow"))
		queued := inBackground(send, operations, strings.NewReader("a"))
		unfinished, _ := io.Pipe()
		uploading := inBackground(send, operations, unfinished)

		r.displaceAll()
		require.Equal(t, busy.Type, outcome(t, queued).Type)
		require.Equal(t, tooSlow.Type, outcome(t, uploading).Type)
		_, err := io.Copy(io.Discard, unread.Body)
		require.Error(t, err)

		time.Sleep(3 * grace)
		close(r.decided)
		require.Equal(t, "slow", outcome(t, inFlight).Text)
		r.events <- "a"
		stream.event("a")
		require.Equal(t, "b", conforming(t, queries, send(queries, strings.NewReader("b"))).Text)
		require.Equal(t, 1, r.g.stats().Connections, "a refusal must not make the caller open another connection")
		require.EqualValues(t, 1, r.submitted.Load())
	})
}

func TestHTTP2ConnectionThatKeepsADisplacedRequestIsClosed(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		stopReading := r.sendFrames(frame(headersFrame, endHeaders, 1, postQuery))
		stopReading()
		r.displaceAll()
		require.Equal(t, 1, r.g.stats().Connections)
		synctest.Sleep(3 * grace)
		require.Zero(t, r.g.stats().Connections)
	})
}

func TestHTTP2NewcomerDisplacesOneCaller(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		r.g.waiting.limit = 5
		for range 6 {
			r.sendFrames(frame(headersFrame, endHeaders, 1, postQuery))
		}
		synctest.Sleep(patience / 2)
		require.Equal(t, 5, r.g.stats().Connections)
		require.EqualValues(t, 1, r.g.stats().Problems["too-slow"])
	})
}

func TestHTTP2CallerLearnsThatItsConnectionEnds(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		send := r.multiplex()
		unfinished, _ := io.Pipe()
		uploading := inBackground(send, operations, unfinished)
		r.displaceAll()
		require.Equal(t, tooSlow.Type, outcome(t, uploading).Type)
		synctest.Wait()
		require.Zero(t, r.g.stats().Connections, "the caller closes it after a GOAWAY")
	})
}

func TestHTTP2DisplacedRequestsAreBounded(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		r.g.displaced.limit = 3 * displacedBytes
		for range 10 {
			r.sendFrames(frame(headersFrame, endHeaders|endStream, 1, getRoot))
			r.displaceAll()
		}
		require.Equal(t, 3, r.g.stats().Connections)
	})
}

// Bodies that the gateway does not read yet must leave enough of the connection's window for other requests.
func TestHTTP2UploadsDoNotShareAWindow(t *testing.T) {
	const held = 20
	var proceed chan struct{}
	authorize := func(req *http.Request) bool {
		if req.URL.Path == "/v1/operations" {
			<-proceed
		}
		return true
	}
	simulateTLS(t, Config{Authorize: authorize}, func(t *testing.T, r *rig) {
		proceed = make(chan struct{})
		send, long := r.multiplex(), strings.Repeat("a", 60_000)
		var uploads []<-chan *http.Response
		for range held {
			uploads = append(uploads, inBackground(send, operations, strings.NewReader(long)))
		}
		query := inBackground(send, queries, strings.NewReader(long))
		answered := len(query)
		close(proceed)
		for _, upload := range append(uploads, query) {
			require.NoError(t, (<-upload).Body.Close())
		}
		require.Equal(t, 1, answered)
	})
}

func TestHTTP2StreamsLeaveRoomForCalls(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		send := r.multiplex()
		for range cap(r.g.streams.taken) {
			follow(t, send(events, nil))
		}
		require.Equal(t, "a", conforming(t, queries, send(queries, strings.NewReader("a"))).Text)
		require.Equal(t, 1, r.g.stats().Connections)
	})
}

// An operation outlasts its caller's cancellation, so a full connection has more handlers than requests.
func TestHTTP2CanceledRequestsLeaveNoClaim(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		transport := r.multiplexingTransport()
		submit := func() context.CancelFunc {
			ctx, cancel := context.WithCancel(t.Context())
			req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://localhost/v1/operations", strings.NewReader("slow"))
			require.NoError(t, err)
			go func() {
				if res, err := transport.RoundTrip(req); err == nil {
					_ = res.Body.Close()
				}
			}()
			synctest.Wait()
			return func() {
				cancel()
				synctest.Wait()
			}
		}
		for range defaultCallsMax {
			submit()()
		}
		waiting := requestsMax - defaultCallsMax
		for range waiting {
			submit()
		}

		for range 10 {
			submit()()
		}

		require.Equal(t, 1, r.g.stats().Connections)
		require.Equal(t, waiting, r.g.waiting.used)
		close(r.decided)
	})
}

func TestHTTP2AnnouncesItsLimitOfRequests(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		c := tls.Client(r.dial(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
		require.NoError(t, c.Handshake())
		r.sendOn(c, preface)
		settings := make([]byte, 1<<10)

		n, err := c.Read(settings)

		require.NoError(t, err)
		require.Contains(t, string(settings[:n]), string(binary.BigEndian.AppendUint32([]byte{0, 3}, 384)))
	})
}

func TestHTTP2TrailersAreNoRequest(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		trailers := frame(headersFrame, endHeaders|endStream, 1, "\x00\x01a\x01b")
		r.sendFrames(frame(headersFrame, endHeaders, 1, postQuery) + frame(dataFrame, 0, 1, "a") + trailers)
		require.Equal(t, 1, r.g.waiting.used, "only the unread response waits")
	})
}

func TestHTTP2HeaderMustEnd(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		r.sendFrames(frame(headersFrame, 0, 1, "\x82"))
		require.Equal(t, 1, r.g.stats().Connections)
		time.Sleep(2*patience + time.Second)
		require.Zero(t, r.g.stats().Connections)
	})
}

// Some releases of curl offer only "http/1.0" when they are told to use it.
func TestOlderProtocolsAreNegotiated(t *testing.T) {
	simulateTLS(t, Config{}, func(t *testing.T, r *rig) {
		for _, protocol := range []string{"http/1.1", "http/1.0"} {
			c := tls.Client(r.dial(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}})
			require.NoError(t, c.Handshake(), protocol)
		}
	})
}
