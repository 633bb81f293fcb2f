package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// CertificateStats describes a certificate that a TLS server uses.
type CertificateStats struct {
	Role           string // unique in a collector, such as "server" or "client_ca"
	Expires        time.Time
	Expiring       bool   // it must be replaced now
	ReloadFailures uint64 // failed attempts to read its files again
}

// NewCertificateCollector returns a collector of the metrics on which the alerts for certificates rely. It calls stats
// for each scrape, possibly from several goroutines.
func NewCertificateCollector(stats func() []CertificateStats) prometheus.Collector {
	return collector{certificateMetrics, func(out sink) {
		for _, s := range stats() {
			out.value(certificateExpiry, float64(s.Expires.Unix()), s.Role)
			out.flag(certificateExpiring, s.Expiring, s.Role)
			out.value(certificateFailures, float64(s.ReloadFailures), s.Role)
		}
	}}
}
