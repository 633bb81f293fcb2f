package chaos

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/internal/lab/verdict"
	"github.com/twothirds-bft/twothirds/internal/server/statuspage"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// compareEvery is the number of rounds between two comparisons of the states. Other rounds do not wait for lagging
// replicas, so faults also hit replicas that are catching up.
const compareEvery = 10

// runner carries out a run. One goroutine applies the faults, beside the workers of the load and a watcher for each
// replica.
type runner struct {
	cfg      Config
	ctx      context.Context         // ends with the first failure
	fail     context.CancelCauseFunc // reports a failure
	cluster  *harness.Cluster
	remote   *inject.Remote
	judge    *verdict.Judge
	load     Load
	pacer    pacer
	meter    meter
	replicas []replica // by id
	watching sync.WaitGroup

	alsoExited func(id int, why error) // the caller's, or nil

	// These belong to the goroutine of the faults.
	lacks       map[harness.Capability]error
	noSnapshots bool
	rounds      iter.Seq[Round]
	seats       []int // the id in each seat
	active      []*action
	unchecked   []string

	mu     sync.Mutex // guards newest, result.Events and result.Unchanged
	newest statuspage.Report
	digest string // of the state before the load
	result Result
}

// replica is what the runner expects of a replica.
type replica struct {
	started atomic.Bool
	mayStop atomic.Bool // its disk is full
	stopped atomic.Bool // it has stopped by itself since its last start
	faulty  atomic.Bool // it is wiped or Byzantine
	retired atomic.Bool // it was replaced
}

func (r *runner) exited(id int, why error) {
	if x := &r.replicas[id]; !x.mayStop.Load() && !x.faulty.Load() {
		r.fail(fmt.Errorf("replica %d stopped by itself: %w", id, why))
	}
	r.replicas[id].stopped.Store(true)
	if r.alsoExited != nil {
		r.alsoExited(id, why)
	}
}

// boot starts the founders.
func (r *runner) boot() error {
	if err := r.start(r.seats); err != nil {
		return err
	}
	if err := r.awaitReady(r.seats); err != nil {
		return err
	}
	if slices.Contains(r.result.Faults, Liar) {
		r.lacks[harness.Adversary] = r.remote.Probe(r.ctx, r.seats[0], inject.Behaviour("silent"))
	}
	return r.awaitEach("answers", r.seats[:1], func(s *statuspage.Report) bool {
		r.noSnapshots = s.Room.Floor == "the application has no snapshots"
		return true
	})
}

// noteFirstDigest runs before the load, which may reach its final state before a watcher sees a digest. A status page
// shows no digest while a slow application computes it, and never shows one of zeros before the first block.
func (r *runner) noteFirstDigest() {
	digest := hex.EncodeToString(make([]byte, len(message.Digest{})))
	r.within(answerMax, func() bool {
		s := r.status(r.seats[0])
		if s == nil || s.State == "" {
			return false
		}
		digest = s.State
		return true
	})
	r.digest, r.result.Unchanged = digest, true
}

func (r *runner) run() error {
	out := &r.result
	fmt.Fprintf(r.cfg.Out, "%d replicas, faults %s\n", len(r.seats), Join(out.Faults))
	if r.cfg.Script == nil {
		fmt.Fprintln(r.cfg.Out, "seed", out.Seed)
	}
	for _, line := range out.LeftOut {
		fmt.Fprintln(r.cfg.Out, "left out:", line)
	}
	r.noteFirstDigest()
	if err := r.startLoad(); err != nil {
		return err
	}
	for round := range r.rounds {
		out.Rounds++
		if err := r.play(round); err != nil {
			return err
		}
		if out.Rounds == r.cfg.Rounds || r.cfg.For > 0 && r.meter.now() >= r.cfg.For {
			break
		}
		if out.Rounds%compareEvery == 0 {
			if err := r.compare(); err != nil {
				return err
			}
			r.pacer.paused.Store(false)
		}
	}
	if err := r.compare(); err != nil {
		return err
	}
	if err := r.cluster.Stop(r.seats...); err != nil {
		return err
	}
	return r.verify(r.seats)
}

