package setup

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/proto"

	"github.com/twothirds-bft/twothirds/admin"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
	"github.com/twothirds-bft/twothirds/metrics"
	"github.com/twothirds-bft/twothirds/pbft"
)

// AdminSettings returns the settings of the admin server.
func (f *NodeFile) AdminSettings() adminserver.Settings {
	return adminserver.Settings{Address: f.Admin, Cert: f.AdminCert, Key: f.AdminKey, ClientCA: f.AdminClientCA, Profiling: f.AdminProfiling}
}

// Routes is what an admin server serves. ServeAdmin makes Config.Metrics from the collectors and its own.
type Routes struct {
	admin.Config
	Collectors []prometheus.Collector
	Hosts      []string // the names that a proxy passes on
}

// ServeAdmin starts the admin server that a configuration file describes. It returns nil if there is no admin address.
// Each function in extend adds to the routes.
func ServeAdmin(file string, s adminserver.Settings, routes Routes, log *slog.Logger, extend ...func(http.Handler) http.Handler) (*adminserver.Server, error) {
	if s.Address == "" {
		return nil, nil
	}
	certificates, err := s.TLS()
	if err != nil {
		return nil, &configfile.Error{File: file, What: err.Error()}
	}
	l, err := listen(file, "admin", string(s.Address))
	if err != nil {
		return nil, err
	}
	routes.Profiling, log = s.Profiling, cmp.Or(log, slog.Default())
	if s.Profiling && s.ClientCA == "" && !s.Address.Loopback() {
		log.Warn("anyone who can reach the admin address can take profiles; set admin_client_ca or remove admin_profiling", "admin", s.Address)
	}
	routes.Metrics = metrics.Handler(append(routes.Collectors, metrics.NewCertificateCollector(certificates.Stats))...)
	h := admin.New(routes.Config)
	for _, f := range extend {
		h = f(h)
	}
	return adminserver.Serve(l, certificates, refusePages(l.Addr(), routes.Hosts, h), log), nil
}

func refusePages(listen net.Addr, hosts []string, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if err := admin.CheckCaller(listen, req, hosts); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, req)
	})
}

// stage is what the admin server of a replica reports on: a running replica, or a step of its start.
type stage struct {
	replica atomic.Pointer[pbft.Replica]
	step    atomic.Pointer[step]
	app     atomic.Pointer[pbft.Application] // that of the replica; it is stored first
}

type step struct {
	what  string
	since clock.Instant
}

// begin announces a step of a start.
func (s *stage) begin(what string) {
	s.step.Store(&step{what, clock.System().Now()})
	s.replica.Store(nil)
}

func (s *stage) describe() string {
	now := s.step.Load()
	return fmt.Sprintf("%s (for %v)", now.what, clock.System().Now().Sub(now.since).Round(clock.Second))
}

// applicationMetrics collects the metrics of a running replica's application.
type applicationMetrics struct{ at *stage }

// Describe leaves the collector unchecked, because the application does not exist yet.
func (applicationMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m applicationMetrics) Collect(out chan<- prometheus.Metric) {
	r := m.at.replica.Load()
	if r == nil || r.Err() != nil {
		return
	}
	app := *m.at.app.Load()
	measures := measure.OfReplica(r)
	// StoreOf would race with an application that replaces its store.
	if store, ok := measures.State().(Store); ok && store.Metrics() != nil {
		measures.CallHook("Metrics", func() { collectOwn(store.Metrics(), out) })
	}
	if c, ok := app.(prometheus.Collector); ok {
		collectOwn(c, out)
	}
}

// collectOwn omits the metrics of the Go runtime and of the process, which Prometheus's default registry has. The admin
// server has them too, and a duplicate would fail the whole scrape.
func collectOwn(c prometheus.Collector, out chan<- prometheus.Metric) {
	served := make(map[string]bool)
	for _, d := range receiveAll(describeRuntime) {
		served[d.String()] = true
	}
	for _, m := range receiveAll(c.Collect) {
		if !served[m.Desc().String()] {
			out <- evaluate(m)
		}
	}
}

// evaluated is a metric whose value has been read.
type evaluated struct {
	prometheus.Metric

	value dto.Metric
	err   error
}

// evaluate reads a metric now, so that the caller gets the panic of a function such as that of a prometheus.GaugeFunc.
func evaluate(m prometheus.Metric) *evaluated {
	e := &evaluated{Metric: m}
	e.err = m.Write(&e.value)
	return e
}

// Write implements prometheus.Metric.
func (e *evaluated) Write(out *dto.Metric) error {
	proto.Merge(out, &e.value)
	return e.err
}

func describeRuntime(out chan<- *prometheus.Desc) {
	collectors.NewGoCollector().Describe(out)
	collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}).Describe(out)
}

// receiveAll returns what a function sends. That runs in the caller's goroutine, which therefore gets any panic.
func receiveAll[T any](send func(chan<- T)) []T {
	values, result := make(chan T), make(chan []T, 1)
	go func() {
		var all []T
		for v := range values {
			all = append(all, v)
		}
		result <- all
	}()
	func() {
		defer close(values)
		send(values)
	}()
	return <-result
}

// serveAdmin starts the replica's admin server.
func (n *Node) serveAdmin(s *stage, hosts []string, log *slog.Logger) (*adminserver.Server, error) {
	var extend []func(http.Handler) http.Handler
	if n.Instruments != nil {
		extend = append(extend, n.Instruments.Route)
	}
	routes := Routes{
		Config:     admin.Config{Replica: s.replica.Load, Starting: s.describe},
		Collectors: []prometheus.Collector{metrics.NewReplicaCollector(s.replica.Load), applicationMetrics{s}},
		Hosts:      hosts,
	}
	return ServeAdmin(n.File, n.Settings.AdminSettings(), routes, log, extend...)
}
