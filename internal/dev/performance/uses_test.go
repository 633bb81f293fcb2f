package performance

import (
	"fmt"
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/doctable"
)

func (m *manual) auction() {
	o := m.run("auction", "make bench-auction")
	table := doctable.Table{{"Load", "Calls/s", "Median latency", "p99 latency"}}
	for _, load := range []struct{ name, row string }{
		{"Bids from Go, 500 in flight", "bids from Go"},
		{"Bids over HTTP", "bids over HTTP"},
		{"Bids over HTTP with proofs", "bids with proofs"},
		{"Pages of 100 lots, 16 in flight", "pages alone"},
	} {
		n := o.row(`^` + load.row + ` (\d+) ([\d.]+) ms ([\d.]+) ms`)
		table.Add(load.name, amount(n[0]), millis(n[1]), millis(n[2]))
	}
	table.Add("A single bid", "", millis(o.number(`^a lone bid without a pause: ([\d.]+) ms`)), "")
	table.Add("A single bid after ten idle seconds", "", millis(o.number(`^a lone bid after a pause of 10s: ([\d.]+) ms`)), "")
	m.put(performancePage, "auction", shell(o.command), table)
}

func (m *manual) submit() {
	o := m.run("submit", "go test ./pbft -run '^$' -bench Submit -count 7")
	rate := func(name string) string {
		return spreadOf(o.numbers(`^BenchmarkSubmit/` + name + `(?:-\d+)? .*?([\d.]+) ops/s`)).String()
	}
	table := doctable.Table{{"Callers", "Operations/s", "With a head for each block"}}
	for _, load := range []struct{ callers, name string }{
		{"1", "lone"},
		{"1,000", "1000"},
	} {
		table.Add(load.callers, rate(load.name+"/plain"), rate(load.name+"/heads"))
	}
	m.put(performancePage, "submit", shell(o.command), table)
}

func (m *manual) regions() {
	const command = "twothirds bench --class C --regions world --clients-at virginia,oregon,ireland,tokyo,sydney " +
		"--clients 1 --outstanding 1 --for 120s"
	table := doctable.Table{{"Client in", "Virginia", "Oregon", "Ireland", "Tokyo", "Sydney (no replica)"}}
	for _, variant := range []struct{ title, name, flags string }{
		{"Median latency", "regions", ""},
		{"Median with `--home`", "regions-home", " --home"},
	} {
		latencies := m.run(variant.name, command+variant.flags).numbers(`clients-at=.* p50 ([\d.]+)ms`)
		require.Len(m.t, latencies, len(table[0])-1)
		row := []string{variant.title}
		for _, latency := range latencies {
			row = append(row, millis(latency))
		}
		table.Add(row...)
	}
	m.put(performancePage, "regions", shell(command), table)
}

func (m *manual) largeStates() {
	table := doctable.Table{
		{"Measurement"},
		{"Inserts/s"},
		{"Overwrites/s"},
		{"Snapshot under load, per GiB"},
		{"Start after a kill"},
		{"Peak resident memory"},
		{"Peak disk, in multiples of the state"},
	}
	var commands []string
	for _, mib := range []float64{960, 9600} {
		o := m.run(fmt.Sprint("state-", mib), fmt.Sprintf(`make large-voter ARGS="-state %v"`, mib))
		commands = append(commands, o.command)
		for i, cell := range largeState(o, mib) {
			table[i] = append(table[i], cell)
		}
	}
	m.put(performancePage, "large states", shell(commands...), table)
}

// largeState returns one column of the table.
func largeState(o output, mib float64) []string {
	rates := o.numbers(`(\d+) entries/s`) // for each tenth of the inserts, and then for the overwrites
	require.Len(o.t, rates, 11, o.dir)
	var perInsert float64
	for _, rate := range rates[:10] {
		perInsert += 1 / rate / 10
	}
	snapshots := o.matches(`: 1 snapshots took ([\d.]+) s each.* has (\d+) MiB`)
	newest := o.parse(snapshots[len(snapshots)-1])
	return []string{
		amount(mib) + " MiB",
		amount(1 / perInsert),
		amount(rates[10]),
		seconds(newest[0] / newest[1] * 1024),
		fmt.Sprint(o.number(`kill and restart (\d+) s`), " s"),
		amount(slices.Max(o.numbers(`resident (\d+) MiB`))) + " MiB",
		amount(slices.Max(o.numbers(`disk ([\d.]+) times`))),
	}
}
