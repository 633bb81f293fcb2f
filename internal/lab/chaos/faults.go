package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/statuspage"
)

// provokeMax bounds the wait for a moment that only enough load brings about. Missing the moment is no violation.
func (r *runner) provokeMax() time.Duration { return r.cfg.Patience / 6 }

// strike applies a fault of processes or disks, and returns the function that ends it.
func (a *action) strike() (heal func() error, err error) {
	id := a.ids[0]
	restart := func() error { return a.start(a.ids) }
	replace := func() error { return a.replace(id) }
	switch a.Kind {
	case Pause:
		return func() error { return a.cluster.Resume(a.ids...) }, a.cluster.Pause(a.ids...)
	case Stop:
		if len(a.ids) > 1 {
			return func() error { return a.awaitReady(a.seats) }, each(a.ids, a.roll)
		}
		return restart, a.stop(id)
	case Full:
		return restart, a.fill(id)
	case Members:
		return replace, nil
	case Amnesia:
		return replace, a.wipe(id)
	case Liar:
		return func() error { return a.endLie(id) }, a.lie(id)
	case Break:
		err = a.awaitTransfer(id)
	}
	if err != nil {
		return nil, err
	}
	return restart, a.crash()
}

// start starts replicas. It does not wait until they answer.
func (r *runner) start(ids []int, args ...string) error {
	return each(ids, func(id int) error {
		x := &r.replicas[id]
		x.started.Store(true)
		x.stopped.Store(false)
		x.mayStop.Store(false)
		return r.cluster.Start(id, args...)
	})
}

// stop stops a replica gracefully.
func (r *runner) stop(id int) error {
	// A process that has only just begun does not handle SIGTERM yet.
	if err := r.awaitEach("has started", []int{id}, func(*statuspage.Report) bool { return true }); err != nil {
		return err
	}
	return r.cluster.Stop(id)
}

// restart stops a replica gracefully and starts it.
func (r *runner) restart(id int, args ...string) error {
	if err := r.stop(id); err != nil {
		return err
	}
	return r.start([]int{id}, args...)
}

// roll is one step of a rolling restart, as docs/upgrading.md prescribes it.
func (r *runner) roll(id int) error {
	if err := r.awaitReady(r.seats); err != nil {
		return err
	}
	return r.restart(id)
}

// crash stops the victims at the same time, and verifies their data.
func (a *action) crash() error {
	stop := a.cluster.Kill
	if a.Kind == Power || a.Power {
		stop = a.cluster.PowerFail
	}
	if err := stop(a.ids...); err != nil {
		return err
	}
	if err := a.verify(a.ids); err != nil || a.Startup == 0 {
		return err
	}
	if err := a.start(a.ids); err != nil {
		return err
	}
	time.Sleep(a.Startup)
	if err := stop(a.ids...); err != nil {
		return err
	}
	return a.verify(a.ids)
}

// awaitTransfer keeps a replica down until the others have compacted the blocks that it lacks, and starts it. It
// returns when that replica is downloading a snapshot, or has finished between two polls.
func (r *runner) awaitTransfer(id int) error {
	const ahead = 32 // blocks that the replica may hold beyond the decided ones
	others := slices.DeleteFunc(slices.Clone(r.seats), func(other int) bool { return other == id })
	if err := r.cluster.Kill(id); err != nil {
		return err
	}
	var lacked uint64
	if err := r.awaitEach("answers", others, func(s *statuspage.Report) bool { lacked = max(lacked, s.Decided+ahead); return true }); err != nil {
		return err
	}
	compacted := r.within(r.provokeMax(), func() bool {
		return !slices.ContainsFunc(others, func(other int) bool {
			s := r.status(other)
			return s == nil || s.Room.First <= lacked
		})
	})
	if err := r.start([]int{id}); err != nil {
		return err
	}
	if !compacted {
		r.missed(Break, "a crash during a state transfer, because the logs were not compacted in time; raise --rate")
		return nil
	}
	r.result.Transfers++
	return r.awaitEach("downloads a snapshot", []int{id}, func(s *statuspage.Report) bool { return s.Room.Fetching != nil || s.Executed >= lacked })
}

