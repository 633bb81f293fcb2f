package soak

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"
)

// growthMax is how far the peak of a resource in the last third of a run may be above that in the second.
const growthMax = 1.2

// A gauge keeps the peak of each resource, and all latencies, for each third of a run.
type gauge struct {
	began  time.Time
	length time.Duration

	mu        sync.Mutex
	peaks     map[string][3]float64
	latencies [3][]time.Duration
	longest   [3]struct{ call, at time.Duration }
}

func newGauge(length time.Duration) *gauge {
	return &gauge{began: time.Now(), length: length, peaks: map[string][3]float64{}}
}

func (g *gauge) third() int { return min(2, int(3*time.Since(g.began)/g.length)) }

func (g *gauge) note(resource string, value float64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	peaks, i := g.peaks[resource], g.third()
	peaks[i] = max(peaks[i], value)
	g.peaks[resource] = peaks
}

// observe notes an operation. Its latency includes the wait behind the user's earlier operations, and its call does not.
// So the two tell a pause of the cluster from a machine that cannot keep up.
func (g *gauge) observe(latency, call time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := g.third()
	g.latencies[i] = append(g.latencies[i], latency)
	if l := &g.longest[i]; call > l.call {
		l.call, l.at = call, time.Since(g.began)
	}
}

// replicaMetrics are the resources that a replica reports. The goal of the garbage collector follows the live heap, so
// it shows a leak sooner than the resident memory does.
var replicaMetrics = []struct {
	resource, metric string
	unit             float64
}{
	{"resident MiB", "process_resident_memory_bytes", 1 << 20},
	{"heap goal MiB", "go_memstats_next_gc_bytes", 1 << 20},
	{"goroutines", "go_goroutines", 1},
	{"descriptors", "process_open_fds", 1},
}

// noteReplica takes a sample from a replica's metrics and directory.
func (g *gauge) noteReplica(id int, metrics []byte, dir string) error {
	for _, m := range replicaMetrics {
		match := regexp.MustCompile(`(?m)^` + m.metric + ` (\S+)$`).FindSubmatch(metrics)
		if match == nil {
			return fmt.Errorf("replica %d has no metric %s", id, m.metric)
		}
		value, err := strconv.ParseFloat(string(match[1]), 64)
		if err != nil {
			return err
		}
		g.note(fmt.Sprintf("%s, replica %d", m.resource, id), value/m.unit)
	}
	g.note(fmt.Sprint("disk MiB, replica ", id), float64(diskUsage(dir))/(1<<20))
	return nil
}

// noteClients takes a sample of this process.
func (g *gauge) noteClients() error {
	open, err := os.ReadDir("/proc/self/fd")
	g.note("descriptors, clients", float64(len(open)))
	g.note("goroutines, clients", float64(runtime.NumGoroutine()))
	return err
}

func diskUsage(dir string) (bytes int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // files come and go
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return bytes
}

// growing returns the resources that have not levelled off.
func (g *gauge) growing() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(g.peaks)), func(resource string) bool {
		return g.peaks[resource][2] <= growthMax*g.peaks[resource][1]
	})
}

// table returns the peaks and the latencies of each third.
func (g *gauge) table() string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	row := func(name string, v [3]float64) {
		fmt.Fprintf(w, "%s\t%.1f\t%.1f\t%.1f\t%+.0f%%\n", name, v[0], v[1], v[2], 100*(v[2]/v[1]-1))
	}
	fmt.Fprintln(w, "\tfirst third\tsecond\tlast\tchange")
	for _, resource := range slices.Sorted(maps.Keys(g.peaks)) {
		row(resource, g.peaks[resource])
	}
	row("latency ms, median", g.quantile(0.5))
	row("latency ms, p99", g.quantile(0.99))
	row("latency ms, longest", g.quantile(1))
	fmt.Fprint(w, "longest call")
	for _, l := range g.longest {
		fmt.Fprintf(w, "\t%v at %v", l.call.Round(time.Millisecond), l.at.Round(time.Second))
	}
	fmt.Fprintln(w)
	_ = w.Flush()
	return text.String()
}

func (g *gauge) quantile(q float64) (ms [3]float64) {
	for i, list := range g.latencies {
		if len(list) > 0 {
			slices.Sort(list)
			ms[i] = 1000 * list[int(q*float64(len(list)-1))].Seconds()
		}
	}
	return ms
}

func TestOnlyLateGrowthCounts(t *testing.T) {
	g := gauge{peaks: map[string][3]float64{
		"warms up":    {1, 100, 100},
		"fluctuates":  {100, 100, 119},
		"leaks":       {100, 200, 300},
		"begins late": {0, 0, 1},
	}}

	require.Equal(t, []string{"begins late", "leaks"}, g.growing())
}
