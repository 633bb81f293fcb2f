package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// faulted holds the results of one configuration, load and fault.
type faulted struct {
	config config
	point
}

// faultsOf groups the results in which a fault was injected during the measurement. It omits unsafe results.
func faultsOf(results []*benchmarks.Result) []faulted {
	var all []faulted
	for _, r := range results {
		if r.Unsafe != "" || r.Fault == nil || len(r.Intervals) == 0 {
			continue
		}
		i := slices.IndexFunc(all, func(f faulted) bool { return sameSetup(f.runs[0], r) && faultLabel(f.runs[0]) == faultLabel(r) })
		if i < 0 {
			i = len(all)
			all = append(all, faulted{config: configOf(r)})
		}
		all[i].runs = append(all[i].runs, r)
	}
	slices.SortStableFunc(all, func(a, b faulted) int {
		return cmp.Or(cmp.Compare(a.runs[0].Fault.Name, b.runs[0].Fault.Name), cmp.Compare(a.config.class, b.config.class), cmp.Compare(a.config.n, b.config.n))
	})
	return all
}

// setupOf returns the configuration of a result, without its faulty members.
func setupOf(r *benchmarks.Result) config {
	c := configOf(r)
	return *c.without("faulty")
}

// sameSetup reports whether two runs differ at most in their faults and seeds.
func sameSetup(a, b *benchmarks.Result) bool {
	c, d := setupOf(a), setupOf(b)
	l, m := &a.Load, &b.Load
	sameLoad := l.Clients == m.Clients && l.Outstanding == m.Outstanding && l.Rate == m.Rate && l.For == m.For
	return c.is(d) && c.n == d.n && sameLoad
}

// faultLabel returns the name of a result's fault, and its times unless they are the defaults. For faulty members, it
// returns their parameters.
func faultLabel(r *benchmarks.Result) string {
	if r.Fault == nil {
		return "faulty " + r.Faulty.Parameters
	}
	label := r.Fault.Name
	if r.Load.FaultAt != 0 {
		label += " after " + r.Load.FaultAt.String()
	}
	if r.Load.FaultFor != 0 {
		label += " for " + r.Load.FaultFor.String()
	}
	return label
}

func gap(r *benchmarks.Result) float64 { return float64(r.Fault.Gap) }

// typical returns the run with the median gap.
func (f *faulted) typical() *benchmarks.Result {
	m := f.median(gap)
	return f.runs[slices.IndexFunc(f.runs, func(r *benchmarks.Result) bool { return gap(r) == m })]
}

// faultFigures plots throughput and p99 latency over time for the typical run of each fault.
func faultFigures(all []faulted) []figure {
	var figures []figure
	for i, name := range labels(faultConfigs(all)) {
		f := &all[i]
		r := f.typical()
		c := &f.config
		title := fmt.Sprintf("%s: %s, %s, %s, %v, %s", plain(faultLabel(r)), name, benchmarks.ClassName(c.class), replicas(c.n), c.payload, loopOf(&r.Load))
		figures = append(figures, figure{
			name:    fileName("fault", fmt.Sprint(i+1), r.Fault.Name, c.system, "class"+c.class, replicas(c.n)),
			title:   title,
			rows:    [][]panel{{timePanel(r)}, {latencyPanel(r)}},
			caption: f.caption(r),
		})
	}
	return figures
}

// loss is a table row with the effect of one fault on one configuration.
type loss struct {
	Class, Fault, Config, Load                          string
	Payload                                             payload
	N, Runs                                             int
	Before, Retained, Gap, Worst, Lost, Recovery, Views string
}

func lossesOf(all []faulted) []loss {
	var rows []loss
	for i, name := range labels(faultConfigs(all)) {
		f := &all[i]
		gaps := f.sorted(gap)
		rows = append(rows, loss{
			Class: f.config.class, Fault: faultLabel(f.runs[0]), Config: name, Load: loopOf(f.load()), N: f.config.n, Payload: f.config.payload, Runs: len(f.runs),
			Before:   number(f.median(func(r *benchmarks.Result) float64 { return r.Fault.Before })),
			Retained: fmt.Sprintf("%.0f %%", 100*f.median(func(r *benchmarks.Result) float64 { return r.Fault.Kept() })), Gap: duration(f.median(gap)), Worst: duration(gaps[len(gaps)-1]),
			Lost:     duration(f.median(func(r *benchmarks.Result) float64 { return float64(r.Fault.Lost) })),
			Recovery: after(f.median(recovery)), Views: number(f.median(func(r *benchmarks.Result) float64 { return float64(r.Fault.Views) })),
		})
	}
	return rows
}

// recovery returns the recovery time, or infinity so that a run that never recovered sorts last.
func recovery(r *benchmarks.Result) float64 {
	if r.Fault.Recovery < 0 {
		return math.Inf(1)
	}
	return float64(r.Fault.Recovery)
}

// after formats a duration. A negative or infinite one means never.
func after(ns float64) string {
	if ns < 0 || math.IsInf(ns, 1) {
		return "never"
	}
	return duration(ns)
}

// faultConfigs returns the configurations without the kind of loop, which is shown with the load.
func faultConfigs(all []faulted) []config {
	var out []config
	for _, f := range all {
		out = append(out, *f.config.without("loop"))
	}
	return out
}

