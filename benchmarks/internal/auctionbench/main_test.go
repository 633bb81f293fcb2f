package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func TestRows(t *testing.T) {
	r := &benchmarks.Result{PerSec: 80, Done: 800, Acknowledged: 1000, Latency: benchmarks.Latency{P50: time.Millisecond, P99: time.Second}}
	used := usage{replica: time.Second, gateway: time.Second / 4, snapshots: 3, placed: 750, refused: 250}
	var out strings.Builder

	printRows(&out, []stream{{name: "bids"}}, []*benchmarks.Result{r}, used)
	require.Equal(t, strings.Fields("bids 80 1.0 ms 1000.0 ms 1000 µs 250 µs 25.0 % 3"), strings.Fields(out.String()))

	out.Reset()
	used.snapshots = 0
	printRows(&out, []stream{{name: "bids", rate: 100}, {name: "pages"}}, []*benchmarks.Result{r, r}, used)
	require.NotContains(t, out.String(), "µs")
	require.Contains(t, out.String(), "did not keep up")
	require.Contains(t, out.String(), "too short")
}

func TestAllLoads(t *testing.T) {
	longtest.Only(t)
	var out strings.Builder
	o := options{loads: allLoads, length: 200 * time.Millisecond, pause: time.Millisecond, pauses: 1, calls: 1, keep: 2 << 20}

	require.NoError(t, run(t.Context(), o, &out))

	require.Regexp(t, "(?s)from Go.*over HTTP.*with proofs.*beside pages.*beside bids.*pages alone.*times as long", out.String())
}
