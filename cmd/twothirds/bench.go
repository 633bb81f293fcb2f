package main

import (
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
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/files"
)

// bench is one measurement with its output options.
type bench struct {
	load     benchmarks.Load
	cluster  cluster.Config
	slow     int // replicas of class C
	megabits int // per second, out of each machine of class C
	asJSON   bool
	asBench  bool
	asLine   bool // one line instead of the full text, because there are several measurements
	outDir   string
}

const regionsHelp = `--regions puts replicas and clients apart: 50ms is a region for each replica, 50 ms from all others one way, and
"world" five regions of Amazon's. A file can have others: a line for each region with its name, and its distance
to each region above it in milliseconds.

  virginia
  oregon   44
  ireland  40  69

Replica i is in the region of its number, and from the first one again; client i is beside replica i likewise, or
where --clients-at says. The result tells how long the messages of an operation take there at least.
`

func benchCommand() *cobra.Command {
	var b bench
	var s sweep
	var faults strings.Builder
	for _, f := range benchmarks.Faults() {
		fmt.Fprintf(&faults, "  %-20s %s\n", f.Name, f.About)
	}
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure a cluster on this machine",
		Long: `Measure a cluster on this machine: requests per second, latency, what a request costs, and what a fault does.

Without --rate the loop is closed: every client keeps --outstanding requests under way, which shows the
most that the cluster takes. With --rate requests arrive at random instants that were drawn before, and
each latency counts from the instant at which the request was meant to be sent: the way to measure
latency.

Class A runs each replica as a process of its own, class B all in this one, and class C in a model: the real
protocol, on machines whose time is virtual, so that a --seed has the same figures each time and n may be 100.
Figures of different classes do not compare.

` + regionsHelp + `
Several values of --replicas, --payload, --clients, --outstanding, --rate, --regions, --clients-at, --loss or --seed,
separated by commas, are measured one after the other, each with each of the others, and print a line each.
'twothirds report' draws them. Runs that differ in their seeds alone are repetitions: the median, least and most of
them follow.

Faults begin at a third of --for, and most end at two thirds:
` + faults.String() + `
After the run all replicas must have executed the same, nothing acknowledged may be missing, nothing may
have been executed twice, and the order must be one that the clients cannot contradict: what was acknowledged
before something else was sent stands before it (linearizability). Interrupted, it ends early and tells what it has.

Exit status: 0 measured, 1 the check failed or the cluster did not start, 2 wrong usage.`,
		Example: `  twothirds bench --clients 8 --outstanding 256
  twothirds bench --rate 2000 --clients 64 --class A
  twothirds bench --replicas 4,7 --outstanding 1,8,64,256 --out results
  twothirds bench --regions world --clients-at virginia,sydney --clients 1 --outstanding 1 --signed
  twothirds bench --class C --regions 50ms --bandwidth 100 --clients 64 --outstanding 128
  twothirds bench --class A --quota 0.25 --fault killed-primary --for 30s --out results
  twothirds bench --class C --clients 64 --rate 5000 --fault stopped-primary --for 9s --seed 1..20`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return s.run(cmd.Context(), cmd.OutOrStdout(), b) },
	}
	b.flags(cmd)
	s.flags(cmd)
	cmd.AddCommand(&cobra.Command{
		Use: "replica", Short: "Run one replica of class A, told what to do on standard input", Hidden: true, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return replicaOfBench() },
	})
	return cmd
}

