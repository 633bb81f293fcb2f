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

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func simulateTLS(t *testing.T, test func(*testing.T, *rig)) {
	source := httptest.NewTLSServer(nil) // of a certificate
	source.Close()
	synctest.Test(t, func(t *testing.T) {
		test(t, start(t, Config{}, &tls.Config{Certificates: source.TLS.Certificates, SessionTicketsDisabled: true}))
	})
}

// multiplex returns a function that sends requests over one HTTP/2 connection.
func (r *rig) multiplex() func(route string, body io.Reader) *http.Response {
	transport := &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(context.Context, string, string) (net.Conn, error) { return r.dial(), nil },
		HTTP2:       &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
	}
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

// sendFrames opens a connection whose window lets no response body pass, and which answers no ping.
func (r *rig) sendFrames(frames string) {
	c := tls.Client(r.dial(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	require.NoError(r.t, c.Handshake())
	go func() { _, _ = io.Copy(io.Discard, c) }()
	r.sendOn(c, preface+frame(4, 0, 0, "\x00\x04\x00\x00\x00\x00")+frames)
}

func TestHTTP2SharesAConnection(t *testing.T) {
	simulateTLS(t, func(t *testing.T, r *rig) {
		send, long := r.multiplex(), strings.Repeat("\n", 60_000)
		for range 20 {
			follow(t, send(events, nil)).begins(client.Cursor{})
		}
		time.Sleep(3 * time.Minute)
		require.Equal(t, long, conforming(t, operations, send(operations, strings.NewReader(long))).Text)
		synctest.Wait()
		require.Equal(t, 1, r.g.stats().Connections)
		require.Len(t, r.g.streams, 20)
		require.Zero(t, r.g.waiting.used)

		// A reader that stops loses only its own stream.
		r.events <- long
		time.Sleep(patience + time.Second)
		require.Len(t, r.g.streams, 19)

		unfinished, _ := io.Pipe()
		require.Equal(t, tooSlow.Type, conforming(t, operations, send(operations, unfinished)).Type)
		require.Len(t, r.g.streams, 19)
	})
}

func TestHTTP2RequestsAreEvicted(t *testing.T) {
	longtest.Slow(t)
	const get = "\x82\x87\x84\x01\x09localhost" // GET https://localhost/
	for name, header := range map[string]string{"refused by the gateway": get, "refused by net/http": get + "\x00\x02te\x01x"} {
		simulateTLS(t, func(t *testing.T, r *rig) {
			stream := follow(t, r.multiplex()(events, nil)).begins(client.Cursor{})
			var frames strings.Builder
			for i := range 100 {
				frames.WriteString(frame(headersFrame, 5, 2*i+1, header))
			}
			for range 15 {
				r.sendFrames(frames.String())
			}
			require.Equal(t, 1+waitingMax/100, r.g.stats().Connections, name)
			require.Equal(t, "a", conforming(t, queries, r.multiplex()(queries, strings.NewReader("a"))).Text)
			r.events <- "a"
			stream.event("a")
		})
	}
}

func TestHTTP2HeaderMustEnd(t *testing.T) {
	simulateTLS(t, func(t *testing.T, r *rig) {
		r.sendFrames(frame(headersFrame, 0, 1, "\x82"))
		require.Equal(t, 1, r.g.stats().Connections)
		time.Sleep(2*patience + time.Second)
		require.Zero(t, r.g.stats().Connections)
	})
}

// Some releases of curl offer only "http/1.0" when they are told to use it.
func TestOlderProtocolsAreNegotiated(t *testing.T) {
	simulateTLS(t, func(t *testing.T, r *rig) {
		for _, protocol := range []string{"http/1.1", "http/1.0"} {
			c := tls.Client(r.dial(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}})
			require.NoError(t, c.Handshake(), protocol)
		}
	})
}