// faultMarks returns the marks for the fault, the gap and the recovery, in seconds.
func faultMarks(r *benchmarks.Result) []mark {
	f := r.Fault
	var marks []mark
	if from, to := longestGap(r); to > from {
		marks = append(marks, mark{from: from.Seconds(), to: to.Seconds(), label: "gap " + duration(float64(f.Gap))})
	}
	marks = append(marks, boundsOf(f)...)
	if f.Recovery > 0 {
		marks = append(marks, mark{from: (f.Begin + f.Recovery).Seconds(), label: "p99 recovered after " + duration(float64(f.Recovery))})
	}
	return marks
}

// boundsOf returns the marks for the beginning of a fault, and for its end if it has one.
func boundsOf(f *benchmarks.FaultFigures) []mark {
	marks := []mark{{from: f.Begin.Seconds(), label: "fault begins"}}
	if f.End > f.Begin {
		marks = append(marks, mark{from: f.End.Seconds(), label: "fault ends"})
	}
	return marks
}

// longestGap returns the longest run of intervals without a completed operation since the fault began.
func longestGap(r *benchmarks.Result) (from, to time.Duration) {
	var begin time.Duration
	open := false
	for _, v := range r.Intervals {
		switch {
		case v.To <= r.Fault.Begin || v.Done > 0:
			open = false
			continue
		case !open:
			begin, open = v.From, true
		}
		if v.To-begin > to-from {
			from, to = begin, v.To
		}
	}
	return from, to
}

func timeAxis(r *benchmarks.Result) axis {
	first, last := r.Intervals[0], r.Intervals[len(r.Intervals)-1]
	return axis{label: "seconds since the load began", from: first.From.Seconds(), to: last.To.Seconds(), format: digits}
}

func timePanel(r *benchmarks.Result) panel {
	p := throughputPanel(r, "completed, per 100 ms interval", 1)
	p.marks = faultMarks(r)
	return p
}

// throughputPanel plots the completed operations as a line with this name, and the rate of an open loop.
func throughputPanel(r *benchmarks.Result, name string, intervalsPerPoint int) panel {
	var points []xy
	for intervals := range slices.Chunk(r.Intervals, intervalsPerPoint) {
		if len(intervals) < intervalsPerPoint { // A shorter span varies far more, and would look like an event.
			break
		}
		span := benchmarks.Interval{From: intervals[0].From, To: intervals[len(intervals)-1].To}
		var done float64
		for _, v := range intervals {
			done += float64(v.Done)
		}
		points = append(points, xy{middle(span), done / (span.To - span.From).Seconds()})
	}
	p := panel{x: timeAxis(r), y: axis{label: "operations per second", format: number}}
	p.lines = []line{{name: name, pieces: pieces(p.x, p.y, points)}}
	if r.Load.Rate > 0 {
		p.lines = append(p.lines, line{name: "offered", color: 1, dashed: true, pieces: [][]xy{{{p.x.from, r.Load.Rate}, {p.x.to, r.Load.Rate}}}})
	}
	return p
}

func latencyPanel(r *benchmarks.Result) panel {
	var points []xy
	for _, v := range r.Intervals {
		points = append(points, xy{middle(v), float64(v.P99)})
	}
	p := panel{
		x:     timeAxis(r),
		y:     axis{label: "p99 latency", log: true, format: duration},
		marks: faultMarks(r),
	}
	for i := range p.marks {
		p.marks[i].label = "" // the upper panel has the labels
	}
	p.lines = []line{{name: "p99", color: 2, pieces: pieces(p.x, p.y, points)}}
	if before := float64(r.Fault.P99Before); before > 0 {
		limit := benchmarks.RecoveredWithin * before
		p.lines = append(p.lines, line{
			name: fmt.Sprintf("%g times the p99 before the fault", benchmarks.RecoveredWithin), color: 3, dashed: true,
			pieces: [][]xy{{{p.x.from, limit}, {p.x.to, limit}}},
		})
	}
	return p
}

func middle(v benchmarks.Interval) float64 { return (v.From + v.To).Seconds() / 2 }

// caption describes the plotted run and the range of all runs.
func (f *faulted) caption(r *benchmarks.Result) []string {
	x := r.Fault
	text := fmt.Sprintf("Replicas %v failed at %s. Longest gap: %s. View changes: %d. The p99 latency (limit: %g times the earlier %s) %s. Throughput was %s/s before the fault",
		x.Replicas, duration(float64(x.Begin)), duration(float64(x.Gap)), x.Views, benchmarks.RecoveredWithin, duration(float64(x.P99Before)), again(x.Recovery), number(x.Before))
	if x.End > x.Begin {
		text += fmt.Sprintf(", %s/s until it ended at %s (from then, the p99 %s)", number(x.Between), duration(float64(x.End)), again(x.RecoveryAfterEnd))
	}
	caption := []string{text + fmt.Sprintf(", and %s/s for the rest of the run.", number(x.After))}
	if len(f.runs) > 1 {
		gaps := f.sorted(gap)
		caption = append(caption, fmt.Sprintf("This is the median of %d runs with gaps from %s to %s.", len(f.runs), duration(gaps[0]), duration(gaps[len(gaps)-1])))
	}
	return append(caption, strings.Join(common([]config{f.config}), "; "))
}

func again(d time.Duration) string {
	switch {
	case d < 0:
		return "did not recover"
	case d == 0:
		return "recovered immediately"
	}
	return "recovered after " + duration(float64(d))
}

// loopOf describes the kind and size of a load.
func loopOf(l *benchmarks.Load) string {
	if l.Rate > 0 {
		return fmt.Sprintf("open loop at %s/s", number(l.Rate))
	}
	return fmt.Sprintf("closed loop of %d x %d", l.Clients, l.Outstanding)
}
