package httpgateway

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"sync/atomic"
	"time"
)

// exchange is one request and its response. Whenever it waits for the caller, it has a deadline and claims.
type exchange struct {
	g             *Gateway
	w             http.ResponseWriter
	r             *http.Request // its context also ends on eviction
	control       *http.ResponseController
	place, buffer claim
	refusing      atomic.Bool  // an eviction lets the short response finish
	resultBytes   atomic.Int64 // the size of the result that is being sent

	caller string // empty if it has no limits of its own
	source sourceID
	params url.Values
	body   []byte
	unread bool // the caller has more of the body to send
}

// ServeHTTP implements [http.Handler].
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	x := &exchange{g: g, w: w, r: r.WithContext(ctx), control: http.NewResponseController(w), unread: r.ContentLength != 0}
	x.place.interrupt = func() {
		cancel()
		_ = x.control.SetReadDeadline(time.Now())
		deadline := time.Now()
		// With HTTP/2, a deadline that has passed resets the request, which could then not be refused.
		if x.refusing.Load() || r.ProtoMajor > 1 && x.resultBytes.Load() == 0 {
			deadline = deadline.Add(grace)
		}
		_ = x.control.SetWriteDeadline(deadline)
	}
	if m := multiplexerOf(r); m != nil {
		leave := m.enter(x)
		defer leave()
	}
	x.buffer.interrupt = x.place.interrupt
	if x.unread {
		_ = x.control.SetReadDeadline(time.Now().Add(patience))
	}
	x.hold(0)
	defer x.release()
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("X-Frame-Options", "DENY")
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	if p := x.route(); p != nil {
		x.refuse(p)
	}
	_ = x.control.Flush()
	if x.unread && r.ProtoMajor == 1 { // many clients read no response until they have sent everything
		_, _ = io.Copy(io.Discard, r.Body)
		_ = x.control.SetReadDeadline(time.Now().Add(linger)) // in case an eviction has ended that
		_, _ = io.Copy(io.Discard, r.Body)
	}
}

// hold begins a wait for the caller, during which the exchange keeps so many bytes. It returns false after an eviction.
func (x *exchange) hold(size int) bool {
	_ = x.control.SetWriteDeadline(time.Now().Add(patience))
	ok := x.charge(1, size)
	if !ok {
		_ = x.control.SetWriteDeadline(time.Now().Add(grace))
	}
	return ok
}

// release ends a wait for the caller. It returns false after an eviction.
func (x *exchange) release() bool { return x.charge(0, 0) }

func (x *exchange) charge(places, size int) bool {
	if size <= smallBytes {
		size = 0
	}
	placed, buffered := x.g.waiting.charge(&x.place, places), x.g.buffered.charge(&x.buffer, size)
	return placed && buffered
}

// suspendWrites removes the write deadline before a wait for the cluster. With HTTP/2 it would end an idle response
// too.
func (x *exchange) suspendWrites() { _ = x.control.SetWriteDeadline(time.Time{}) }

var slowBody = tooSlow.with("send the body within %v, or sooner while the gateway is crowded", patience)

// plainCoding matches a Content-Encoding that leaves the body as it is. Some clients name their character set there.
var plainCoding = regexp.MustCompile(`(?i)^(identity|utf-?8)?$`)

func (x *exchange) readBody() *problem {
	if !x.unread {
		return nil
	}
	for _, coding := range x.r.Header.Values("Content-Encoding") {
		if !plainCoding.MatchString(coding) {
			x.w.Header().Set("Accept-Encoding", "identity")
			return encoded.with("the application would get the encoded bytes; send the body without Content-Encoding")
		}
	}
	limit, size := int64(x.g.cfg.BodyBytesMax), x.r.ContentLength
	if size > limit {
		return tooLarge.with("the body has %d bytes, and the limit is %d", size, limit)
	}
	if size < 0 {
		size = limit
	}
	x.hold(int(size))
	if x.r.ProtoMajor > 1 {
		x.suspendWrites() // or the request would be reset before it can be refused
	}
	wait, cancel := context.WithTimeout(context.Background(), patience) // even if evicted, since its successor relies on it
	defer cancel()
	x.buffer.awaitRoom(wait)
	if wait.Err() != nil || x.r.Context().Err() != nil {
		return slowBody
	}
	body := bytes.NewBuffer(make([]byte, 0, size+1+bytes.MinRead)) // it never grows
	n, err := body.ReadFrom(io.LimitReader(x.r.Body, limit+1))
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), err != nil && x.r.ProtoMajor > 1 && x.r.Context().Err() != nil:
		return slowBody
	case err != nil:
		return badRequest.with("read the body: %v", err)
	case n > limit:
		return tooLarge.with("the body exceeds the limit of %d bytes", limit)
	}
	_ = x.control.SetReadDeadline(time.Time{})
	x.body, x.unread = body.Bytes(), false
	if x.r.ContentLength < 0 && n < placeBytes {
		x.body = bytes.Clone(x.body) // a call is charged for its whole buffer
	}
	return nil
}

// discardBody frees what net/http has buffered of a body over HTTP/2. It may be called during a read.
func (x *exchange) discardBody() {
	if x.r.ProtoMajor > 1 {
		_ = x.r.Body.Close()
	}
}

// reply sends a response, or returns its problem.
func (x *exchange) reply(r response) *problem {
	if r.Problem != nil {
		return r.Problem
	}
	x.w.Header().Set("Content-Type", "application/json")
	line := r.line()
	exempt := smallBytes - cap(x.body) // from the budget, which a small result must not enter because of its encoding
	if line == nil || r.size() <= exempt && cap(line) > exempt {
		x.holdResult(r.size())
		r.encode(x.w)
		return nil
	}
	x.holdResult(cap(line))
	x.w.Header().Set("Content-Length", strconv.Itoa(len(line)))
	_, _ = x.w.Write(line)
	return nil
}

// holdResult begins the wait for the caller to read a result that takes so many bytes.
func (x *exchange) holdResult(size int) {
	x.resultBytes.Store(int64(size))
	x.hold(cap(x.body) + size)
}

// lastOnConnection reports whether a refusal ends the connection. With HTTP/2, other requests may need it.
func (x *exchange) lastOnConnection(evicted bool) bool {
	if x.r.ProtoMajor == 1 {
		return evicted || x.unread
	}
	m := multiplexerOf(x.r)
	return m != nil && m.onlyDisplaced()
}

func (x *exchange) refuse(p *problem) {
	x.g.counts.problem(p)
	x.refusing.Store(true)
	h, line := x.w.Header(), p.line()
	x.body = nil
	x.discardBody()
	evicted := !x.hold(0)
	if x.lastOnConnection(evicted) {
		h.Set("Connection", "close")
	}
	if p.temporary() {
		h.Set("Retry-After", strconv.Itoa(max(p.pause, 1)))
	}
	h.Set("Content-Type", problemMedia)
	h.Set("Content-Length", strconv.Itoa(len(line)))
	x.w.WriteHeader(p.Status)
	_, _ = x.w.Write(line)
}
