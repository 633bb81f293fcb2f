package abci

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/node"
	"github.com/twothirds-bft/twothirds/pbft"
)

// withMetrics makes the adapter's application a prometheus.Collector, which twothirds.Run serves. It embeds the
// concrete types, so that the engine still finds their optional methods.
func withMetrics(app pbft.Application, n *node.Node) pbft.Application {
	collector := prometheus.CollectorFunc(func(out chan<- prometheus.Metric) { collect(out, n) })
	switch app := app.(type) {
	case chain.Snapshotting:
		return struct {
			chain.Snapshotting
			prometheus.Collector
		}{app, &collector}
	case *chain.Machine:
		return struct {
			*chain.Machine
			prometheus.Collector
		}{app, &collector}
	}
	return app
}

func collect(out chan<- prometheus.Metric, n *node.Node) {
	s, pool := n.Status(), n.MempoolUsage()
	if !s.Ready {
		return
	}
	gauge := func(name string, value float64, help string) {
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc("twothirds_abci_"+name, help, nil, nil), prometheus.GaugeValue, value)
	}
	gauge("height", float64(s.Height), "The last height that is committed here and confirmed.")
	gauge("height_timestamp_seconds", float64(s.Time.Unix()), "The time of that height, in seconds since 1970.")
	gauge("earliest_height", float64(s.Earliest), "The first height that the journal retains.")
	gauge("validators", float64(len(s.Current.List())), "Validators of the next height.")
	gauge("validator_power", float64(s.Current.Power(s.Self)), "The power of this replica among those validators.")
	gauge("voters_differ", oneIf(s.Members), "1 if the engine's voters are not the validators. The route status says why.")
	gauge("proposals_held", oneIf(s.Held), "1 if the replica proposes nothing. The route status says why.")
	gauge("mempool_transactions", float64(pool.Txs), "Transactions in the mempool, including those that wait for CheckTx.")
	gauge("mempool_transactions_limit", float64(pool.TxsMax), "Transactions that the mempool can hold.")
	gauge("mempool_bytes", float64(pool.Bytes), "Size of the transactions in the mempool.")
	gauge("mempool_limit_bytes", float64(pool.BytesMax), "The size at which the mempool is full.")
}

func oneIf(problem error) float64 {
	if problem != nil {
		return 1
	}
	return 0
}
