package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// row holds the results of all rounds of one system.
type row struct {
	name string
	runs []*measured
}

// figure extracts one value from a result.
type figure func(*measured) float64

// median returns the median over the runs, or the lower middle value for an even number of runs.
func (r *row) median(of figure) float64 {
	return r.sorted(of)[(len(r.runs)-1)/2]
}

func (r *row) sorted(of figure) []float64 {
	var all []float64
	for _, run := range r.runs {
		all = append(all, of(run))
	}
	slices.Sort(all)
	return all
}

// spread returns the range of the values relative to their median.
func (r *row) spread(of figure) float64 {
	all := r.sorted(of)
	return (all[len(all)-1] - all[0]) / max(r.median(of), 1e-9)
}

func perSec(r *measured) float64 { return r.PerSec }
func p50(r *measured) float64    { return float64(r.Latency.P50) }
func p99(r *measured) float64    { return float64(r.Latency.P99) }
func views(r *measured) float64  { return float64(r.Views) }
func peak(r *measured) float64   { return float64(r.Latency.Max) }

// each divides a cost by the operations that completed.
func each(cost func(*benchmarks.Cost) float64) figure {
	return func(r *measured) float64 { return cost(&r.Cost) / float64(max(r.Done, 1)) }
}

var (
	cpu   = each(func(c *benchmarks.Cost) float64 { return c.CPU().Seconds() * 1e6 })
	wire  = each(func(c *benchmarks.Cost) float64 { return float64(c.System.WireBytes) })
	signs = each(func(c *benchmarks.Cost) float64 { return float64(c.System.Signed) })
	syncs = each(func(c *benchmarks.Cost) float64 { return float64(c.System.Syncs) })
)

// perBlock returns the average number of operations in a block.
func perBlock(r *measured) float64 {
	return float64(r.Cost.System.Executed) / float64(max(r.Cost.System.Blocks, 1))
}

// rows groups results by system, in order of first appearance.
func rows(results []*measured) []*row {
	var all []*row
	for _, r := range results {
		i := slices.IndexFunc(all, func(row *row) bool { return row.name == r.Name })
		if i < 0 {
			i = len(all)
			all = append(all, &row{name: r.Name})
		}
		all[i].runs = append(all[i].runs, r)
	}
	return all
}

// text writes the results as a table, followed by a description of each system's settings.
func text(w io.Writer, o *options, results []*measured) {
	if len(results) == 0 {
		return
	}
	l, all := &o.load, rows(results)
	loop := "closed loop"
	switch {
	case l.Rate > 0:
		loop = fmt.Sprintf("open loop at %g/s", l.Rate)
	case l.Batch != 1:
		loop += fmt.Sprintf(" (twothirds in batches of %d)", cmp.Or(l.Batch, benchmarks.BatchDefault))
	}
	if l.Reads > 0 {
		loop += strings.ReplaceAll(l.ReadsName(), "/", ", ")
	}
	if o.regions.Bandwidth > 0 {
		loop += fmt.Sprintf(", %g Mbit/s per replica", o.regions.Bandwidth)
	}
	if o.namespaces {
		loop += " between namespaces"
	}
	fmt.Fprintf(w, "\n%d replicas, %s, %d clients x %d outstanding, %d B, fault %q, %v after %v, median of %d rounds\n%s\n\n",
		o.replicas, loop, l.Clients, l.Outstanding, l.Payload, o.fault, l.For, l.Warm, len(all[0].runs), results[0].Machine)
	table(w, all)
	if l.Reads > 0 {
		readsTable(w, all)
	}
	for _, r := range all {
		fmt.Fprintf(w, "\n%s, %s\n", r.name, benchmarks.ClassName(r.runs[0].Class))
		for _, line := range r.runs[0].About {
			fmt.Fprintln(w, " ", line)
		}
	}
}

func table(w io.Writer, all []*row) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(t, "system\treq/s\tspread\ttwothirds/this\tsigned/this\tp50\tp99\tpeak\tCPU us/req\treq/batch\twire B/req\tsyncs/req\tsigned/req\tview changes\tsafe\t")
	for _, r := range all {
		ratios := r.ratio(all, ours[0].name) + "\t" + r.ratio(all, ours[len(ours)-1].name)
		_, _ = fmt.Fprintf(t, "%s\t%.0f\t%.0f%%\t%s\t%v\t%v\t%v\t%.1f\t%.0f\t%s\t%s\t%s\t%s\t%s\t\n", r.name, r.median(perSec), 100*r.spread(perSec), ratios,
			latency(r.median(p50)), latency(r.median(p99)), latency(r.median(peak)), r.median(cpu), r.median(perBlock),
			counted("%.0f", r.median(wire)), counted("%.4f", r.median(syncs)), counted("%.4f", r.median(signs)), r.viewChanges(), r.safe())
	}
	_ = t.Flush()
}

// ratio returns the throughput of the named system relative to r's, or a dash if that system was not measured.
func (r *row) ratio(all []*row, name string) string {
	i := slices.IndexFunc(all, func(r *row) bool { return r.name == name })
	if i < 0 {
		return "-"
	}
	return fmt.Sprintf("%.2fx", all[i].median(perSec)/max(r.median(perSec), 1e-9))
}

// readsTable writes the separate figures of reads and writes.
func readsTable(w io.Writer, all []*row) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(t, "\nsystem\treads/s\tp50\tp99\twrites/s\tp50\tp99\treads ordered\t")
	for _, r := range all {
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\t%.1f%%\t\n", r.name,
			r.part(func(m *measured) *benchmarks.Part { return m.Reads }), r.part(func(m *measured) *benchmarks.Part { return m.Writes }),
			100*r.median(func(m *measured) float64 { return m.ReadsOrdered }))
	}
	_ = t.Flush()
}

// part returns the cells with the rate and the latencies of either reads or writes.
func (r *row) part(of func(*measured) *benchmarks.Part) string {
	return fmt.Sprintf("%.0f\t%v\t%v", r.median(func(m *measured) float64 { return of(m).PerSec }),
		latency(r.median(func(m *measured) float64 { return float64(of(m).Latency.P50) })),
		latency(r.median(func(m *measured) float64 { return float64(of(m).Latency.P99) })))
}

// latency rounds a time to 1 µs if it is below 1 ms, and otherwise to 10 µs.
func latency(ns float64) time.Duration {
	if d := time.Duration(ns); d < time.Millisecond {
		return d.Round(time.Microsecond)
	}
	return time.Duration(ns).Round(10 * time.Microsecond)
}

// counted formats a figure, or returns a dash if the system does not report it.
func counted(format string, x float64) string {
	if x == 0 {
		return "-"
	}
	return fmt.Sprintf(format, x)
}

// viewChanges returns the most changes of the leader in one run. CometBFT has a new proposer for every block.
func (r *row) viewChanges() string {
	if strings.HasPrefix(r.name, "cometbft") {
		return "-"
	}
	return fmt.Sprint(slices.Max(r.sorted(views)))
}

// safe summarizes the safety checks of all runs, and notes lagging replicas and failed operations.
func (r *row) safe() string {
	for _, run := range r.runs {
		if run.Unsafe != "" {
			return "NO"
		}
		if run.Behind != "" {
			return "yes, but behind"
		}
		if run.Failed > 0 {
			return "yes, with errors"
		}
	}
	return "yes"
}
