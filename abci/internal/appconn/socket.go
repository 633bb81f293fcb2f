package appconn

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/libs/protoio"
)

// Errors of a connection over a socket.
var (
	ErrLost   = errors.New("lost the connection to the application")
	ErrClosed = errors.New("the connection to the application was closed")
)

const (
	// pipelineMax bounds the requests that are sent before a response is read.
	pipelineMax = 256
	// responseMax bounds the bytes of a response. A longer one ends the connection.
	responseMax = 256 << 20
	// lastWords is how long a broken connection waits for an exception on another one, which would say why.
	lastWords   = 200 * time.Millisecond
	redialAfter = 200 * time.Millisecond
	// echoTimeout is how long a new connection may take to show that an ABCI server is at its other end.
	echoTimeout = 10 * time.Second
)

// socket is an application in another process. It has ABCI's four connections, which end together.
type socket struct {
	abci.BaseApplication // for the methods that the adapter never calls

	consensus, mempool, query, snapshot *stream

	address string
	ctx     context.Context // ends with the connections
	fail    context.CancelCauseFunc
	readers sync.WaitGroup
}

// stream is one connection. Its reader notices at once when the application ends, even between calls.
type stream struct {
	*socket

	mu        sync.Mutex // is held from a request to its response
	w         *bufio.Writer
	responses chan *abci.Response
	due       atomic.Int64 // responses that have been asked for and not read
}

// Dial connects to an application at an address such as tcp://127.0.0.1:26658 or unix:///run/app.sock. If nothing
// listens there, it waits until ctx ends.
func Dial(ctx context.Context, address string, log *slog.Logger) (*Conn, error) {
	network, target, err := splitAddress(address)
	if err != nil {
		return nil, err
	}
	s := &socket{address: address}
	s.ctx, s.fail = context.WithCancelCause(context.Background())
	for _, each := range []**stream{&s.consensus, &s.mempool, &s.query, &s.snapshot} {
		conn, err := await(ctx, network, target, log)
		if err != nil {
			s.close()
			return nil, fmt.Errorf("connect to the application at %s: %w", address, err)
		}
		*each = s.open(conn)
	}
	if err := s.echo(ctx); err != nil {
		s.close()
		return nil, err
	}
	return &Conn{app: s, socket: s}, nil
}

// CheckAddress returns an error if Dial would refuse an address.
func CheckAddress(address string) error {
	_, _, err := splitAddress(address)
	return err
}

func splitAddress(address string) (network, target string, err error) {
	network, target, ok := strings.Cut(address, "://")
	if !ok {
		network, target = "tcp", address
	}
	if _, _, err := net.SplitHostPort(target); network == "tcp" && err == nil || network == "unix" && target != "" {
		return network, target, nil
	}
	return "", "", fmt.Errorf("the application's address %q is invalid; write tcp://HOST:PORT or unix://PATH, and run the application with the socket transport, not gRPC", address)
}

// await dials until it succeeds or ctx ends.
func await(ctx context.Context, network, target string, log *slog.Logger) (net.Conn, error) {
	for first := true; ; first = false {
		conn, err := new(net.Dialer).DialContext(ctx, network, target)
		if err == nil {
			return conn, nil
		}
		if first {
			log.Warn("waiting for the application to listen", "address", target, "err", err)
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%w; the last attempt failed with: %w", context.Cause(ctx), err)
		case <-time.After(redialAfter):
		}
	}
}

// echo checks that the other end speaks the socket protocol.
func (s *socket) echo(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { s.fail(context.Cause(ctx)) })()
	defer time.AfterFunc(echoTimeout, func() { s.fail(fmt.Errorf("no answer within %v", echoTimeout)) }).Stop()
	if _, err := ask(s.query, abci.ToRequestEcho("twothirds"), (*abci.Response).GetEcho); err != nil {
		return fmt.Errorf("%s does not answer like an ABCI 2.0 server: %w; the application must use the socket transport of CometBFT 0.38 or later, and not gRPC", s.address, err)
	}
	return nil
}

