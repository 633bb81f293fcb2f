package httpgateway

import (
	"net/http"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/origin"
)

// admitOrigin reports whether a page of another, listed origin calls the API. If so, it lets that page read the
// response (CORS). It runs before all other checks, so that the page can read their problems too.
func (x *exchange) admitOrigin() bool {
	_, isAPI := routes[x.r.URL.Path]
	if !isAPI || len(x.g.cfg.AllowedOrigins) == 0 {
		return false
	}
	h := x.w.Header()
	page := x.r.Header.Get("Origin")
	h.Add("Vary", "Origin")
	if !slices.Contains(x.g.cfg.AllowedOrigins, page) || !origin.Cross(x.r) {
		return false
	}
	h.Set("Access-Control-Allow-Origin", page)
	h.Set("Access-Control-Expose-Headers", "Idempotent-Replayed, Retry-After")
	x.dropAmbientCredentials()
	return true
}

// dropAmbientCredentials removes the credentials that a browser adds by itself. To omit Access-Control-Allow-Credentials
// is not enough: a plain POST needs no preflight, so it would be executed, and only its response would be hidden.
func (x *exchange) dropAmbientCredentials() {
	x.r.Header = x.r.Header.Clone()
	x.r.Header.Del("Cookie")
	scheme, _, _ := strings.Cut(x.r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		x.r.Header.Del("Authorization")
	}
	if x.r.TLS != nil {
		x.r.TLS = new(*x.r.TLS)
		x.r.TLS.PeerCertificates, x.r.TLS.VerifiedChains = nil, nil
	}
}

// answerPreflight tells a browser what it may send to a route.
func (x *exchange) answerPreflight(method string) {
	h := x.w.Header()
	h.Set("Access-Control-Allow-Methods", method)
	h.Set("Access-Control-Allow-Headers", "Authorization, Cache-Control, Content-Type, Idempotency-Key, Last-Event-ID")
	h.Set("Access-Control-Max-Age", "7200") // Each request is checked anyway, so a cached answer grants nothing.
	x.w.WriteHeader(http.StatusNoContent)
}
