package metrics

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
)

// NewClientCollector returns a collector of a client's metrics. To register several clients with one registry, give
// each a label of your own through [prometheus.WrapRegistererWith].
func NewClientCollector(c *client.Client) prometheus.Collector {
	m := measure.OfClient(c)
	return collector{clientMetrics, func(out sink) {
		s := c.Status()
		out.value(clientOperations, float64(s.Stats.Done))
		out.value(clientUnknown, float64(s.Stats.Abandoned))
		out.histogram(clientLatency, &m.Operations)
		out.value(clientWaiting, float64(s.Queued), "queued")
		out.value(clientWaiting, float64(s.Outstanding), "outstanding")
		out.value(clientReads, float64(s.Reads.Answered), "unordered")
		out.value(clientReads, float64(s.Reads.Ordered), "ordered")
		out.histogram(clientReadTimes, &m.Reads)
		out.value(clientRequests, float64(s.Stats.Sent))
		out.value(clientResent, float64(s.Stats.Retransmitted))
		out.value(clientBusy, float64(s.Stats.Busy))
		out.value(clientSessions, float64(s.Stats.Sessions))
		out.flag(clientRefused, errors.Is(s.Refusal, client.ErrKeyNotAllowed), "key_not_allowed")
		out.flag(clientRefused, errors.Is(s.Refusal, client.ErrConnectionLimit), "connection_limit")
		out.flag(clientRefused, errors.Is(s.Refusal, client.ErrSessionsFull), "sessions_full")
		out.flag(clientRefused, errors.Is(s.Refusal, client.ErrKeyInUse), "key_in_use")
		for _, r := range s.Replicas {
			out.flag(clientConnected, r.Connected, id(r.ID))
			out.value(clientDisagreed, float64(r.Disagreed), id(r.ID))
		}
	}}
}

// GatewayStats are the counters of a gateway, a server that passes its clients' commands to a cluster. The result of
// Stats of the Redis gateway in examples/kv/gateway can be converted to it.
type GatewayStats struct {
	Connections       int    // open now
	Accepted, Refused uint64 // connections
	Commands          uint64 // executed by the cluster
	Operations        uint64 // batches of commands that were sent as operations
	Queries           uint64 // batches that were sent as queries
	Failed            uint64 // batches that ended with an error
}

// NewGatewayCollector returns a collector of a gateway's metrics. It calls stats for each scrape, possibly from several
// goroutines. The collector of the gateway's client has the latencies.
func NewGatewayCollector(stats func() GatewayStats) prometheus.Collector {
	return collector{gatewayMetrics, func(out sink) {
		s := stats()
		out.value(gatewayConnections, float64(s.Connections))
		out.value(gatewayAccepted, float64(s.Accepted))
		out.value(gatewayRefused, float64(s.Refused))
		out.value(gatewayCommands, float64(s.Commands))
		out.value(gatewayBatches, float64(s.Operations), "operation")
		out.value(gatewayBatches, float64(s.Queries), "query")
		out.value(gatewayFailed, float64(s.Failed))
	}}
}

// HTTPGatewayStats are the counters of an HTTP gateway. Package httpgateway serves them at /metrics.
type HTTPGatewayStats struct {
	Requests, Problems          map[string]uint64 // by route, and by type
	Connections, Calls, Streams int               // open now
	KeyBytes, KeyBytesMax       uint64            // of the stored idempotency keys
	KeyFailures                 map[string]uint64 // of their store, by reason
	Held                        uint64            // calls that had to wait because their source was over its share
}

// NewHTTPGatewayCollector is like [NewGatewayCollector], for an HTTP gateway.
func NewHTTPGatewayCollector(stats func() HTTPGatewayStats) prometheus.Collector {
	return collector{httpMetrics, func(out sink) {
		s := stats()
		for route, n := range s.Requests {
			out.value(httpRequests, float64(n), route)
		}
		for kind, n := range s.Problems {
			out.value(httpProblems, float64(n), kind)
		}
		for reason, n := range s.KeyFailures {
			out.value(httpKeyFailures, float64(n), reason)
		}
		out.value(httpConnections, float64(s.Connections))
		out.value(httpCalls, float64(s.Calls))
		out.value(httpHeld, float64(s.Held))
		out.value(httpStreams, float64(s.Streams))
		out.value(httpKeyBytes, float64(s.KeyBytes))
		out.value(httpKeyBytesMax, float64(s.KeyBytesMax))
	}}
}
