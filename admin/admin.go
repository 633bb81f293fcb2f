// Package admin serves the status, the health checks and the metrics of a replica or a client over HTTP.
//
// twothirds.Open, Run and Start serve these routes at the admin address of node.toml. Use this package if your
// program calls pbft.Start, or has an HTTP server of its own.
//
//	/livez         200 unless the replica has stopped or hangs, and otherwise 503
//	/readyz        200 if the replica has caught up and can serve clients, and otherwise 503
//	/status        the replica's status as JSON, as soon as it has started; / redirects to it
//	/metrics       metrics in the format of Prometheus
//	/debug/pprof/  profiles of the process, if Config.Profiling is set
//
// The health checks follow etcd and Kubernetes: ?verbose lists each check, ?exclude=NAME skips one, and /readyz/NAME
// runs only one. docs/status.md describes the checks and the keys of the status.
//
// The texts of problems and the reason for a stop may quote users' data. Only a caller on loopback gets them, unless its
// request names another host or has a proxy's header such as X-Forwarded-For. Other callers get summaries.
//
// No route changes anything, and none authenticates its callers. Each route limits its rate by making requests wait, so
// that a flood does not slow the replica. A probe answers up to 500 requests a second, and any other route 50. A request
// that has waited for 5 s gets status 429. The server at the admin address keeps at most 64 connections, or fewer under
// a low limit on open files. A further connection closes the one that has been inactive for longest.
package admin

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/origin"
	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
	"github.com/twothirds-bft/twothirds/internal/server/statuspage"
	"github.com/twothirds-bft/twothirds/metrics"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Config says what a handler reports on. All fields are optional, and the functions must be safe for concurrent use.
type Config struct {
	// Replica returns the newest replica that the program has started, or nil while one starts. The process is then
	// live and not ready. If the field is nil, there is no /status and there are no checks of a replica.
	Replica func() *pbft.Replica
	// Starting says what the program is doing while Replica returns nil, such as "opening the log".
	Starting func() string
	// Ready holds further checks for /readyz.
	Ready []Check
	// Metrics serves /metrics. The default has the metrics of the replica and of the process; see metrics.Handler.
	Metrics http.Handler
	// Profiling enables /debug/pprof/. Profiles reveal details of the program and slow it while they are taken.
	Profiling bool
}

// The least time between two requests to a route, and how long a request waits for its turn.
const (
	checksEvery  = 2 * time.Millisecond
	reportsEvery = 20 * time.Millisecond
	patience     = 5 * time.Second
)

// New returns a handler for all routes. Mount it at "/", at single routes, or below a prefix with http.StripPrefix. It
// starts no goroutine and needs no closing. New panics if a check in cfg.Ready has no function, or if its name is
// invalid or taken.
func New(cfg Config) http.Handler {
	mux := http.NewServeMux()
	live, ready := cfg.checks()
	for _, p := range []*probe{{"livez", live}, {"readyz", ready}} {
		h := paced(checksEvery, p)
		mux.Handle("GET /"+p.name, h)
		mux.Handle("GET /"+p.name+"/{check...}", h)
	}
	if cfg.Replica != nil {
		mux.Handle("GET /status", paced(reportsEvery, cfg.status()))
		mux.Handle("GET /{$}", paced(checksEvery, http.HandlerFunc(toStatus)))
	}
	mux.Handle("GET /metrics", paced(reportsEvery, cfg.metrics()))
	if cfg.Profiling {
		mux.Handle("GET /debug/pprof/{profile...}", paced(reportsEvery, http.HandlerFunc(serveProfile)))
	}
	others := paced(checksEvery, mux)
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if _, pattern := mux.Handler(req); pattern == "" {
			others.ServeHTTP(w, req)
		} else {
			mux.ServeHTTP(w, req)
		}
	})
}

// paced lets one request pass in each interval. Each route has its own queue, so a flood of one delays no other.
func paced(every time.Duration, h http.Handler) http.Handler {
	pacer := adminserver.NewPacer(every)
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		ctx, cancel := context.WithTimeout(req.Context(), patience)
		defer cancel()
		if !pacer.Wait(ctx) {
			http.Error(w, "too many requests; try again later", http.StatusTooManyRequests)
			return
		}
		h.ServeHTTP(w, req)
	})
}

// starting returns the reason why there is no replica.
func (cfg *Config) starting() error {
	if cfg.Starting == nil {
		return errors.New("the replica is starting")
	}
	return errors.New("the replica is starting: " + cfg.Starting())
}

func (cfg *Config) metrics() http.Handler {
	switch {
	case cfg.Metrics != nil:
		return cfg.Metrics
	case cfg.Replica != nil:
		return metrics.Handler(metrics.NewReplicaCollector(cfg.Replica))
	}
	return metrics.Handler()
}

func (cfg *Config) status() http.Handler {
	var page statuspage.Page
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r := cfg.Replica()
		for ; r == nil; r = cfg.Replica() { // scripts take any answer for a status, and for the end of the start
			_ = http.NewResponseController(w).SetWriteDeadline(time.Time{}) // a start may outlast the server's write timeout
			if !adminserver.Pause(req.Context(), reportsEvery) {
				http.Error(w, cfg.starting().Error(), http.StatusServiceUnavailable)
				return
			}
		}
		report := page.Report(req.Context(), r)
		if !origin.Local(req) {
			report = report.Public()
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(report.Indented())
	})
}

// toStatus redirects to the status. Unlike http.Redirect it keeps the location relative, which also works below a prefix.
func toStatus(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Location", "status")
	w.WriteHeader(http.StatusFound)
	_, _ = io.WriteString(w, "See /status, /readyz, /livez and /metrics.\n")
}
