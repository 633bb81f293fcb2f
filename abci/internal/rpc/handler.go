package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"

	rpctypes "github.com/cometbft/cometbft/rpc/jsonrpc/types"

	"github.com/twothirds-bft/twothirds/admin"
)

// The codes of errors. All but the last are those of JSON-RPC 2.0.
const (
	codeParse   = -32700
	codeRequest = -32600
	codeMethod  = -32601
	codeParams  = -32602
	// CodeFailed is CometBFT's code for any error of a route.
	CodeFailed = -32603
	// CodeUnavailable says that the server may be able to answer later. A broadcast that gets it causes no execution.
	CodeUnavailable = -32000
)

var codes = map[int]struct {
	message string
	status  int // for a call by URI; a call in a body gets status 200
}{
	codeParse:       {"Parse error", http.StatusBadRequest},
	codeRequest:     {"Invalid Request", http.StatusBadRequest},
	codeMethod:      {"Method not found", http.StatusNotFound},
	codeParams:      {"Invalid params", http.StatusBadRequest},
	CodeFailed:      {"Internal error", http.StatusInternalServerError},
	CodeUnavailable: {"Unavailable", http.StatusServiceUnavailable},
}

// Errorf returns an error that the client gets with a code. Any other error of a Backend gets CodeFailed.
func Errorf(code int, format string, a ...any) *rpctypes.RPCError {
	return &rpctypes.RPCError{Code: code, Message: codes[code].message, Data: fmt.Sprintf(format, a...)}
}

type request struct {
	ID     json.RawMessage `json:"id"`
	Method string          `json:"method"`
	Params json.RawMessage `json:"params"`
}

func (c request) parse(names []string) *params { return jsonParams(c.Params, names) }

// uriID is the id with which CometBFT answers a call by URI.
var uriID = json.RawMessage("-1")

type handler struct {
	backend Backend
	feed    *feed
	log     *slog.Logger
	life    context.Context // ends all calls and sockets
	sockets sync.WaitGroup
	listen  net.Addr
	hosts   []string
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if err := admin.CheckCaller(h.listen, r, h.hosts); err != nil {
		refuse(w, http.StatusForbidden, Errorf(codeRequest, "%v", err))
		return
	}
	if r.Method != http.MethodGet && r.Method != http.MethodPost {
		w.Header().Set("Allow", "GET, POST")
		refuse(w, http.StatusMethodNotAllowed, Errorf(codeRequest, "use GET or POST"))
		return
	}
	conn := r.Context().Value(connKey{}).(*conn)
	if r.URL.Path == "/websocket" {
		h.upgrade(w, r, conn)
		return
	}
	if conn.shared.slots.short.Load() { // clients that are never idle for long must take turns too
		w.Header().Set("Connection", "close")
	}
	body, err := conn.readBody(r.Body, r.ContentLength)
	ctx, cancel := context.WithTimeoutCause(r.Context(), Timeout, errTimeout)
	defer cancel()
	body = bytes.TrimSpace(body)
	switch {
	case errors.Is(err, errBodySize):
		refuse(w, http.StatusRequestEntityTooLarge, err)
	case errors.Is(err, errNoMemory):
		refuse(w, http.StatusServiceUnavailable, err)
	case err != nil:
		refuse(w, http.StatusBadRequest, err)
	case len(r.URL.Path) > 1:
		c := request{ID: uriID, Method: r.URL.Path[1:]}
		result, err := h.call(ctx, conn, c.Method, func([]string) *params { return uriParams(r.URL.RawQuery, body) })
		res := conn.respond(c, result, err)
		if res.Error != nil {
			w.WriteHeader(codes[res.Error.Code].status)
		}
		res.write(w)
	default:
		h.serveBody(ctx, w, conn, body)
	}
}

// refuse answers a request of which no call was made.
func refuse(w http.ResponseWriter, status int, err error) {
	w.WriteHeader(status)
	respond(nil, nil, err).write(w)
}

// serveBody makes the calls of a body one after the other, so that transactions keep their order. It writes each reply
// before the next call, so that a client that does not read holds only one in memory.
func (h *handler) serveBody(ctx context.Context, w http.ResponseWriter, conn *conn, body []byte) {
	calls, err := conn.parseCalls(body)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	prefix, suffix := "", ""
	if body[0] == '[' {
		prefix, suffix = "[", "]\n"
	}
	for _, c := range calls {
		result, err := h.call(ctx, conn, c.Method, c.parse)
		if c.ID != nil { // a notification gets no reply
			res := conn.respond(c, result, err)
			_, _ = io.WriteString(w, prefix)
			res.write(w)
			prefix = ","
		}
	}
	conn.awaitClient(true)
	if prefix != "," {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	_, _ = io.WriteString(w, suffix)
}

// parseCalls parses one call or a batch. It stops at the batch's limit, because short calls take far more memory than
// their text.
func (c *conn) parseCalls(body []byte) ([]request, error) {
	c.awaitClient(false) // on a busy server, a large body may take longer than patience
	defer c.awaitClient(true)
	if len(body) == 0 {
		return nil, Errorf(codeRequest, "send a JSON-RPC request, or name a route in the URI; the routes are %s", supported())
	}
	if !json.Valid(body) {
		return nil, Errorf(codeParse, "the request is not valid JSON")
	}
	d := json.NewDecoder(bytes.NewReader(body))
	if body[0] == '[' {
		_, _ = d.Token() // the bracket
	}
	var calls []request
	for d.More() {
		if len(calls) == batchMax {
			return nil, Errorf(codeRequest, "a batch has at most %d calls", batchMax)
		}
		var r request
		if err := d.Decode(&r); err != nil || r.Method == "" || r.ID != nil && bytes.ContainsAny(r.ID[:1], "[{tf") {
			return nil, Errorf(codeRequest, `a call is an object such as {"jsonrpc": "2.0", "id": 1, "method": "status", "params": {}}`)
		}
		calls = append(calls, r)
	}
	if calls == nil {
		return nil, Errorf(codeRequest, "the batch is empty")
	}
	return calls, nil
}

// call calls a route. parse gets the names of its parameters, in their order.
func (h *handler) call(ctx context.Context, conn *conn, method string, parse func(names []string) *params) (any, error) {
	conn.beginCall()
	r, ok := routes[method]
	if !ok && subscriptionRoutes[method] != nil {
		return nil, Errorf(codeMethod, "%s needs a WebSocket; connect to /websocket", method)
	}
	if !ok {
		return nil, Errorf(codeMethod, "%.64q is not supported; the routes are %s", method, supported())
	}
	p := parse(r.params)
	p.method = method
	run, least := r.bind(p), p.number(MinHeight)
	switch {
	case p.err != nil:
		return nil, Errorf(codeParams, "%v", p.err)
	case ctx.Err() != nil:
		return nil, Errorf(CodeUnavailable, "the call was not made: %v", context.Cause(ctx))
	case least > 0 && h.backend.Height() < least:
		return nil, Errorf(CodeUnavailable, "height %d has not been committed here yet", least)
	}
	return run(ctx, h.backend)
}
