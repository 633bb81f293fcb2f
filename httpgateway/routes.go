package httpgateway

import (
	"cmp"
	_ "embed"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/origin"
)

//go:embed openapi.json
var description []byte

// routes has the API by path. A route's function either responds or returns a problem.
var routes = map[string]struct {
	method string
	params []string
	serve  func(*exchange) *problem
}{
	"/v1/operations":   {http.MethodPost, []string{"proof"}, (*exchange).operation},
	"/v1/queries":      {http.MethodPost, []string{"challenge"}, (*exchange).query},
	"/v1/events":       {http.MethodGet, streamParams, (*exchange).events},
	"/v1/openapi.json": {http.MethodGet, nil, (*exchange).describe},
}

func (x *exchange) route() *problem {
	first, _, _ := strings.Cut(strings.TrimPrefix(x.r.URL.Path, "/"), "/")
	probe := first == "livez" || first == "readyz"
	listed := x.admitOrigin()
	preflight := listed && x.r.Method == http.MethodOptions
	if p := x.authorize(probe || preflight); p != nil {
		return p
	}
	if p := x.readBody(); p != nil {
		return p
	}
	if x.r.Method != http.MethodPost || first != "v1" {
		x.body = nil
		x.hold(0)
	}
	if probe || first == "metrics" {
		x.g.admin.ServeHTTP(x.w, x.r)
		return nil
	}
	route, ok := routes[x.r.URL.Path]
	if !ok {
		return x.static()
	}
	if preflight {
		x.answerPreflight(route.method)
		return nil
	}
	if !listed && origin.Cross(x.r) {
		return forbidden.with("a web page of another origin cannot use this gateway; let the gateway serve the page, or list its origin with --allow-origin")
	}
	if p := x.allow(route.method); p != nil {
		return p
	}
	var err error
	if x.params, err = url.ParseQuery(x.r.URL.RawQuery); err != nil {
		return badRequest.with("%v", err)
	}
	for name, values := range x.params {
		if !slices.Contains(route.params, name) || len(values) > 1 {
			return badRequest.with("the parameter %q is unknown or repeated; this route has %q", name, route.params)
		}
	}
	x.g.counts.request(x.r.URL.Path)
	x.identify()
	x.suspendWrites()
	return route.serve(x)
}

// authorize checks who calls. Probes and preflights are anonymous, because most load balancers and all browsers send
// them without credentials.
func (x *exchange) authorize(anonymous bool) *problem {
	if x.g.cfg.Authorize == nil {
		return x.requireOwnMachine()
	}
	if anonymous || x.g.cfg.Authorize(x.r) {
		return nil
	}
	x.w.Header().Add("WWW-Authenticate", `Bearer realm="twothirds"`)
	x.w.Header().Add("WWW-Authenticate", `Basic realm="twothirds"`)
	return unauthorized.with("send valid credentials in the Authorization header")
}

// requireOwnMachine takes the place of credentials.
func (x *exchange) requireOwnMachine() *problem {
	if !origin.Loopback(x.r.RemoteAddr) {
		return forbidden.with("without authentication, the gateway serves only its own machine")
	}
	hosts := x.g.cfg.AllowedHosts
	if err := cmp.Or(origin.CheckHost(x.r, hosts), origin.CheckProxy(x.r, hosts)); err != nil {
		return forbidden.with("%v; that proxy must then authenticate its callers, or else set --tokens", err)
	}
	return nil
}

func (x *exchange) allow(methods ...string) *problem {
	if slices.Contains(methods, x.r.Method) {
		return nil
	}
	x.w.Header().Set("Allow", strings.Join(methods, ", "))
	return wrongMethod.with("use %s", methods[0])
}

func (x *exchange) describe() *problem {
	x.hold(0)
	x.w.Header().Set("Content-Type", "application/json")
	_, _ = x.w.Write(description)
	return nil
}
