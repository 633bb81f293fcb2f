// Package chaos implements the chaos command: it runs replica processes under load through a seeded schedule of faults,
// and checks the outcome (docs/chaos.md, ADR 066). Package harness produces the faults, and package verdict checks the
// operations.
package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/internal/lab/verdict"
	"github.com/twothirds-bft/twothirds/internal/server/record"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// Config describes a run. Load, and one of For, Rounds and Script, are required.
type Config struct {
	// Cluster says what runs where. Run adds to Exited, Needs and Env. The default is four replicas. The data of
	// stopped replicas is checked with `log verify` if Args is empty or begins with "node".
	Cluster harness.Config
	Load    OpenLoad
	Rate    int // operations per second, at most; the default is 500

	Seed   uint64
	Faults []Kind        // the default is all that are possible
	For    time.Duration // unless 0, no round begins after this time
	Rounds int           // unless 0, the greatest number of rounds
	Script *Script       // replaces the four fields above, and the numbers of replicas and spares

	Patience time.Duration // a recovery that takes longer fails the run; the default is 2 minutes
	Out      io.Writer     // gets the progress, unless it is nil
}

// Stress is a harness.Config.Testnet with which replicas take snapshots, compact their logs and change views often.
func Stress(t *setup.Testnet) { t.Interval, t.Keep, t.TimeoutMin = 8, 256<<10, 200*time.Millisecond }

// Result describes a run. Its times count from the start of the load.
type Result struct {
	Failure     error // the first violation, or what kept the run from going on
	Interrupted bool
	Kept        string // where the data is, after a failure
	Diff        string // what `state diff` prints, if replicas on package state have diverged

	Seed    uint64
	Faults  []Kind
	LeftOut []string // each is a name, a colon and the reason
	Rounds  int      // that were begun
	Began   time.Time
	Took    time.Duration

	verdict.Summary
	Failed      int  // operations that were not acknowledged
	Comparisons int  // times that all members had the same state
	Verified    int  // directories that `log verify` accepted
	Transfers   int  // state transfers that a Break forced
	Unchanged   bool // all digests that the replicas have shown were equal

	Seconds []Second
	Events  []Event
	Logs    []Log
}

// Event is a fault that was injected, a view change or a comparison of the states.
type Event struct {
	Kind     Kind
	Round    int // of a fault
	From, To time.Duration
	Text     string
}

// The kinds of the events that are not faults.
const (
	viewChange Kind = "view change"
	comparison Kind = "load paused"
)

const recordFile = "{out}/executions"

// Run carries out a run, and stops at the first violation. If the run is refused or cannot be set up, the result is
// nil. Otherwise the error is the result's Failure, or that of ctx. Run leaves no process or mount behind, and keeps
// the replicas' data only after a failure.
func Run(ctx context.Context, cfg Config) (*Result, error) {
	cfg.Rate, cfg.Patience, cfg.Out = cmp.Or(cfg.Rate, 500), cmp.Or(cfg.Patience, 2*time.Minute), cmp.Or(cfg.Out, io.Discard)
	r := &runner{cfg: cfg, judge: verdict.New(), result: Result{Seed: cfg.Seed}, meter: meter{began: time.Now()}}
	r.ctx, r.fail = context.WithCancelCause(ctx)
	defer r.fail(nil)
	if err := r.open(); err != nil {
		return nil, err
	}
	err := r.boot()
	if err == nil {
		if err := r.choose(); err != nil { // again, now that the application is known
			return nil, errors.Join(err, r.cluster.Close(false))
		}
		err = r.run()
	}
	if err != nil {
		r.fail(err)
	}
	r.finish(ctx)
	return &r.result, cmp.Or(r.result.Failure, ctx.Err())
}

