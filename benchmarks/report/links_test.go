package report

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

func TestLinkFigures(t *testing.T) {
	// 2.048 Mbit/s carry 1,000 operations of 256 bytes in a second.
	on := func(system string, n int, megabits float64) func(*benchmarks.Result) {
		return named(fmt.Sprintf("%s/n=%d/place=namespaces/bandwidth=%g", system, n, megabits))
	}
	results := []*benchmarks.Result{
		measured(5, 1, 1000, on("twothirds", 5, 20.48), class("A")),
		measured(5, 8, 6000, on("twothirds", 5, 20.48), class("A")),
		measured(5, 1, 2000, on("etcd", 5, 20.48)),
		measured(11, 1, 500, on("twothirds", 11, 2.048), class("A")),
		measured(11, 1, 90, on("etcd", 11, 2.048), loadFault("silent")),
		measured(11, 1, 90, on("etcd", 11, 0)),
		measured(11, 1, 90, named("etcd/n=11/bandwidth=2.048")),
	}
	require.Empty(t, linkFigures(seriesOf(results[:3])), "one size is no curve")

	figures := linkFigures(seriesOf(results))
	require.Len(t, figures, 1)
	p, lines := figures[0].rows[0][0], make(map[string][]xy)
	for _, l := range p.lines {
		lines[l.name] = l.pieces[0]
	}
	require.Equal(t, map[string][]xy{
		"twothirds":                          {{5, 60}, {11, 50}},
		"etcd":                               {{5, 20}},
		"limit of the link":                  {{5, 100}, {11, 100}},
		"limit if a leader sends n-1 copies": {{5, 25}, {11, 10}},
	}, lines)
	require.Equal(t, "11 (2.048 Mbit/s)", p.x.format(11))
}