func (b *bench) flags(cmd *cobra.Command) {
	f, l, c := cmd.Flags(), &b.load, &b.cluster
	number(cmd, &l.For, "for", 10*time.Second, 1, forever, "how long to measure")
	number(cmd, &l.Warm, "warm", 2*time.Second, 0, forever, "how long to run before that")
	number(cmd, &l.Batch, "batch", benchmarks.BatchDefault, 0, math.MaxInt, "operations of a client that a closed loop hands in together at most; 1 = a goroutine for each")
	f.StringVar(&l.Fault, "fault", "", "let replicas fail by this schedule")
	f.StringVar(&c.Class, "class", "B", "A: a process per replica; B: all in this process; C: modelled machines in virtual time, up to 100")
	f.StringVar(&c.Link, "link", "tls", "tls, tcp (nothing encrypted) or memory (classes B and C)")
	f.StringVar(&c.Log, "log", "wal", "wal (files, synced), memory, or recent (in memory, the newest blocks alone)")
	number(cmd, &c.Delay, "delay", 0, 0, forever, "how late each message between replicas is, one way, with clients near to all of them; --regions puts those at a distance, too")
	number(cmd, &c.Block, "block", cluster.BlockDefault, 0, math.MaxInt, fmt.Sprintf("bytes of the largest block, up to %d", cluster.BlockMax))
	number(cmd, &c.Interval, "interval", cluster.IntervalDefault, 0, math.MaxInt, "blocks between checkpoints; a recent log keeps two to three times as many, and a replica further behind is lost")
	f.BoolVar(&c.Signed, "signed", false, "clients sign their requests")
	f.StringVar(&c.Dir, "dir", "", "where logs are made for the run (default the folder for temporary files)")
	f.TextVar((*files.Size)(&c.Keep), "keep", files.Size(0), "`size` of each log's newest part that stays, such as 1GiB, once snapshots make up for the rest (default all)")
	f.TextVar((*files.Size)(&c.State), "state", files.Size(0), "`size` of the application's state, such as 1GiB; operations write all over it (default none)")
	number(cmd, &c.Quota, "quota", 0, 0, math.MaxFloat64, "cores that each process of class A may use (Linux, needs the right to make a control group)")
	number(cmd, &b.slow, "slow", 0, 0, virtual.ReplicasMax, "replicas of class C that need 20 times as long for all they do and are 100 ms away from the others")
	number(cmd, &b.megabits, "bandwidth", 0, 0, 10_000, "`Mbit/s` that each replica of class C can send to the others together (default 10000)")
	number(cmd, &c.Procs, "procs", 0, 0, math.MaxInt, "GOMAXPROCS of each process of class A")
	f.BoolVar(&b.asJSON, "json", false, "print the result as JSON")
	f.BoolVar(&b.asBench, "bench", false, "print the result as a Go benchmark, for benchstat")
	f.StringVar(&b.outDir, "out", "", "write result.json, result.txt and bench.txt into a new folder in this one")
	cmd.MarkFlagsMutuallyExclusive("json", "bench")
}

// run measures and writes the result. It returns an error if the cluster failed its check or something else went wrong.
func (b *bench) run(ctx context.Context, w io.Writer) (*benchmarks.Result, error) {
	b.cluster.Clients = max(b.load.Clients, 256)
	shown := newProgress()
	if shown != nil {
		b.load.Progress = progressLine(shown, b.load.Warm, b.load.Warm+b.load.For)
	}
	r, err := b.measure(ctx)
	shown.clear()
	if r == nil {
		return nil, benchError(err)
	}
	if outErr := b.write(w, r); err == nil {
		err = outErr
	}
	switch {
	case r.Unsafe != "":
		return r, &exitError{exitFailed, "UNSAFE: " + r.Unsafe}
	case err != nil:
		return r, benchError(err)
	}
	return r, nil
}

// measure returns a result, an error, or both if something went wrong after the measurement.
func (b *bench) measure(ctx context.Context) (*benchmarks.Result, error) {
	if b.cluster.Class == "C" {
		return b.model(ctx)
	}
	if b.slow != 0 {
		return nil, fmt.Errorf("%w: replicas are slow in class C alone", virtual.ErrConfig)
	}
	if b.megabits != 0 {
		return nil, fmt.Errorf("%w: bandwidth is limited in class C alone", virtual.ErrConfig)
	}
	c, err := cluster.Start(ctx, b.cluster)
	if err != nil {
		return nil, err
	}
	r, err := benchmarks.Run(ctx, c, b.load)
	return r, errors.Join(err, c.Close())
}

// benchError separates wrong usage from other failures.
func benchError(err error) error {
	for _, usage := range []error{benchmarks.ErrLoad, cluster.ErrConfig, virtual.ErrConfig, regions.ErrConfig} {
		if errors.Is(err, usage) {
			return &exitError{exitUsage, err.Error()}
		}
	}
	return &exitError{exitFailed, err.Error()}
}

// progressLine returns a function that updates a progress line every half second.
func progressLine(shown *progress, warm, total time.Duration) func(benchmarks.Interval) {
	var done int64
	var since time.Duration
	return func(i benchmarks.Interval) {
		done += i.Done
		if i.To-since < time.Second/2 {
			return
		}
		phase := ""
		if i.To <= warm {
			phase = ", warming up"
		}
		shown.show("%.0fs of %.0fs: %.0f/s, p99 %v%s", i.To.Seconds(), total.Seconds(),
			float64(done)/(i.To-since).Seconds(), i.P99.Round(10*time.Microsecond), phase)
		done, since = 0, i.To
	}
}

func (b *bench) write(w io.Writer, r *benchmarks.Result) error {
	chosen := func(w io.Writer) error { r.Text(w); return nil }
	switch {
	case b.asJSON:
		chosen = r.JSON
	case b.asBench:
		chosen = func(w io.Writer) error { r.GoBench(w); return nil }
	case b.asLine:
		chosen = func(w io.Writer) error { return line(w, r) }
	}
	if err := chosen(w); err != nil || b.outDir == "" {
		return err
	}
	return r.WriteFiles(b.outDir)
}

func replicaOfBench() error {
	if err := cluster.Serve(os.Stdin, os.Stdout); err != nil {
		return &exitError{exitFailed, err.Error()}
	}
	return nil
}