// open chooses the faults, and creates a cluster with what they need.
func (r *runner) open() (err error) {
	c := &r.cfg.Cluster
	if s := r.cfg.Script; s != nil {
		c.Replicas, c.Spares = s.Replicas, (s.Replicas-1)/3
	}
	if c.Replicas = cmp.Or(c.Replicas, 4); c.Replicas < 4 {
		return fmt.Errorf("%d replicas tolerate no fault; use at least 4", c.Replicas)
	}
	if _, r.lacks, err = harness.Capabilities(r.ctx, *c); err != nil {
		return err
	}
	if err := r.choose(); err != nil {
		return err
	}
	for _, k := range kinds {
		if slices.Contains(r.result.Faults, k.Kind) {
			c.Needs |= k.needs
		}
	}
	if !slices.ContainsFunc(r.result.Faults, func(k Kind) bool { return k == Amnesia || k == Members || k == Liar }) {
		c.Spares = 0
	}
	c.VaryLocale = true
	r.alsoExited = c.Exited
	c.Env, c.Exited = append(slices.Clone(c.Env), record.Env+"="+recordFile), r.exited
	r.seats, r.replicas = upTo(c.Replicas), make([]replica, c.Replicas+c.Spares)
	r.remote = inject.NewRemote()
	if c.Needs&harness.Adversary != 0 {
		c.Env = append(c.Env, r.remote.Env())
	}
	r.cluster, err = harness.Open(r.ctx, *c)
	r.remote.Admin = r.cluster.Admin
	return err
}

// obstacle says why a kind of fault is impossible, or returns "".
func (r *runner) obstacle(k kindInfo) string {
	switch {
	case k.Kind == Break && r.noSnapshots:
		return "the application does not implement pbft.Snapshotter"
	case (k.Kind == Amnesia || k.Kind == Members) && r.cfg.Cluster.Spares == 0:
		return "there is no spare replica; set --spares"
	case r.lacks[k.needs] != nil:
		return r.lacks[k.needs].Error()
	}
	return ""
}

// choose decides which faults the run has, and makes its schedule.
func (r *runner) choose() (err error) {
	c, out := &r.cfg.Cluster, &r.result
	if r.cfg.Script == nil {
		out.Faults, out.LeftOut, err = choose(r.cfg.Faults, r.obstacle)
		r.rounds = schedule(r.cfg.Seed, out.Faults, c.Replicas, c.Spares)
		return err
	}
	var round Round
	out.Faults, out.LeftOut = nil, slices.Clone(r.cfg.Script.LeftOut)
	for _, f := range r.cfg.Script.Round {
		if _, _, err := choose([]Kind{f.Kind}, r.obstacle); err != nil {
			out.LeftOut = append(out.LeftOut, fmt.Sprintf("%s: %v", f.Kind, err))
			continue
		}
		round = append(round, f)
		if !slices.Contains(out.Faults, f.Kind) {
			out.Faults = append(out.Faults, f.Kind)
		}
	}
	r.rounds = slices.Values([]Round{round})
	if len(round) == 0 {
		return fmt.Errorf("no fault of the scenario can be reproduced here:\n  %s", strings.Join(out.LeftOut, "\n  "))
	}
	return nil
}

// finish ends the load and the cluster, and completes the result. ctx is the caller's.
func (r *runner) finish(ctx context.Context) {
	out, interrupt := &r.result, context.Cause(ctx)
	out.Failure = context.Cause(r.ctx)
	r.fail(nil)
	r.pacer.running.Wait()
	r.watching.Wait()
	if r.load.Close != nil {
		r.load.Close()
	}
	if out.Interrupted = interrupt != nil && errors.Is(out.Failure, interrupt); out.Interrupted {
		out.Failure = nil
	} else if err := r.readRecords(); out.Failure != nil && err != nil && !errors.Is(out.Failure, err) {
		out.Failure = errors.Join(err, out.Failure) // the records often show why a replica stopped
	}
	out.Summary, _ = r.judge.Check() // compare has judged; operations that were cut short cannot be
	m := r.meter.read()
	out.Began, out.Took, out.Acknowledged, out.Failed = r.meter.began, r.meter.now(), m.acknowledged, m.failed
	if m.failed > 0 {
		r.skipped(fmt.Sprintf("why %d operations failed; the last error was: %v", m.failed, m.failure))
	}
	r.explainDivergence(ctx)
	r.meter.advance(out.Took)
	out.Seconds, out.Unchecked = r.meter.seconds, slices.Concat(out.Unchecked, r.load.Unchecked, r.unchecked)
	for _, a := range r.active {
		a.record()
	}
	slices.SortStableFunc(out.Events, func(a, b Event) int { return cmp.Compare(a.From, b.From) })
	for id := range r.replicas {
		if r.replicas[id].started.Load() {
			text, err := r.cluster.Output(id)
			if err != nil {
				text = []byte(err.Error())
			}
			out.Logs = append(out.Logs, newLog(id, string(text)))
		}
	}
	if out.Failure != nil {
		out.Kept = strings.Join(r.cluster.Dirs(), ", ")
	}
	out.Failure = errors.Join(out.Failure, r.cluster.Close(out.Failure != nil))
}
