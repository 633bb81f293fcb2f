package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// demoWaitMax limits each wait for an event that the demo is to show. The demo then continues, and its checks report
// what is missing.
const demoWaitMax = 30 * time.Second

// demo runs a cluster of processes on this machine, one of them Byzantine, and checks the outcome.
type demo struct {
	duration time.Duration
	replicas int
	liar     string
	kill     string
	replace  bool
	asJSON   bool
	keep     bool

	out   io.Writer
	net   *testCluster
	load  *load
	line  *cli.Progress
	start time.Time // of the load

	victim   int    // the killed replica, or -1
	killedIn uint64 // the view whose primary was killed

	replacing bool          // a replacement is in progress
	replaced  time.Duration // how long it took
}

func demoCommand() *cobra.Command {
	var d demo
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a local cluster with one Byzantine replica under load and check the outcome",
		Long: `Run a local cluster with one Byzantine replica under load and check the outcome.

Each replica is a separate process that runs the example key-value store, with TLS connections and a log on
disk. Clients send Redis commands through a gateway. Replica 0, the first primary, is Byzantine. By default
it equivocates: it sends conflicting proposals to different replicas.

With --replace, the demo starts a further process with a new key and an empty disk, and runs 'twothirds member
replace' to put it in the place of replica 0. The load continues until that is done.

The load can last longer than --for. After a third of that time, the demo waits until operations have been
executed and an equivocating primary has lost its view. After a kill, it waits until the replica is back and, with
--kill primary, the view has changed. Each of these waits ends after 30 s.

The exit status is 0 only if all of these checks pass:
  - The cluster executed operations, and applied each increment exactly once.
  - All correct replicas ended with the same state.
  - No evidence accuses a correct replica.
  - With --liar equivocate, the correct replicas hold signed evidence against replica 0.
  - With --kill primary, the view changed after the kill.
  - With --replace, the new replica has become a voter and replica 0 has been removed.`,
		Example: "  twothirds demo --for 10s\n  twothirds demo --for 20s --kill primary\n  twothirds demo --replace",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d.out = cmd.OutOrStdout()
			return d.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	cli.Number(cmd, &d.duration, "for", 10*time.Second, time.Second, cli.Forever, "how long to send requests, at least")
	cli.Number(cmd, &d.replicas, "replicas", 4, 1, 100, "number of replicas; 3f+1 replicas tolerate f faulty ones")
	f.StringVar(&d.liar, "liar", "equivocate", "Byzantine behaviour of replica 0, or none (see 'twothirds list behaviours')")
	f.StringVar(&d.kill, "kill", "none", "replica to kill after a third of the run and restart 2 s later: primary, a replica ID, or none")
	f.BoolVar(&d.replace, "replace", false, "replace replica 0 by a new member after a third of the run")
	f.BoolVar(&d.asJSON, "json", false, "print the summary as JSON")
	f.BoolVar(&d.keep, "keep", false, "keep the temporary directory with the keys, logs and process output")
	cmd.AddCommand(forkDemoCommand())
	return cmd
}

// outcome is the summary of a demo.
type outcome struct {
	Seconds    float64  `json:"seconds"`
	Operations uint64   `json:"operations"`
	Rate       float64  `json:"operations_per_second"`
	Blocks     uint64   `json:"blocks"`
	View       uint64   `json:"view"`
	Evidence   int      `json:"evidence_verified"`
	Culprits   []int    `json:"culprits"`
	Killed     int      `json:"killed"` // -1 if none
	LongestGap float64  `json:"longest_gap_seconds"`
	State      string   `json:"state"`
	Folder     string   `json:"folder,omitempty"`
	Failures   []string `json:"failures"`

	Members   []int   `json:"members"` // at the end
	Replacing float64 `json:"replacement_seconds,omitempty"`
}

func (d *demo) run(ctx context.Context) (err error) {
	if d.liar == "none" {
		d.liar = ""
	}
	if _, err := liar.Parse(d.liar); d.liar != "" && err != nil {
		return &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("--liar %q: %v; run 'twothirds list behaviours' for the valid names", d.liar, err)}
	}
	if d.replace && d.kill != "none" {
		return &cli.ExitError{Code: cli.ExitUsage, Text: "--replace and --kill cannot be combined, because a change needs ready members; pass one of them"}
	}
	d.victim = -1
	if d.kill != "none" && d.kill != "primary" {
		if v, err := strconv.Atoi(d.kill); err != nil || v < 0 || v >= d.replicas {
			return &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("--kill %q: want primary, none, or a replica ID from 0 to %d", d.kill, d.replicas-1)}
		}
	}
	dir, err := os.MkdirTemp("", "twothirds-demo-")
	if err != nil {
		return err
	}
	if !d.keep {
		defer os.RemoveAll(dir)
	}
	d.net = &testCluster{dir: dir, liar: d.liar, replicas: d.replicas, spare: 1, interval: 128}
	defer d.net.stop()
	var o outcome
	if err = d.net.start(ctx); err == nil {
		o = d.play(ctx)
	}
	if ctx.Err() != nil {
		return &cli.ExitError{Code: cli.ExitInterrupted, Text: "interrupted before the outcome was checked"}
	}
	if err != nil {
		return err
	}
	if d.keep {
		o.Folder = dir
	}
	return d.finish(&o)
}

