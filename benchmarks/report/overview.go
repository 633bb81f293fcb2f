package report

import (
	"fmt"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

const (
	overviewColumns     = 2
	overviewPanelHeight = 170
	overviewPoints      = 120 // in a panel, at most
)

// overviews plots throughput over time under several faults, with one figure for each configuration and load. A panel
// has the first run of its fault.
func overviews(results []*benchmarks.Result) (figures []figure) {
	var groups [][]*benchmarks.Result
	for _, r := range results {
		if r.Unsafe != "" || len(r.Intervals) == 0 || r.Fault == nil && r.Faulty == nil {
			continue
		}
		i := slices.IndexFunc(groups, func(g []*benchmarks.Result) bool { return sameSetup(g[0], r) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, nil)
		}
		if !slices.ContainsFunc(groups[i], func(earlier *benchmarks.Result) bool { return faultLabel(earlier) == faultLabel(r) }) {
			groups[i] = append(groups[i], r)
		}
	}
	for _, g := range groups {
		if len(g) > 1 {
			figures = append(figures, overview(len(figures)+1, g))
		}
	}
	return figures
}

func overview(number int, runs []*benchmarks.Result) figure {
	c := setupOf(runs[0])
	f := figure{
		name:        fileName("faults", fmt.Sprint(number)),
		title:       fmt.Sprintf("Throughput under faults: %s, %s, %v, %s", benchmarks.ClassName(c.class), replicas(c.n), c.payload, loopOf(&runs[0].Load)),
		panelHeight: overviewPanelHeight,
		caption:     append([]string{"Each panel has the first run of its fault."}, common([]config{c})...),
	}
	var panels []panel
	var highest float64
	for i, r := range runs {
		p := overviewPanel(r)
		panels = append(panels, p)
		highest = max(highest, slices.Max(p.values(func(v xy) float64 { return v.y }, false)))
		f.caption = append(f.caption, fmt.Sprintf("Panel %d: %s.", i+1, faultLabel(r)))
	}
	for i := range panels {
		panels[i].y.to = linearTicks(highest).to
	}
	f.rows = slices.Collect(slices.Chunk(panels, overviewColumns))
	return f
}

func overviewPanel(r *benchmarks.Result) panel {
	p := throughputPanel(r, "completed", (len(r.Intervals)+overviewPoints-1)/overviewPoints)
	if r.Fault == nil {
		p.title = overviewTitle("faulty throughout", r.Faulty.Wait)
		return p
	}
	p.title = overviewTitle(r.Fault.Name, longestWait(r))
	p.marks = boundsOf(r.Fault)
	return p
}

func overviewTitle(fault string, wait time.Duration) string {
	return fmt.Sprintf("%s: longest wait %s", plain(fault), duration(float64(wait)))
}

// longestWait returns the highest latency under a fault. An operation that was never answered may have none, so the gap
// then counts too.
func longestWait(r *benchmarks.Result) time.Duration {
	if r.Acknowledged < r.Submitted {
		return max(r.Latency.Max, r.Fault.Gap)
	}
	return r.Latency.Max
}
