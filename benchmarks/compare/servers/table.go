package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// figure extracts one value from a result. It is 0 if it could not be measured.
type figure func(*benchmarks.Result) float64

func perSec(r *benchmarks.Result) float64     { return r.PerSec }
func p50(r *benchmarks.Result) float64        { return r.Latency.P50.Seconds() * 1e3 }
func p99(r *benchmarks.Result) float64        { return r.Latency.P99.Seconds() * 1e3 }
func busiestCPU(r *benchmarks.Result) float64 { return microsEach(r, r.Cost.BusiestCPU) }
func serversCPU(r *benchmarks.Result) float64 { return microsEach(r, r.Cost.System.CPU) }
func clientsCPU(r *benchmarks.Result) float64 { return microsEach(r, r.Cost.OwnCPU) }

// turnover returns how often the operations in flight were replaced during the measurement.
func turnover(r *benchmarks.Result) float64 {
	return float64(r.Done) / float64(max(r.Load.Clients*r.Load.Outstanding, 1))
}

func microsEach(r *benchmarks.Result, total time.Duration) float64 {
	return total.Seconds() * 1e6 / float64(max(r.Done, 1))
}

// measurement is the outcome of one turn.
type measurement struct {
	*benchmarks.Result
	milestones
}

// row holds all rounds of one system under one load.
type row struct {
	load, side, system string
	runs               []*benchmarks.Result

	milestones
	brief      int    // turns with writes that lacked a snapshot or a change of the leader
	failed     uint64 // operations that were not acknowledged
	firstError string
}

func (r *row) sorted(of figure) (all []float64) {
	for _, run := range r.runs {
		all = append(all, of(run))
	}
	slices.Sort(all)
	return all
}

func (r *row) median(of figure) float64 {
	all := r.sorted(of)
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
}

// withRange formats the median and the range of a figure.
func (r *row) withRange(of figure, digits int) string {
	all := r.sorted(of)
	return fmt.Sprintf("%.*f (%.*f to %.*f)", digits, r.median(of), digits, all[0], digits, all[len(all)-1])
}

// table has the rows in the order of their first results.
type table struct{ rows []*row }

func (t *table) add(load, side string, result *measurement) {
	i := slices.IndexFunc(t.rows, func(r *row) bool { return r.load == load && r.system == result.System })
	if i < 0 {
		i = len(t.rows)
		t.rows = append(t.rows, &row{load: load, side: side, system: result.System})
	}
	r := t.rows[i]
	r.runs = append(r.runs, result.Result)
	r.leaders += result.leaders
	r.snapshots += result.snapshots
	if result.Load.Reads == 0 && (result.leaders == 0 || result.snapshots == 0) {
		r.brief++
	}
	r.failed += result.Submitted - result.Acknowledged
	r.firstError = cmp.Or(r.firstError, result.FirstError)
}

func (t *table) write(w io.Writer) {
	t.writeFigures(w)
	if slices.ContainsFunc(t.rows, func(r *row) bool { return r.side == etcdName }) {
		t.writeRatios(w)
	}
	fmt.Fprintln(w)
	for _, r := range t.rows {
		if r.failed > 0 {
			fmt.Fprintf(w, "warning: %s, %s: %d operations failed: %s\n", r.load, r.system, r.failed, cmp.Or(r.firstError, "no answer"))
		}
		if r.side == ourName && r.brief > 0 {
			fmt.Fprintf(w, "warning: %s, %s: %d of %d turns lacked a snapshot or a hand-over; increase --for, or lower --keep and --keys\n",
				r.load, r.system, r.brief, len(r.runs))
		}
		if r.median(turnover) < 2 {
			fmt.Fprintf(w, "warning: %s, %s: the turns are too short for this latency; increase --warm and --for, or --keys for inserts\n", r.load, r.system)
		}
	}
}

func (t *table) writeFigures(w io.Writer) {
	fmt.Fprintln(w, "\nMedians with their ranges. CPU is processor time in µs per operation.")
	cells := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(cells, "load\tsystem\trounds\tops/s\tp50 ms\tp99 ms\tCPU busiest\tCPU servers\tCPU clients\tnew leaders\tsnapshots")
	for _, r := range t.rows {
		snapshots := "-"
		if r.side == ourName {
			snapshots = fmt.Sprint(r.snapshots)
		}
		fmt.Fprintf(cells, "%s\t%s\t%d\t%s\t%s\t%.2f\t%.1f\t%.1f\t%.1f\t%d\t%s\n", r.load, r.system, len(r.runs),
			r.withRange(perSec, 0), r.withRange(p50, 2), r.median(p99),
			r.median(busiestCPU), r.median(serversCPU), r.median(clientsCPU), r.leaders, snapshots)
	}
	_ = cells.Flush()
}

func (t *table) writeRatios(w io.Writer) {
	fmt.Fprintln(w, "\nThe medians of twothirds divided by those of etcd.")
	cells := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(cells, "load\tsystem\tops/s\tp50\tCPU busiest\tCPU servers")
	for _, r := range t.rows {
		if r.side == ourName {
			fmt.Fprintf(cells, "%s\t%s\t%s\t%s\t%s\t%s\n", r.load, r.system, t.ratio(r, perSec, slices.Max),
				t.ratio(r, p50, slices.Min), t.ratio(r, busiestCPU, slices.Min), t.ratio(r, serversCPU, slices.Min))
		}
	}
	_ = cells.Flush()
}

// ratio divides a row's median by the best one of etcd under the same load.
func (t *table) ratio(ours *row, of figure, best func([]float64) float64) string {
	var theirs []float64
	for _, r := range t.rows {
		if r.load == ours.load && r.side == etcdName && r.median(of) > 0 {
			theirs = append(theirs, r.median(of))
		}
	}
	if len(theirs) == 0 || ours.median(of) == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", ours.median(of)/best(theirs))
}