// play puts the cluster under load, shows progress, and checks the outcome.
func (d *demo) play(ctx context.Context) outcome {
	d.start = time.Now()
	d.line = cli.NewProgress()
	d.load = startLoad(d.net.redis, 8, 32)
	err := d.watch(ctx)
	d.load.stop()
	elapsed := time.Since(d.start)
	d.line.Clear()
	o := outcome{Seconds: elapsed.Seconds(), Operations: d.load.done.Load(), Killed: d.victim, LongestGap: d.load.longestGap().Seconds(), Culprits: []int{}, Failures: []string{}}
	o.Rate = float64(o.Operations) / elapsed.Seconds()
	o.Members = d.net.ids()
	if err != nil {
		o.Failures = append(o.Failures, err.Error())
	} else {
		o.Replacing = d.replaced.Seconds()
	}
	d.check(ctx, &o)
	return o
}

// watch injects the fault, and returns once the time is over and the cluster has recovered. It returns the error of the
// restart or the replacement.
func (d *demo) watch(ctx context.Context) (err error) {
	d.sleep(ctx, d.duration/3)
	d.await(ctx, d.readyForFault)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case d.replace:
		err = d.replaceReplica(ctx)
	case d.kill != "none":
		err = d.killReplica(ctx)
	}
	d.sleep(ctx, d.duration-time.Since(d.start))
	return err
}

// showProgress updates the progress line until done is closed.
func (d *demo) showProgress(done <-chan struct{}) {
	for {
		d.progress()
		select {
		case <-done:
			return
		case <-time.After(250 * time.Millisecond):
		}
	}
}

// sleep shows progress for a time.
func (d *demo) sleep(ctx context.Context, length time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	d.showProgress(ctx.Done())
}

// await shows progress until a condition holds, for at most demoWaitMax. It reports whether the condition holds.
func (d *demo) await(ctx context.Context, holds func(context.Context) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, demoWaitMax)
	defer cancel()
	for ctx.Err() == nil {
		if holds(ctx) {
			return true
		}
		d.sleep(ctx, 100*time.Millisecond)
	}
	return false
}

// allCorrect reports whether every correct replica answers with a status that meets a condition.
func (d *demo) allCorrect(ctx context.Context, meets func(*setup.Report) bool) bool {
	for _, i := range d.net.ids() {
		if i == 0 && d.liar != "" {
			continue
		}
		r, err := d.net.status(ctx, i)
		if err != nil || !meets(&r) {
			return false
		}
	}
	return true
}

// readyForFault reports whether the load is being served, and an equivocating primary has lost its view. An earlier
// fault could remove that primary before it has been caught.
func (d *demo) readyForFault(ctx context.Context) bool {
	if d.load.done.Load() == 0 {
		return false
	}
	return d.liar != "equivocate" || d.allCorrect(ctx, func(r *setup.Report) bool { return r.View > 0 })
}

// replaceReplica replaces replica 0. It waits for the attempt even after an interrupt, so that no process starts after
// the cluster has stopped.
func (d *demo) replaceReplica(ctx context.Context) (err error) {
	began, done := time.Now(), make(chan struct{})
	go func() {
		defer close(done)
		err = d.net.replace(ctx, 0)
		d.replaced = time.Since(began)
	}()
	d.replacing = true
	d.showProgress(done)
	d.replacing = false
	return err
}

// killReplica kills a replica, restarts it after two seconds, and waits until the cluster has recovered.
func (d *demo) killReplica(ctx context.Context) error {
	if d.kill == "primary" {
		d.victim, d.killedIn = d.net.primary(ctx)
	} else {
		d.victim, _ = strconv.Atoi(d.kill)
	}
	d.net.kill(d.victim)
	d.sleep(ctx, 2*time.Second)
	d.net.revive(d.victim)
	if !d.await(ctx, d.victimAnswers) {
		return fmt.Errorf("replica %d did not answer within %v of its restart; %s", d.victim, demoWaitMax, d.net.tail())
	}
	if d.kill == "primary" {
		d.await(ctx, d.viewChanged)
	}
	return nil
}

