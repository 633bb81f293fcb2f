package replicasim

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/httpgateway"
)

// gatewayTimeout is so short that many operations of a burst outlast their first HTTP request.
const gatewayTimeout = 20 * spenderDelay

// gateway is an HTTP gateway without sockets. Its idempotency keys are on the real file system, and it never crashes.
type gateway struct {
	cluster *cluster
	handler *httpgateway.Gateway
	dir     string
}

func (c *cluster) openGateway(cl *client.Client) *gateway {
	dir, err := os.MkdirTemp("", "replicasim")
	if err != nil {
		panic(err)
	}
	handler, err := httpgateway.New(httpgateway.Config{
		Client: cl, Dir: dir, Timeout: gatewayTimeout, Logger: c.logger(), Authorize: func(*http.Request) bool { return true },
	})
	if err != nil {
		panic(err)
	}
	return &gateway{c, handler, dir}
}

func (g *gateway) close() {
	if err := errors.Join(g.handler.Close(), os.RemoveAll(g.dir)); err != nil {
		g.cluster.fail("gateway", "%v", err)
	}
}

// httpResponse is a result or a problem.
type httpResponse struct {
	Text   string `json:"text"`
	Base64 []byte `json:"base64"`
	Proof  []byte `json:"proof"`
	Status int    `json:"status"`
	Detail string `json:"detail"`

	Resolvable bool `json:"resolvable"`

	body     string
	replayed bool
}

// final reports whether a repeated request must get the same response.
func (r *httpResponse) final() bool {
	if r.Status == http.StatusGatewayTimeout {
		return !r.Resolvable
	}
	return r.Status != http.StatusServiceUnavailable
}

// post sends an operation under its idempotency key. Some operations ask for a proof.
func (g *gateway) post(op []byte) httpResponse {
	target := fmt.Sprintf("/v1/operations?proof=%t", op[3]%3 == 0)
	request := httptest.NewRequestWithContext(g.cluster.ctx, http.MethodPost, target, bytes.NewReader(op))
	request.Header.Set("Idempotency-Key", hex.EncodeToString(op))
	w := httptest.NewRecorder()
	g.handler.ServeHTTP(w, request)
	r := httpResponse{body: w.Body.String(), replayed: w.Header().Get("Idempotent-Replayed") == "true"}
	if err := json.Unmarshal(w.Body.Bytes(), &r); err != nil {
		g.cluster.fail("gateway", "the response %q is malformed: %v", r.body, err)
	}
	return r
}

// do repeats a request until its response is final, and then once more.
func (g *gateway) do(_ context.Context, ops [][]byte) {
	c, op := g.cluster, ops[0]
	r := g.post(op)
	for wait := gatewayTimeout; !r.final() && c.ctx.Err() == nil; wait = min(2*wait, patience) {
		sleep(wait)
		r = g.post(op)
	}
	again := g.post(op)
	if c.ctx.Err() == nil && (!again.replayed || again.body != r.body) {
		c.fail("idempotency", "operation %x has got the responses %.200s and %.200s", op, r.body, again.body)
	}

	result := append([]byte(r.Text), r.Base64...)
	if r.Proof != nil {
		c.checkProof(r.Proof, op, result)
	}
	c.endCall(reachKey, op, result, r.err())
}

// err returns the client's error that a final response stands for.
func (r *httpResponse) err() error {
	switch r.Status {
	case 0:
		return nil
	case http.StatusBadGateway:
		return client.ErrForgotten
	case http.StatusGatewayTimeout:
		return &client.UnknownOutcomeError{Err: errors.New(r.Detail)}
	}
	return errors.New(r.body)
}