// missed reports a fault that did not have its full effect.
func (r *runner) missed(k Kind, what string) {
	if r.ctx.Err() == nil {
		r.result.Missed = append(r.result.Missed, k)
		r.say("  missed " + what)
		r.skipped("in some rounds, " + what)
	}
}

// fill keeps the disk of a replica full until the replica stops. The space that the log has allocated in advance may
// last for minutes. A start releases it, so a replica that carries on is restarted, and that space is taken too.
func (r *runner) fill(id int) error {
	x := &r.replicas[id]
	x.mayStop.Store(true)
	stopped := func() bool {
		if err := r.cluster.FillDisk(id); err != nil {
			r.fail(err)
		}
		return x.stopped.Load()
	}
	if !r.within(3*time.Second, stopped) {
		if err := errors.Join(r.cluster.Kill(id), r.cluster.Start(id)); err != nil {
			return err
		}
		// A database such as Pebble does not fail to open, but waits for space.
		if !r.within(answerMax, stopped) && r.status(id) != nil && !r.within(r.provokeMax(), stopped) {
			r.missed(Full, "a stop for lack of space, because the replica kept running on its full disk")
		}
	}
	if err := r.cluster.Kill(id); err != nil {
		return err
	}
	if err := r.cluster.FreeDisk(id); err != nil {
		return err
	}
	return r.verify([]int{id})
}

func (r *runner) wipe(id int) error {
	r.replicas[id].faulty.Store(true)
	if err := r.cluster.Wipe(id); err != nil {
		return err
	}
	return r.start([]int{id}, "--learn")
}

// lie restarts a replica with a Byzantine behaviour. A replica that can be healed must neither stop nor be accused.
func (a *action) lie(id int) error {
	x := &a.replicas[id]
	x.faulty.Store(a.replaces()) // before a watcher can see evidence
	if err := a.restart(id, "--liar", a.Behaviour); err != nil {
		return err
	}
	if err := a.await(fmt.Sprintf("replica %d runs with --liar", id), func() bool { return a.status(id) != nil || x.stopped.Load() }); err != nil || !a.Lead {
		return err
	}
	// Many behaviours concern only a primary. A primary that stops gracefully hands over to the next member.
	for range len(a.seats) - 1 {
		primary := a.primary()
		if a.held(primary) || !slices.Contains(a.seats, primary) {
			break
		}
		if err := a.restart(primary); err != nil {
			return err
		}
		a.within(answerMax, func() bool { return a.status(primary) != nil && a.primary() != primary })
	}
	return nil
}

// endLie reports whether a Byzantine member has had an effect, and restarts or replaces it.
func (a *action) endLie(id int) error {
	if effects, err := a.remote.Effects(a.ctx, id); err != nil || effects == 0 {
		a.missed(Liar, fmt.Sprintf("the behaviour %s, because it was not seen to change a message", a.Behaviour))
	} else {
		a.say(fmt.Sprintf("  replica %d has withheld, delayed or falsified %d messages", id, effects))
	}
	if a.replaces() {
		return a.replace(id)
	}
	return a.restart(id)
}

// replace gives the seat of a member to a spare.
func (r *runner) replace(old int) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Patience)
	defer cancel()
	replace := r.cluster.Replace
	if r.load.Replace != nil {
		replace = r.load.Replace
		r.replicas[old].mayStop.Store(true)
	}
	spare, err := replace(ctx, old)
	r.replicas[spare].started.Store(true) // the report has its log after a failure too
	if err != nil {
		return fmt.Errorf("replace replica %d: %w%s", old, err, r.describe())
	}
	r.seats[slices.Index(r.seats, old)] = spare
	r.replicas[old].retired.Store(true)
	r.say(fmt.Sprintf("  replica %d has replaced replica %d", spare, old))
	return nil
}
