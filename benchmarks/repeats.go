package benchmarks

import (
	"fmt"
	"io"
	"math"
	"slices"
	"time"
)

// Kept returns the share of the earlier throughput that remained during the fault, up to the end of the run if the
// replicas did not recover.
func (f *FaultFigures) Kept() float64 {
	if f.End > f.Begin {
		return f.Between / max(f.Before, 1e-9)
	}
	return f.KeptSince()
}

// KeptSince returns that share after the end of the fault.
func (f *FaultFigures) KeptSince() float64 { return f.After / max(f.Before, 1e-9) }

// repeatedFigures lists the figures for comparing several runs of one load.
var repeatedFigures = []struct {
	name  string
	has   func(*Result) bool // whether a run has the figure; nil if every run does
	value func(*Result) float64
	text  func(float64) string
}{
	{"requests/s", nil, func(r *Result) float64 { return r.PerSec }, rounded},
	{"p50", nil, func(r *Result) float64 { return float64(r.Latency.P50) }, lasting},
	{"p99", nil, func(r *Result) float64 { return float64(r.Latency.P99) }, lasting},
	{"slowest", nil, func(r *Result) float64 { return float64(r.Latency.Max) }, lasting},
	{"CPU per request", nil, (*Result).cpuPerOp, lasting},
	{"busiest replica", hasBusiest, func(r *Result) float64 { return r.PerOp(float64(r.Cost.BusiestCPU)) }, lasting},
	{"reads/s", hasReads, func(r *Result) float64 { return r.Reads.PerSec }, rounded},
	{"read p50", hasReads, func(r *Result) float64 { return float64(r.Reads.Latency.P50) }, lasting},
	{"reads ordered", hasReads, func(r *Result) float64 { return r.ReadsOrdered }, percent},
	{"longest gap", nil, func(r *Result) float64 { return float64(r.Gap) }, lasting},
	{"retransmitted", nil, (*Result).repeated, percent},
	{"view changes", nil, func(r *Result) float64 { return r.known(float64(r.Views), "views") }, rounded},
	{"hand-overs", hasHandovers, func(r *Result) float64 { return float64(r.Handovers) }, rounded},
	{"gap after fault", hasFault, func(r *Result) float64 { return float64(r.Fault.Gap) }, lasting},
	{"retained in fault", hasFault, func(r *Result) float64 { return r.Fault.Kept() }, percent},
	{"retained after it", hasFault, func(r *Result) float64 { return r.Fault.KeptSince() }, percent},
	{"service lost", hasFault, func(r *Result) float64 { return float64(r.Fault.Lost) }, lasting},
	{"p99 recovery", hasFault, func(r *Result) float64 { return since(r.Fault.Recovery) }, lasting},
	{"unacknowledged", nil, func(r *Result) float64 { return float64(r.Submitted - r.Acknowledged) }, rounded},
}

func hasHandovers(r *Result) bool { return r.Handovers > 0 }
func hasFault(r *Result) bool     { return r.Fault != nil }
func hasReads(r *Result) bool     { return r.Reads != nil }
func hasBusiest(r *Result) bool   { return r.Cost.BusiestCPU > 0 }

// Repeats writes the median, lowest and highest figures of several runs of one load, as text.
func Repeats(w io.Writer, runs []*Result) {
	fmt.Fprintf(w, "  %d runs: %27s %14s %14s\n", len(runs), "median", "min", "max")
	for _, f := range repeatedFigures {
		if f.has != nil && slices.ContainsFunc(runs, func(r *Result) bool { return !f.has(r) }) {
			continue
		}
		median, least, most := spread(runs, f.value)
		if math.IsNaN(least) { // NaN sorts first
			fmt.Fprintf(w, "  %-20s %14s\n", f.name, "unknown")
			continue
		}
		fmt.Fprintf(w, "  %-20s %14s %14s %14s\n", f.name, f.text(median), f.text(least), f.text(most))
	}
}

// spread returns the median (the lower one of the middle two), the lowest and the highest value.
func spread(runs []*Result, value func(*Result) float64) (median, least, most float64) {
	var list []float64
	for _, r := range runs {
		list = append(list, value(r))
	}
	slices.Sort(list)
	return list[(len(list)-1)/2], list[0], list[len(list)-1]
}

// since maps a negative duration, which means never, to infinity.
func since(d time.Duration) float64 {
	if d < 0 {
		return math.Inf(1)
	}
	return float64(d)
}

func rounded(x float64) string { return fmt.Sprintf("%.0f", x) }

func percent(x float64) string { return fmt.Sprintf("%.1f %%", 100*x) }

func lasting(ns float64) string {
	if math.IsInf(ns, 1) {
		return "never"
	}
	return short(time.Duration(ns)).String()
}