func (d *demo) victimAnswers(ctx context.Context) bool {
	_, err := d.net.status(ctx, d.victim)
	return err == nil
}

func (d *demo) viewChanged(ctx context.Context) bool {
	return d.allCorrect(ctx, func(r *setup.Report) bool { return r.View > d.killedIn })
}

func (d *demo) progress() {
	if d.line == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	line := fmt.Sprintf("%4.1f s", time.Since(d.start).Seconds())
	var best setup.Report
	culprits := map[int]bool{}
	for _, i := range d.net.ids() {
		if r, err := d.net.status(ctx, i); err == nil {
			if r.Decided > best.Decided {
				best = r
			}
			for c := range d.net.convicted(&r) {
				culprits[c] = true
			}
		}
	}
	ops := d.load.done.Load()
	line += fmt.Sprintf("  %d blocks decided  %.0f operations/s  view %d", best.Decided, float64(ops)/time.Since(d.start).Seconds(), best.View)
	for c := range culprits {
		line += fmt.Sprintf("  evidence against replica %d", c)
	}
	if d.victim >= 0 {
		line += fmt.Sprintf("  replica %d was killed", d.victim)
	}
	if d.replacing {
		line += fmt.Sprintf("  replacing replica 0: %d of 3 changes done", best.Epoch)
	} else if best.Epoch > 0 {
		line += fmt.Sprintf("  members %v", d.net.ids())
	}
	d.line.Show("%s", line)
}

// check compares the correct replicas after the load.
func (d *demo) check(ctx context.Context, o *outcome) {
	fail := func(format string, args ...any) { o.Failures = append(o.Failures, fmt.Sprintf(format, args...)) }
	if o.Operations == 0 {
		fail("no operation was decided")
	}
	for _, e := range d.load.errors() {
		fail("%s", e)
	}
	reports, err := d.net.settle(ctx, 30*time.Second)
	if err != nil {
		fail("%v", err)
	}
	culprits := map[int]bool{}
	for i := range reports {
		r := &reports[i]
		o.Blocks, o.View, o.State = max(o.Blocks, r.Decided), max(o.View, r.View), r.State
		for c, n := range d.net.convicted(r) {
			culprits[c] = true
			o.Evidence = max(o.Evidence, n)
		}
	}
	for _, c := range slices.Sorted(maps.Keys(culprits)) {
		o.Culprits = append(o.Culprits, c)
		if c != 0 || d.liar == "" {
			fail("valid evidence accuses replica %d, which is correct", c)
		}
	}
	if d.liar == "equivocate" && !culprits[0] {
		fail("replica 0 was set to equivocate, but no correct replica holds evidence against it")
	}
	if d.kill == "primary" && o.View <= d.killedIn {
		fail("the primary was killed, but the view did not change")
	}
}

func (d *demo) finish(o *outcome) error {
	if d.asJSON {
		enc := json.NewEncoder(d.out)
		enc.SetIndent("", "  ")
		if err := enc.Encode(o); err != nil {
			return err
		}
	} else {
		d.print(o)
	}
	if len(o.Failures) > 0 {
		return &cli.ExitError{Code: cli.ExitFailed, Text: fmt.Sprintf("%d checks failed", len(o.Failures))}
	}
	return nil
}

func (d *demo) print(o *outcome) {
	p := func(format string, args ...any) { fmt.Fprintf(d.out, format+"\n", args...) }
	p("%d operations decided in %.1f s: %.0f/s, in %d blocks; longest stall %.2f s", o.Operations, o.Seconds, o.Rate, o.Blocks, o.LongestGap)
	switch {
	case len(o.Culprits) > 0:
		p("replica %v misbehaved (%s): %d signed proofs, verified with only the members' public keys", o.Culprits, d.liar, o.Evidence)
	case d.liar != "":
		p("replica 0 was Byzantine (%s); no evidence against it was recorded", d.liar)
	}
	if o.Killed >= 0 {
		p("replica %d was killed and restarted; the cluster continued in view %d", o.Killed, o.View)
	}
	if o.Replacing > 0 {
		p("replica 0 was replaced under load in %.1f s; the members are now %v", o.Replacing, o.Members)
	}
	if len(o.Failures) == 0 {
		p("all correct replicas have the state digest %s", o.State)
	}
	if o.Folder != "" {
		p("keys, logs and process output are in %s", o.Folder)
	}
	for _, f := range o.Failures {
		p("FAILED: %s", f)
	}
}
