package rpc

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"
)

const (
	// pingEvery keeps proxies from closing an idle socket.
	pingEvery = 27 * time.Second
	// writeTimeout is how long a client may take to read one message. The server then closes the socket.
	writeTimeout = 3 * IdleTimeout
)

// upgrader refuses web pages of other origins, which cannot read the replies to plain requests either.
var upgrader = websocket.Upgrader{HandshakeTimeout: IdleTimeout, Error: func(w http.ResponseWriter, _ *http.Request, status int, err error) {
	refuse(w, status, Errorf(codeRequest, "%v", err))
}}

// socket is a WebSocket. One goroutine makes its calls one after the other, so that transactions keep their order.
// Another writes its events, and a third the replies to pipelined calls.
type socket struct {
	*handler

	ws   *websocket.Conn
	conn *conn
	ctx  context.Context
	end  context.CancelCauseFunc // the subscribers are told the cause

	queue   chan *publication
	backlog atomic.Int64 // the bytes in queue and in the height that is being written

	calling chan struct{} // holds a token from the start of a call until its reply is written or owed
	writing chan struct{} // holds a token while a message is written, or subscriptions is replaced

	replies chan func()    // each waits for the reply to a pipelined call, and writes it
	owed    sync.WaitGroup // counts them; Add and Wait need the token of calling

	subscriptions atomic.Pointer[[]*subscription]
}

// upgrade returns at once, so that the socket does not keep the request's header in memory.
func (h *handler) upgrade(w http.ResponseWriter, r *http.Request, c *conn) {
	if websocket.IsWebSocketUpgrade(r) && !c.shared.sockets.seize(c, 1) {
		refuse(w, http.StatusServiceUnavailable, Errorf(CodeUnavailable, "half of the server's connections are WebSockets already; try again later"))
		return
	}
	h.sockets.Add(1) // while http.Server.Shutdown still waits for this connection
	ws, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		c.shared.sockets.release(c)
		h.sockets.Done()
		if c.hijacked {
			c.leave()
		}
		return
	}
	s := &socket{
		handler: h, ws: ws, conn: c, queue: make(chan *publication, backlogHeightsMax), calling: make(chan struct{}, 1), writing: make(chan struct{}, 1),
		replies: make(chan func(), pipelineMax),
	}
	s.subscriptions.Store(new([]*subscription))
	s.ctx, s.end = context.WithCancelCause(h.life)
	go func() {
		defer h.sockets.Done()
		s.serve()
	}()
}

func (s *socket) serve() {
	var helpers sync.WaitGroup
	helpers.Go(func() {
		s.deliver()
		s.sayGoodbye()
		s.conn.interrupt()
	})
	helpers.Go(func() {
		for reply := range s.replies {
			reply()
		}
	})
	helpers.Go(func() { // a write may be stuck
		<-s.ctx.Done()
		select {
		case <-time.After(patience):
			s.conn.interrupt()
		case <-s.conn.closed:
		}
	})
	for s.ctx.Err() == nil {
		if err := s.serveMessage(); err != nil {
			s.end(err)
		}
	}
	close(s.replies)
	s.feed.leave(s)
	helpers.Wait()
	s.conn.leave()
}

func (s *socket) serveMessage() (err error) {
	defer func() {
		if v := recover(); v != nil { // as net/http does for a request
			s.log.Error("a call over a WebSocket panicked", "panic", v)
			err = errors.New("a call panicked")
		}
	}()
	s.conn.finish()
	s.conn.awaitClient(len(*s.subscriptions.Load()) == 0) // a subscriber waits for the server
	_, r, err := s.ws.NextReader()
	if err != nil {
		return err
	}
	s.conn.awaitClient(true)
	body, err := s.conn.readBody(r, -1)
	var calls []request
	body = bytes.TrimSpace(body)
	if err == nil {
		calls, err = s.conn.parseCalls(body)
	}
	if err == nil && body[0] == '[' {
		err = Errorf(codeRequest, "a message has one call; send batches by POST")
	}
	if err != nil {
		s.send(respond(nil, nil, err))
		return nil
	}
	s.serveCall(calls[0])
	return nil
}

func (s *socket) serveCall(c request) {
	s.calling <- struct{}{}
	defer func() { <-s.calling }()
	if s.pipeline(c) {
		return
	}
	s.owed.Wait()
	ctx, cancel := context.WithTimeoutCause(s.ctx, Timeout, errTimeout)
	defer cancel()
	if change := subscriptionRoutes[c.Method]; change != nil {
		s.changeSubscriptions(ctx, c, change)
		return
	}
	result, err := s.call(ctx, s.conn, c.Method, c.parse)
	if c.ID != nil {
		s.send(s.conn.respond(c, result, err))
	}
}

func (s *socket) send(res *Response) { s.exclusively(func() { s.write(res) }) }

func (s *socket) exclusively(f func()) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	f()
}

// write needs the token of writing. If it fails, it ends the socket.
func (s *socket) write(res *Response, rest ...[]byte) {
	_ = s.ws.SetWriteDeadline(time.Now().Add(writeTimeout))
	w, err := s.ws.NextWriter(websocket.TextMessage)
	if err == nil {
		res.write(w, rest...)
		err = w.Close()
	}
	if err != nil {
		s.end(err)
	}
}

// deliver writes events until the socket ends.
func (s *socket) deliver() {
	ping := time.NewTicker(pingEvery)
	defer ping.Stop()
	for s.ctx.Err() == nil {
		select {
		case p := <-s.queue:
			s.notify(p)
			s.backlog.Add(-p.bytes)
		case <-ping.C:
			if err := s.ws.WriteControl(websocket.PingMessage, nil, time.Now().Add(writeTimeout)); err != nil {
				s.end(err)
			}
		case <-s.ctx.Done():
		}
	}
}

// sayGoodbye waits for the replies to the calls in progress, and then tells each subscription why it ends, in
// CometBFT's words.
func (s *socket) sayGoodbye() {
	s.calling <- struct{}{}
	defer func() { <-s.calling }()
	s.owed.Wait()
	for _, sub := range *s.subscriptions.Load() {
		s.send(respond(sub.id, nil, Errorf(CodeUnavailable, "subscription was canceled (reason: %v)", context.Cause(s.ctx))))
	}
	_ = s.ws.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseGoingAway, ""), time.Now().Add(patience))
}