func (r *runner) startLoad() (err error) {
	if r.load, err = r.cfg.Load(r.ctx, r.cluster, r.judge); err != nil {
		return err
	}
	r.meter.began = time.Now()
	r.pacer.start(r.ctx, r.cfg.Rate, func(worker int) {
		sent := r.meter.now()
		if err := r.load.Do(r.ctx, worker); err != nil && !errors.Is(err, ErrFailed) {
			r.fail(err)
		} else if r.ctx.Err() == nil {
			r.meter.add(sent, err)
		}
	})
	for id := range r.replicas {
		r.watching.Go(func() { r.watch(id) })
	}
	return r.awaitService()
}

// play begins and ends the faults of a round in the order of their times, and waits until service resumes. The time
// that a step takes postpones the later ones, so a slow machine does not shorten a fault.
func (r *runner) play(round Round) error {
	type step struct {
		at time.Duration
		do func() error
	}
	var steps []step
	for _, f := range round {
		a := &action{Fault: f, runner: r}
		steps = append(steps, step{f.At, a.begin}, step{f.At + f.For, a.end})
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	r.meter.mark()
	var at time.Duration
	for _, s := range steps {
		if err := sleep(r.ctx, s.at-at); err != nil {
			return err
		}
		if err := s.do(); err != nil {
			return err
		}
		at = s.at
	}
	if err := r.awaitStart(r.seats...); err != nil {
		return err
	}
	if err := r.awaitService(); err != nil {
		return err
	}
	if r.load.Recovered != nil {
		if err := r.load.Recovered(r.ctx, slices.Clone(r.seats)); err != nil {
			return err
		}
	}
	r.say(fmt.Sprintf("  in service; the longest pause was %v", r.meter.read().pause.Round(time.Millisecond)))
	return nil
}

func (r *runner) say(text string) {
	fmt.Fprintf(r.cfg.Out, "%7.1fs  round %-3d %s\n", r.meter.now().Seconds(), r.result.Rounds, text)
}

func (r *runner) note(e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Events = append(r.result.Events, e)
}

// compare pauses the load, waits until all members have the same state, and judges all operations so far.
func (r *runner) compare() error {
	from := r.meter.now()
	defer func() {
		r.note(Event{Kind: comparison, From: from, To: r.meter.now(), Text: "the states are compared"})
	}()
	r.pacer.paused.Store(true)
	if err := r.await("every operation in flight has an outcome", func() bool { return r.pacer.busy.Load() == 0 }); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Patience)
	defer cancel()
	reports, err := r.cluster.Settle(ctx, r.seats)
	if err != nil {
		return err
	}
	for _, s := range reports {
		r.inspect(s)
	}
	if err := r.readRecords(); err != nil {
		return err
	}
	if _, err = r.judge.Check(); err == nil && r.load.Check != nil {
		err = r.load.Check(r.ctx, slices.Clone(r.seats))
	}
	if err == nil {
		r.result.Comparisons++
	}
	return err
}

// hasSubcommands reports whether the program is known to have those of twothirds.Main.
func (r *runner) hasSubcommands() bool {
	args := r.cfg.Cluster.Args
	return len(args) == 0 || args[0] == "node"
}

// verify runs `log verify` on the data of replicas that are down.
func (r *runner) verify(ids []int) error {
	if !r.hasSubcommands() {
		r.skipped("the replicas' files, because the program may have no 'log verify'")
		return nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Patience)
	defer cancel()
	var wg sync.WaitGroup
	for _, id := range ids {
		wg.Go(func() {
			if _, err := r.cluster.Run(ctx, id, "log", "verify", "{config}"); err != nil {
				r.fail(fmt.Errorf("'log verify' rejects the data of replica %d: %w", id, err))
			}
		})
	}
	wg.Wait()
	if r.ctx.Err() == nil {
		r.result.Verified += len(ids)
	}
	return context.Cause(r.ctx)
}

// skipped records what the run could not check.
func (r *runner) skipped(what string) {
	if !slices.Contains(r.unchecked, what) {
		r.unchecked = append(r.unchecked, what)
	}
}
