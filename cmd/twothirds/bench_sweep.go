package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// sweep holds the flags that accept several values. Each combination of their values is measured.
type sweep struct {
	replicas, payload, clients, outstanding []int
	rate, reads, loss                       []float64
	regions, clientsAt                      []string
	seed                                    []string // numbers and ranges
}

func (s *sweep) flags(cmd *cobra.Command) {
	cli.List(cmd, &s.replicas, "replicas", []int{4}, "number of replicas; 3f+1 replicas tolerate f faults")
	cli.List(cmd, &s.payload, "payload", []int{256}, "size of an operation in bytes, up to 65536")
	cli.List(cmd, &s.clients, "clients", []int{8}, "number of clients, each with its own key and connections")
	cli.List(cmd, &s.outstanding, "outstanding", []int{64}, "operations in flight per client")
	cli.List(cmd, &s.rate, "rate", []float64{0}, "`operations` per second in an open loop; 0 means a closed loop")
	cli.List(cmd, &s.reads, "reads", nil, "`share` of operations that are linearizable reads, from 0 to 1 (not with --class C)")
	cli.List(cmd, &s.regions, "regions", nil, "wide-area `map`: a one-way delay such as 50ms, world, or a file")
	cli.List(cmd, &s.clientsAt, "clients-at", nil, "`region` of all clients, or the number of a replica whose region they share (default: spread over the replicas)")
	cli.List(cmd, &s.loss, "loss", nil, "`percent` of packets lost between regions")
	cli.List(cmd, &s.seed, "seed", []string{"1"}, "seed for open-loop arrivals and simulated delays; a range such as 1..20 repeats the run and prints a summary")
}

// seeds returns the seeds of the --seed flag.
func (s *sweep) seeds() (list []uint64, err error) {
	for _, part := range s.seed {
		from, to, err := parseRange(part)
		if err != nil || to-from >= seedsMax {
			return nil, &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("--seed %q: want a number, or a range A..B of at most %d seeds with A <= B", part, seedsMax)}
		}
		for ; from <= to; from++ {
			list = append(list, from)
		}
	}
	return list, nil
}

// seedsMax limits a range of seeds, each of which is a run.
const seedsMax = 1000

// points returns b with each combination of values. Seeds change fastest, and then the values of the last flag.
func (s *sweep) points(b bench, seeds []uint64) []bench {
	points := []bench{b}
	points = times(points, s.replicas, func(b *bench, v int) { b.cluster.Replicas = v })
	points = times(points, s.payload, func(b *bench, v int) { b.load.Payload = v })
	points = times(points, s.clients, func(b *bench, v int) { b.load.Clients = v })
	points = times(points, s.outstanding, func(b *bench, v int) { b.load.Outstanding = v })
	points = times(points, s.rate, func(b *bench, v float64) { b.load.Rate = v })
	points = times(points, s.reads, func(b *bench, v float64) { b.load.Reads = v })
	points = times(points, s.regions, func(b *bench, v string) { b.cluster.Regions.Map = v })
	points = times(points, s.loss, func(b *bench, v float64) { b.cluster.Regions.Loss = v })
	points = times(points, s.clientsAt, func(b *bench, v string) { b.cluster.Regions.Clients = v })
	return times(points, seeds, func(b *bench, v uint64) { b.load.Seed = v })
}

// times returns each point combined with each value. Without values it returns the points unchanged.
func times[V any](points []bench, values []V, set func(*bench, V)) []bench {
	if len(values) == 0 {
		return points
	}
	var all []bench
	for _, b := range points {
		for _, v := range values {
			set(&b, v)
			all = append(all, b)
		}
	}
	return all
}