func (s *socket) open(conn net.Conn) *stream {
	// The channel takes all responses to one pipeline, so that neither side blocks the other.
	t := &stream{socket: s, w: bufio.NewWriterSize(conn, 64<<10), responses: make(chan *abci.Response, pipelineMax+1)}
	context.AfterFunc(s.ctx, func() { _ = conn.Close() })
	s.readers.Go(func() { s.fail(t.read(bufio.NewReaderSize(conn, 64<<10))) })
	return t
}

func (s *socket) close() {
	s.fail(ErrClosed)
	s.readers.Wait()
}

func (s *socket) lost(cause error) error {
	return fmt.Errorf("%w at %s: %w; see its log, and restart it together with this replica", ErrLost, s.address, cause)
}

// broken returns the error for a failed read or write. An application that exits breaks all connections at once, so it
// first lets the others deliver what they have.
func (s *socket) broken(cause error) error {
	select {
	case <-s.ctx.Done():
	case <-time.After(lastWords):
	}
	return s.lost(cause)
}

func (t *stream) read(r *bufio.Reader) error {
	for {
		res := new(abci.Response)
		if _, err := protoio.NewDelimitedReader(r, responseMax).ReadMsg(res); err != nil {
			return t.broken(err)
		}
		if e := res.GetException(); e != nil {
			return t.exception(e.Error)
		}
		if t.due.Add(-1) < 0 { // the next call would take it for its own
			return t.lost(fmt.Errorf("it sent the response %T, which nobody had asked for", res.Value))
		}
		select {
		case t.responses <- res:
		case <-t.ctx.Done():
			return nil
		}
	}
}

// exception returns the error for an exception, which ends the connection.
func (s *socket) exception(text string) error {
	if strings.Contains(strings.ToLower(text), "unknown request") {
		return fmt.Errorf("the application at %s answered %q, so its ABCI version is below 2.0; port it to CometBFT 0.38 or later", s.address, text)
	}
	return s.lost(fmt.Errorf("it failed with %q", text))
}

// exchange sends up to pipelineMax requests and returns their responses.
func (t *stream) exchange(requests ...*abci.Request) ([]*abci.Response, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := context.Cause(t.ctx); err != nil {
		return nil, err
	}
	t.due.Add(int64(len(requests) + 1))
	if err := t.send(requests); err != nil {
		t.fail(t.broken(err))
	}
	responses := make([]*abci.Response, len(requests)+1)
	for i := range responses {
		select {
		case responses[i] = <-t.responses:
		case <-t.ctx.Done():
			return nil, context.Cause(t.ctx)
		}
	}
	if last := responses[len(requests)]; last.GetFlush() == nil {
		return nil, t.unexpected(last)
	}
	return responses[:len(requests)], nil
}

// send writes requests and one Flush.
func (t *stream) send(requests []*abci.Request) error {
	for _, req := range append(requests, abci.ToRequestFlush()) {
		if err := abci.WriteMessage(req, t.w); err != nil {
			return err
		}
	}
	return t.w.Flush()
}

// unexpected ends the connection because of a response of the wrong kind.
func (t *stream) unexpected(res *abci.Response) error {
	t.fail(t.lost(fmt.Errorf("it sent the unexpected response %T", res.Value)))
	return context.Cause(t.ctx)
}

// ask makes one call. get returns the response if it is of the right kind.
func ask[Res any](t *stream, req *abci.Request, get func(*abci.Response) *Res) (*Res, error) {
	responses, err := t.exchange(req)
	if err != nil {
		return nil, err
	}
	if res := get(responses[0]); res != nil {
		return res, nil
	}
	return nil, t.unexpected(responses[0])
}

func (s *socket) checkTxs(txs [][]byte, kind abci.CheckTxType) []Checked {
	all := make([]Checked, 0, len(txs))
	for part := range slices.Chunk(txs, pipelineMax) {
		requests := make([]*abci.Request, len(part))
		for i, tx := range part {
			requests[i] = abci.ToRequestCheckTx(&abci.RequestCheckTx{Tx: tx, Type: kind})
		}
		responses, err := s.mempool.exchange(requests...)
		for i := range part {
			if err == nil && responses[i].GetCheckTx() == nil {
				err = s.mempool.unexpected(responses[i])
			}
			if err != nil {
				all = append(all, Checked{Err: fmt.Errorf("CheckTx: %w", err)})
			} else {
				all = append(all, Checked{Response: responses[i].GetCheckTx()})
			}
		}
	}
	return all
}
