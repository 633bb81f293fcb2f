package gateway

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The limits of calls to a replica. A call that exceeds one fails, and does not count as an answer.
const (
	callTimeout    = 5 * time.Second
	replyBytesMax  = 4 << 20
	smallBytesMax  = 64 << 10 // larger replies are read one at a time
	headerBytesMax = 16 << 10
	callsMax       = 64  // in flight for clients; further calls wait
	quoteBytesMax  = 400 // of a replica's own words in an error or a log line; the rest is cut off
)

// replica is the JSON-RPC server of one member. Everything that it sends is hostile.
type replica struct {
	id       message.ReplicaID
	url      string
	http     *http.Client
	calls    chan struct{} // holds a token for each call in flight
	large    chan struct{} // holds a token while a large reply is handled
	decoding chan struct{} // holds a token while a reply is decoded, so that a replica occupies at most one processor

	mu   sync.Mutex
	last replicaState
}

// replicaState is what the gateway has seen of a replica.
type replicaState struct {
	key    message.PublicKey // these five are from its last status
	height int64
	held   bool
	turns  bool
	behind bool

	found contact
	down  error // why it did not answer the last check, or nil
}

var errNotAsked = errors.New("it has not answered yet")

func newReplicas(urls map[message.ReplicaID]string) (map[message.ReplicaID]*replica, error) {
	if len(urls) == 0 {
		return nil, errors.New("a gateway needs the JSON-RPC URL of each member")
	}
	replicas, owners := make(map[message.ReplicaID]*replica), make(map[string]message.ReplicaID)
	for _, id := range slices.Sorted(maps.Keys(urls)) {
		u, err := parseURL(urls[id])
		if err != nil {
			return nil, fmt.Errorf("replica %d: %w", id, err)
		}
		place := strings.ToLower(u.Hostname()) + " " + cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]) + strings.TrimRight(u.Path, "/")
		if other, ok := owners[place]; ok {
			return nil, fmt.Errorf("replicas %d and %d have the same URL, %s, so one server would vote twice; give each member its own", other, id, u.Redacted())
		}
		owners[place] = id
		replicas[id] = &replica{
			id: id, url: u.String(), http: newHTTPClient(), last: replicaState{down: errNotAsked},
			calls: make(chan struct{}, callsMax), large: make(chan struct{}, 1), decoding: make(chan struct{}, 1),
		}
	}
	return replicas, nil
}

// parseURL also accepts HOST:PORT and tcp://HOST:PORT on loopback, which mean http. Answers are not signed, so on any other
// path the operator must choose the scheme.
func parseURL(text string) (*url.URL, error) {
	text = strings.TrimPrefix(text, "tcp://")
	bare := !strings.Contains(text, "://")
	if bare {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, errors.New("the URL must have the form http://HOST:PORT or https://HOST:PORT")
	}
	loopback := strings.EqualFold(u.Hostname(), "localhost") || net.ParseIP(u.Hostname()).IsLoopback()
	if bare && !loopback {
		return nil, fmt.Errorf("%s is not a loopback address, and plain HTTP would let the network forge its answers; "+
			"write the https:// URL of a proxy on that machine, or http://%[1]s if you trust the network", u.Host)
	}
	return u, nil
}

// newHTTPClient returns a client that uses no proxy and follows no redirect, with which a replica could borrow
// another's answer or aim the gateway at any address. It drops an idle connection before the server does.
func newHTTPClient() *http.Client {
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext: (&net.Dialer{Timeout: callTimeout}).DialContext, TLSHandshakeTimeout: callTimeout, DisableCompression: true,
			MaxIdleConnsPerHost: callsMax, IdleConnTimeout: rpc.IdleTimeout / 2, MaxResponseHeaderBytes: headerBytesMax,
		},
	}
}

func (r *replica) state() replicaState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

func (r *replica) update(f func(*replicaState)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(&r.last)
}

// acquire takes a slot of a semaphore. It reports false if ctx ends first.
func acquire(ctx context.Context, tokens chan<- struct{}) bool {
	select {
	case tokens <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// args are the named parameters of a call, in a form that encoding/json writes as the route expects.
type args map[string]any

// encode returns the text of a call.
func encode(method string, params args) []byte {
	text, _ := json.Marshal(args{"jsonrpc": "2.0", "id": 0, "method": method, "params": params}) //nolint:errchkjson // it has only strings, bytes, numbers and booleans
	return text
}

// checkSize returns an error for a call that no replica would read. It may be longer than the client's own request.
func checkSize(request []byte) error {
	if len(request) > rpc.BodyBytesMax {
		return fmt.Errorf("the call takes %d bytes as JSON, and a replica accepts at most %d", len(request), rpc.BodyBytesMax)
	}
	return nil
}

// errNotSent says that no byte of a call has left the gateway.
var errNotSent = errors.New("it cannot be reached")

// refusal is an error that a replica has sent.
type refusal struct {
	code int
	text string
}

func (e *refusal) Error() string { return quote(e.text) }

func quote(text string) string { return fmt.Sprintf("%.*q", quoteBytesMax, text) }

// call makes one call, and passes its result to use. The error is a *refusal, matches errNotSent, or leaves open what
// the replica has done.
func call[T any](ctx context.Context, r *replica, request []byte, use func(*T) error) error {
	res, err := r.post(ctx, request)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	var body bytes.Buffer
	if _, err = io.CopyN(&body, res.Body, smallBytesMax); err == nil {
		if !acquire(ctx, r.large) {
			return errors.New("it sends too many large replies")
		}
		defer func() { <-r.large }()
		if _, err = io.CopyN(&body, res.Body, bytesMax[T]()+1-smallBytesMax); err == nil {
			return fmt.Errorf("%w: it is larger than %d bytes", errTooLarge, bytesMax[T]())
		}
	}
	if !errors.Is(err, io.EOF) {
		return fmt.Errorf("its reply broke off: %.*s", quoteBytesMax, err.Error())
	}
	if !acquire(ctx, r.decoding) {
		return errors.New("its replies take too long to decode")
	}
	defer func() { <-r.decoding }()
	return decode(body.Bytes(), use)
}

// callForClient is like call, but counts against callsMax and returns the result.
func callForClient[T any](ctx context.Context, r *replica, request []byte) (result *T, err error) {
	if !acquire(ctx, r.calls) {
		return nil, errNotSent
	}
	defer func() { <-r.calls }()
	err = call(ctx, r, request, func(res *T) error { result = res; return nil })
	return result, err
}

func (r *replica) post(ctx context.Context, request []byte) (*http.Response, error) {
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.url, bytes.NewReader(request))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotSent, err)
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := r.http.Do(req)
	if err != nil {
		err = cmp.Or(errors.Unwrap(err), err) // without the URL, which may hold a secret
		if !connected.Load() {
			return nil, fmt.Errorf("%w: %.*s", errNotSent, quoteBytesMax, err.Error())
		}
		return nil, fmt.Errorf("it has not answered: %.*s", quoteBytesMax, err.Error())
	}
	return res, nil
}