// run measures the points one after the other, each with a new cluster, until one fails or ctx ends. After a group of
// points that differ only in their seeds it prints a summary.
func (s *sweep) run(ctx context.Context, w io.Writer, b bench) error {
	seeds, err := s.seeds()
	if err != nil {
		return err
	}
	if c := b.cluster.Class; c != "A" && c != "B" && c != "C" {
		return &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("--class %q: want A (multi-process), B (single-process) or C (simulated)", c)}
	}
	points := s.points(b, seeds)
	for i := range points {
		_, err := points[i].cluster.Regions.Places(points[i].cluster.Replicas)
		if err = errors.Join(points[i].load.Validate(), err); err != nil {
			return benchError(err)
		}
	}
	if b.outDir != "" { // fail before measuring anything
		if err := os.MkdirAll(b.outDir, 0o755); err != nil {
			return err
		}
	}
	if !b.cluster.Signed {
		fmt.Fprintln(os.Stderr, "WARNING: requests are UNSIGNED, so this cluster tolerates crashes only.")
	}
	var runs []*benchmarks.Result
	for i := range points {
		points[i].asLine = len(points) > 1
		if i > 0 && b.target.genesis != "" {
			points[i].target.setup = nil // a running cluster keeps its state
		}
		r, err := points[i].run(ctx, w)
		if err != nil || ctx.Err() != nil {
			return err
		}
		if runs = append(runs, r); len(runs) == len(seeds) {
			if len(runs) > 1 && !b.asJSON && !b.asBench {
				benchmarks.Repeats(w, runs)
			}
			runs = nil
		}
	}
	return nil
}

// line writes the result of one of several measurements.
func line(w io.Writer, r *benchmarks.Result) error {
	l := &r.Load
	loop := "closed loop"
	if l.Rate > 0 {
		loop = fmt.Sprintf("%g/s, seed %d", l.Rate, l.Seed)
	}
	if l.Fault != "" {
		loop += ", " + l.Fault
	}
	safe := "safe"
	switch {
	case r.Unsafe != "":
		safe = "UNSAFE"
	case r.Behind != "":
		safe = "BEHIND"
	case r.Unchecked != "":
		safe = "not checked: " + r.Unchecked
	}
	if r.Work != nil {
		safe += "\n  " + strings.TrimSpace(r.Work.Warning+" "+r.Work.Summary)
	}
	cpu := "unknown"
	if us := r.PerOp(r.Cost.CPU().Seconds()*1e6, "cpu_ns", "own_cpu_ns"); !math.IsNaN(us) {
		cpu = fmt.Sprintf("%.1f us", us)
	}
	_, err := fmt.Fprintf(w, "%s, %s, %d x %d, %d B, %s: %.0f/s  p50 %v  p99 %v  %s CPU/op%s%s%s  %s\n",
		r.System+l.ReadsName(), benchmarks.ClassName(r.Class), l.Clients, l.Outstanding, cmp.Or(r.OpBytes, l.Payload), loop, r.PerSec,
		r.Latency.P50.Round(10*time.Microsecond), r.Latency.P99.Round(10*time.Microsecond),
		cpu, busiestOf(r), readsOf(r), faultOf(r), safe)
	return err
}

// busiestOf gives the CPU time per operation of the busiest replica, if it is known.
func busiestOf(r *benchmarks.Result) string {
	if r.Cost.BusiestCPU == 0 {
		return ""
	}
	return fmt.Sprintf(" (busiest replica %.1f)", r.Cost.BusiestCPU.Seconds()*1e6/float64(max(r.Done, 1)))
}

// readsOf gives the separate figures of reads and writes, if there are reads.
func readsOf(r *benchmarks.Result) string {
	if r.Reads == nil {
		return ""
	}
	return fmt.Sprintf("  reads %.0f/s, p50 %v, %.0f %% ordered  writes %.0f/s, p50 %v", r.Reads.PerSec, r.Reads.Latency.P50.Round(time.Microsecond),
		100*r.ReadsOrdered, r.Writes.PerSec, r.Writes.Latency.P50.Round(time.Microsecond))
}

// faultOf describes the effect of a fault in a few words.
func faultOf(r *benchmarks.Result) string {
	if f := r.Faulty; f != nil {
		return fmt.Sprintf("  %.1f/s over %d whole rounds, longest wait %v", f.PerSec, f.Rounds, f.Wait.Round(time.Millisecond))
	}
	f := r.Fault
	if f == nil {
		return ""
	}
	return fmt.Sprintf("  gap %v, %.0f %% retained, %v lost", f.Gap.Round(time.Millisecond), 100*f.Kept(), f.Lost.Round(time.Millisecond))
}
