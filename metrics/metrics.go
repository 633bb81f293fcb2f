// Package metrics exports the metrics of replicas, clients and gateways to Prometheus. Packages pbft and client do not
// import the Prometheus client. docs/metrics.md lists the metrics, and docs/monitoring.md the alerts.
//
// Register the collectors with your own registry, or pass them to [Handler]. A collector reads its values when it is
// scraped, and never waits for the protocol, a write to the disk or the application.
package metrics

import (
	"net/http"
	"runtime"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/version"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// scrapesMax bounds the scrapes that a Handler serves at once. Further ones get status 503.
const scrapesMax = 16

// Handler returns a handler that serves the metrics of the collectors, of the build, of the Go runtime and of the
// process from a registry of its own. It panics if two collectors conflict.
func Handler(list ...prometheus.Collector) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(NewBuildCollector(), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	registry.MustRegister(list...)
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: scrapesMax})
}

// NewBuildCollector returns a collector of twothirds_build_info. A registry needs only one, however many replicas and
// clients it describes.
func NewBuildCollector() prometheus.Collector {
	return collector{buildMetrics, func(out sink) {
		v := version.Get()
		out.value(buildInfo, 1, v.Version, v.Commit, runtime.Version())
	}}
}

// collector is a prometheus.Collector that calls a function for each scrape.
type collector struct {
	described *group // nil for an unchecked collector
	collect   func(sink)
}

// Describe implements prometheus.Collector.
func (c collector) Describe(out chan<- *prometheus.Desc) {
	if c.described == nil {
		return
	}
	for _, m := range c.described.list {
		out <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) { c.collect(sink{out: out}) }

// sink takes the samples of one scrape.
type sink struct {
	out    chan<- prometheus.Metric
	shared []string // the values of the labels of the group
}

func (s sink) labels(own []string) []string {
	return append(append([]string(nil), s.shared...), own...)
}

func (s sink) value(m *metric, v float64, labels ...string) {
	kind := prometheus.GaugeValue
	if m.kind == counter {
		kind = prometheus.CounterValue
	}
	s.out <- prometheus.MustNewConstMetric(m.desc, kind, v, s.labels(labels)...)
}

func (s sink) flag(m *metric, set bool, labels ...string) {
	if set {
		s.value(m, 1, labels...)
	} else {
		s.value(m, 0, labels...)
	}
}

func (s sink) histogram(m *metric, h *measure.Histogram, labels ...string) {
	count, sum, buckets := h.Read()
	s.out <- prometheus.MustNewConstHistogram(m.desc, count, sum, buckets, s.labels(labels)...)
}

func id(r message.ReplicaID) string { return strconv.FormatUint(uint64(r), 10) }
