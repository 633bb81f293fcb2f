package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// wasting adds a faulty member, under which 239 intervals have 100 and 500 operations in turn.
func wasting(r *benchmarks.Result) {
	r.System += "/faulty=replicas:1,overstay"
	r.Faulty = &benchmarks.FaultyFigures{Parameters: "replicas=1,overstay", Wait: 31 * time.Second}
	const tenth = 100 * time.Millisecond
	for i := range 239 {
		from := time.Duration(i) * tenth
		r.Intervals = append(r.Intervals, benchmarks.Interval{From: from, To: from + tenth, Done: 100 + 400*int64(i%2)})
	}
}

func TestOverviewHasFaultsAndFaultyMembersOnOneScale(t *testing.T) {
	first := measured(4, 2, 1000, rate(1000), killed(300*time.Millisecond))
	first.Latency.Max = 320 * time.Millisecond
	repeated := measured(4, 2, 1000, rate(1000), killed(time.Second))

	figures := overviews([]*benchmarks.Result{first, repeated, measured(4, 2, 1000, rate(1000), wasting)})

	require.Len(t, figures, 1)
	require.Len(t, figures[0].rows, 1)
	fault, member := figures[0].rows[0][0], figures[0].rows[0][1]
	require.Equal(t, "killed-primary: longest wait 320 ms", fault.title)
	require.Equal(t, []mark{{1, 0, "fault begins"}, {2, 0, "fault ends"}}, fault.marks)
	require.Equal(t, "faulty throughout: longest wait 31 s", member.title)
	require.Len(t, member.lines[0].pieces[0], 119)
	require.Equal(t, xy{0.1, 3000}, member.lines[0].pieces[0][0])
	require.EqualValues(t, 3000, fault.y.to)
	require.EqualValues(t, 3000, member.y.to)
	require.Contains(t, figures[0].caption, "Panel 2: faulty replicas=1,overstay.")
}

func TestOverviewComparesOnlyLikeRuns(t *testing.T) {
	fault := measured(4, 2, 1000, killed(time.Second))
	for name, other := range map[string]*benchmarks.Result{
		"no fault":       measured(4, 2, 1000),
		"another load":   measured(4, 8, 1000, wasting),
		"another size":   measured(7, 2, 1000, wasting),
		"another commit": measured(4, 2, 1000, wasting, commit("fedcba")),
		"an unsafe run":  measured(4, 2, 1000, wasting, broken("they differ")),
	} {
		require.Empty(t, overviews([]*benchmarks.Result{fault, other}), name)
	}
}

func TestOverviewCountsAnOutageWithoutEnd(t *testing.T) {
	r := measured(4, 2, 1000, killed(2*time.Second))
	r.Submitted = r.Acknowledged + 1

	require.Equal(t, "killed-primary: longest wait 2 s", overviewPanel(r).title)
}
