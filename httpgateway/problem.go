package httpgateway

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/twothirds-bft/twothirds/client"
)

// problem is an error in the form of RFC 9457.
type problem struct {
	Type   string `json:"type"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`

	Outcome    string         `json:"outcome,omitempty"` // absent if this request has executed nothing
	Cursor     *client.Cursor `json:"cursor,omitempty"`
	Resolvable *bool          `json:"resolvable,omitempty"` // whether a repeat with the same key can still learn an unknown outcome

	pause int // the seconds of Retry-After, if they are not the usual ones
}

const (
	problemPrefix = "/problems/"
	problemMedia  = "application/problem+json"
)

// The types of problems, which openapi.json lists too. The table in docs/http.md is generated from their titles and the
// comments, which continue the titles.
var (
	// A parameter is unknown or repeated, or a value, a cursor, a challenge or an idempotency key is invalid.
	badRequest   = kind("bad-request", http.StatusBadRequest, "The request is malformed", "")
	unauthorized = kind("unauthorized", http.StatusUnauthorized, "The credentials are missing or wrong", "")
	// The origin or the host is foreign, or the application does not let the gateway watch.
	forbidden = kind("forbidden", http.StatusForbidden, "The request is not allowed", "")
	// A faulty replica can bypass the admission hook, and still order the operation.
	rejected = kind("rejected", http.StatusForbidden, "The application has rejected the operation", "unknown")
	notFound = kind("not-found", http.StatusNotFound, "There is nothing at this path", "")
	// The header `Allow` has the right method.
	wrongMethod = kind("wrong-method", http.StatusMethodNotAllowed, "The path does not support this method", "")
	// The header and the body may take 10 s each.
	tooSlow = kind("too-slow", http.StatusRequestTimeout, "The request has arrived too slowly", "")
	// `cursor` resumes at the oldest retained event.
	cursorExpired = kind("cursor-expired", http.StatusGone, "The cursor is older than the retention", "")
	// Undo the events after `cursor`, and resume there.
	cursorRestored = kind("cluster-restored", http.StatusGone, "The cluster was restored from a backup", "")
	// Discard your copy of the events, and begin again with `after=0`.
	withdrawn     = kind("events-withdrawn", http.StatusGone, "A fix of the application has withdrawn the events", "")
	cursorForeign = kind("other-cluster", http.StatusGone, "The cursor belongs to another cluster", "")
	// The limit is the genesis's `op_bytes` (64 KiB by default), and at most 255 KiB. For a query it is 8 bytes lower, and
	// another 144 with a challenge.
	tooLarge = kind("too-large", http.StatusRequestEntityTooLarge, "The body is too large", "")
	// Send it without a `Content-Encoding`.
	encoded = kind("encoded-body", http.StatusUnsupportedMediaType, "The body has a content encoding", "")
	// That request had another body or another `proof` parameter.
	keyReused = kind("key-reused", http.StatusUnprocessableEntity, "The idempotency key belongs to another request", "")
	// The application has returned an error or panicked, its answer is too long, or the replicas' answers differ.
	queryFailed = kind("query-failed", http.StatusUnprocessableEntity, "The query has failed", "")
	// Try again.
	overShare = kind("over-share", http.StatusTooManyRequests, "The caller has used its share", "")
	// Keep it within 16 KiB and 100 lines. A larger header may be refused.
	headerTooLarge = kind("header-too-large", http.StatusRequestHeaderFieldsTooLarge, "The header is too large", "")
	// There are no queries or no events, or a gateway without `--dir` got an idempotency key.
	unsupported = kind("unsupported", http.StatusNotImplemented, "The application or the gateway does not support this", "")
	// For example, a repeat finds no result if the result and its proof exceeded 256 KiB.
	resultLost = kind("result-lost", http.StatusBadGateway, "The operation was executed, but its result is not available", "executed")
	// Too many calls or streams are open, or the call was held for a fair share. Try again.
	busy        = kind("busy", http.StatusServiceUnavailable, "The gateway is at a limit", "")
	storeFailed = kind("key-store", http.StatusServiceUnavailable, "The store of idempotency keys is full or has failed", "")
	// It does not answer or refuses the gateway, or the gateway is shutting down. Try again.
	unavailable = kind("unavailable", http.StatusServiceUnavailable, "The cluster is unavailable", "")
	// Repeat an idempotency key while `resolvable` is true. A signed envelope may always be repeated.
	unknownOutcome = kind("unknown-outcome", http.StatusGatewayTimeout, "The operation may or may not be executed", "unknown")
)

var shuttingDown = unavailable.with("the gateway is shutting down")

func kind(name string, status int, title, outcome string) problem {
	return problem{Type: problemPrefix + name, Title: title, Status: status, Outcome: outcome}
}

// with returns an occurrence of a type of problem.
func (p problem) with(format string, args ...any) *problem {
	p.Detail = fmt.Sprintf("%.2000s", fmt.Sprintf(format, args...))
	return &p
}

// inFlight returns the problem of an operation with a key whose outcome the gateway is still waiting for.
func inFlight(detail string) *problem {
	p := unknownOutcome.with("%s", detail)
	p.Resolvable, p.pause = new(true), 1
	return p
}

// lasting marks an occurrence that probably needs the operator, so that callers retry less often.
func (p *problem) lasting() *problem {
	p.pause = 30
	return p
}

// temporary reports whether the same request may succeed later.
func (p *problem) temporary() bool {
	return p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests || p.pause > 0
}

// line returns the problem as one line of JSON.
func (p problem) line() []byte {
	if p.Outcome == "unknown" && p.Resolvable == nil { // here, because stored problems may lack the field
		p.Resolvable = new(false)
	}
	b, _ := json.Marshal(p) // no field can fail
	return append(b, '\n')
}

// explain translates an error of the client.
func explain(err error) *problem {
	var (
		unknown  *client.UnknownOutcomeError
		expired  *client.ExpiredError
		restored *client.RestoredError
	)
	p := unavailable
	switch {
	case errors.Is(err, client.ErrRejected):
		p = rejected
	case errors.As(err, &unknown):
		p = unknownOutcome
	case errors.Is(err, client.ErrForgotten):
		p = resultLost
	case errors.Is(err, client.ErrTooLarge):
		p = tooLarge
	case errors.Is(err, client.ErrQuery), errors.Is(err, client.ErrAnswerTooLong):
		p = queryFailed
	case errors.Is(err, client.ErrNoQuery), errors.Is(err, client.ErrNoEvents):
		p = unsupported
	case errors.Is(err, client.ErrWatchDenied):
		p = forbidden
	case errors.As(err, &expired):
		p = cursorExpired
		p.Cursor = new(expired.Oldest)
		p.Cursor.OrOldest = true // more events may expire before the reader is back
	case errors.As(err, &restored):
		p = cursorRestored
		p.Cursor = &restored.Common
	case errors.Is(err, client.ErrWithdrawn):
		p = withdrawn
	case errors.Is(err, client.ErrOtherCluster):
		p = cursorForeign
	}
	return p.with("%v", err)
}
