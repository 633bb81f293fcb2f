package performance

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/doctable"
)

// besideEtcd returns the first rows of the README's comparison.
func (m *manual) besideEtcd() doctable.Table {
	deep := m.run("etcd-deep", `make compare-etcd ARGS="--for 75s --loads 64x128"`)
	single := m.run("etcd-single", `make compare-etcd ARGS="--for 35s --keys 5000 --keep 1MiB --loads 1000x1,16x1,16x1/reads,1x1"`)
	pages := m.run("etcd-pages", `make compare-etcd ARGS="--for 5s --loads 16x1/pages"`)
	headline := doctable.Table{{fmt.Sprint("On ", m.here().Cores, " shared cores"), "twothirds", "The other system"}}
	table := doctable.Table{{"Measurement", "twothirds", "etcd " + deep.matches(`etcd (\d+\.\d+\.\d+)`)[0][0]}}

	for _, r := range []struct {
		from                 output
		load, name, headline string
	}{
		{deep, "64x128", "Writes/s, 64 x 128", "Writes/s beside etcd, 64 clients with 128 in flight each"},
		{single, "1000x1", "Writes/s, 1,000 x 1", ""},
		{single, "16x1", "Writes/s, 16 x 1", "Writes/s beside etcd, 16 clients with one in flight each"},
		{single, "16x1/reads", "Linearizable reads/s, 16 x 1", ""},
		{pages, "16x1/pages", "Range reads/s of 100 entries, 16 x 1", ""},
	} {
		ours, theirs := r.from.spread(`^`+r.load+` twothirds \d+ `+withRange), r.from.spread(`^`+r.load+` etcd \d+ `+withRange)
		table.Add(r.name, ours.String(), theirs.String())
		if r.headline != "" {
			headline.Add(r.headline, amount(ours.median), amount(theirs.median))
		}
	}

	latency := func(system string) spread {
		return single.spread(`^1x1 ` + system + ` \d+ \d+ \(\d+ to \d+\) ` + withRange)
	}
	ours, theirs := latency("twothirds"), latency("etcd")
	table.Add("Median latency of a write, 1 x 1", ours.millis(), theirs.millis())
	headline.Add("Latency of a single write beside etcd", millis(ours.median), millis(theirs.median))

	memory := func(server string) string {
		return amount(slices.Max(deep.numbers(`[:,] `+server+`\d (\d+)`))) + " MiB"
	}
	table.Add("Most resident memory of a server after a run, 64 x 128", memory("replica"), memory("etcd"))

	m.put(performancePage, "etcd", shell(deep.command, single.command, pages.command), table)
	return headline
}

// besideCometBFT returns the last rows of the README's comparison.
func (m *manual) besideCometBFT() (headline doctable.Table) {
	indexed := m.run("cometbft-index", `make compare ARGS="--kvstore --index --loads 64x64 --for 15s"`)
	plain := m.run("cometbft",
		`make compare ARGS="--kvstore --systems twothirds-kvstore,cometbft-nogossip-kvstore --loads 64x16,64x64,64x256,64x512"`)
	light := m.run("cometbft-light", `make compare ARGS="--kvstore --loads 4x16/rate=20"`)
	best := func(o output, figure string) (ours, theirs spread) {
		n := o.row(`^` + figure + ` ` + withRange + ` .*? ` + withRange)
		return spread{n[0], n[1], n[2]}, spread{n[3], n[4], n[5]}
	}
	table := doctable.Table{{"Measurement", "twothirds", plain.matches(`(CometBFT v[\d.]+),`)[0][0]}}

	ours, theirs := best(indexed, "transactions/s")
	table.Add("Transactions/s with the index", ours.String(), theirs.String())
	headline.Add("Transactions/s beside CometBFT, both with an index of events", amount(ours.median), amount(theirs.median))

	ours, theirs = best(plain, "transactions/s")
	table.Add("Transactions/s without it", ours.String(), theirs.String())
	headline.Add("Transactions/s beside CometBFT, both without it", amount(ours.median), amount(theirs.median))

	ours, theirs = best(light, "p50 latency, ms")
	table.Add("Median latency at 20 transactions/s, without the index", ours.millis(), theirs.millis())

	m.put(performancePage, "cometbft", shell(indexed.command, plain.command, light.command), table)
	return headline
}

func (m *manual) clusterSizes() {
	const links = "--namespaces --bandwidth 25 --batch 128 --warm 4s --for 7s --out $OUT"
	const large = "replicas=16/bandwidth=4"
	var outputs []output
	var commands []string
	var results []*benchmarks.Result
	for i, flags := range []string{
		"--systems twothirds-signed,twothirds-signed-nodispersal,etcd --loads 8x128,8x128/replicas=7",
		"--systems cometbft-nogossip-patient --loads 16x128,8x128/replicas=7",
		"--systems twothirds-signed --loads 8x128/" + large,
		"--systems twothirds-signed-nodispersal --loads 2x32/" + large,
		"--systems etcd --loads 2x64/" + large,
	} {
		o := m.run(fmt.Sprint("sizes-", i+1), `make compare ARGS="`+links+" "+flags+`"`)
		outputs = append(outputs, o)
		commands = append(commands, strings.Replace(o.command, links, "$links", 1))
		results = append(results, o.results()...)
	}

	table := doctable.Table{{"Replicas", "Links", "twothirds", "Without dispersal", "etcd/raft", "CometBFT"}}
	for _, size := range []struct{ replicas, links string }{{"4", "25 Mbit/s"}, {"7", "25 Mbit/s"}, {"16", "4 Mbit/s"}} {
		rates := map[string][]float64{}
		for _, r := range results {
			if slices.Contains(strings.Split(r.System, "/"), "n="+size.replicas) {
				rates[columnOf(r)] = append(rates[columnOf(r)], r.PerSec)
			}
		}
		row := []string{size.replicas, size.links}
		for _, column := range table[0][len(row):] {
			if column == "CometBFT" && size.replicas == "16" { // a run has too few of its blocks
				row = append(row, "not measured")
				continue
			}
			require.Len(m.t, rates[column], 3, "the runs of %s with %s replicas", column, size.replicas)
			row = append(row, amount(spreadOf(rates[column]).median))
		}
		table.Add(row...)
	}

	m.draw("docs/throughput.svg", "links-256B.svg", outputs...)
	m.put(performancePage, "cluster sizes", table)
	setup := []string{"OUT=$PWD/results", `links="` + links + `"`}
	m.put(comparePage, "cluster sizes", shell(slices.Concat(setup, commands, []string{"go run ./cmd/twothirds report results"})...))
}

// columnOf returns the title of a result's system in the table of cluster sizes.
func columnOf(r *benchmarks.Result) string {
	switch {
	case strings.HasPrefix(r.System, "etcd"):
		return "etcd/raft"
	case strings.HasPrefix(r.System, "cometbft"):
		return "CometBFT"
	case strings.Contains(r.System, "dispersal"):
		return "Without dispersal"
	}
	return "twothirds"
}
