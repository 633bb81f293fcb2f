package metrics_test

import (
	"log"
	"net/http"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/twothirds-bft/twothirds/metrics"
	"github.com/twothirds-bft/twothirds/pbft"
)

// This example adds the metrics of a replica to the program's own.
func Example() {
	var replica atomic.Pointer[pbft.Replica] // after twothirds.Open, use Member.Replica in place of replica.Load
	prometheus.MustRegister(metrics.NewReplicaCollector(replica.Load), metrics.NewBuildCollector())

	http.Handle("/metrics", promhttp.Handler())
	log.Fatal(http.ListenAndServe("127.0.0.1:9100", nil))
}
