package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/internal/server/statuspage"
)

// provokeMax bounds the wait for a moment that only enough load brings about. Missing the moment is no violation.
func (r *runner) provokeMax() time.Duration { return r.cfg.Patience / 6 }

// strike applies a fault of processes or disks, and returns the function that ends it.
func (a *action) strike() (heal func() error, err error) {
	id := a.ids[0]
	restart := func() error { return a.start(a.ids) }
	nothing := func() error { return nil }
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
		return nothing, a.replace(id)
	case Amnesia:
		return func() error { return a.replace(id) }, a.wipe(id)
	case Liar:
		return func() error { return a.endLie(id) }, a.lie(id)
	case Break:
		err = a.awaitTransfer(id)
	}
	if err != nil || !a.hit {
		return nothing, err
	}
	return restart, a.crash()
}

// start starts replicas. It does not wait until they answer.
func (r *runner) start(ids []int) error {
	return each(ids, func(id int) error {
		x := &r.replicas[id]
		x.started.Store(true)
		x.stopped.Store(false)
		x.mayStop.Store(false)
		return r.cluster.Start(id)
	})
}

// stop stops a replica gracefully.
func (r *runner) stop(id int) error {
	// A process that has only just begun does not handle SIGTERM yet.
	if err := r.awaitStart(id); err != nil {
		return err
	}
	return r.cluster.Stop(id)
}

// restart stops a replica gracefully and starts it.
func (r *runner) restart(id int) error {
	if err := r.stop(id); err != nil {
		return err
	}
	return r.start([]int{id})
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
	stop := a.cluster.Crash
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
func (a *action) awaitTransfer(id int) error {
	const ahead = 32 // blocks that the replica may hold beyond the decided ones
	others := slices.DeleteFunc(slices.Clone(a.seats), func(other int) bool { return other == id })
	if err := a.cluster.Kill(id); err != nil {
		return err
	}
	var lacked uint64
	if err := a.awaitEach("answers", others, func(s *statuspage.Report) bool { lacked = max(lacked, s.Decided+ahead); return true }); err != nil {
		return err
	}
	compacted := a.within(a.provokeMax(), func() bool {
		return !slices.ContainsFunc(others, func(other int) bool {
			s := a.status(other)
			return s == nil || s.Room.First <= lacked
		})
	})
	if err := a.start([]int{id}); err != nil {
		return err
	}
	if !compacted {
		a.miss("the logs were not compacted in time; raise --rate")
		return nil
	}
	a.result.Transfers++
	return a.awaitEach("downloads a snapshot", []int{id}, func(s *statuspage.Report) bool { return s.Room.Fetching != nil || s.Executed >= lacked })
}

// fill keeps the disk of a replica full until the replica stops. The space that the log has allocated in advance may
// last for minutes. A start releases it, so a replica that carries on is restarted, and that space is taken too.
func (a *action) fill(id int) error {
	x := &a.replicas[id]
	x.mayStop.Store(true)
	stopped := func() bool {
		if err := a.cluster.FillDisk(id); err != nil {
			a.fail(err)
		}
		return x.stopped.Load()
	}
	if !a.within(3*time.Second, stopped) {
		if err := errors.Join(a.cluster.Kill(id), a.cluster.Start(id)); err != nil {
			return err
		}
		// A database such as Pebble does not fail to open, but waits for space.
		if !a.within(answerMax, stopped) && a.status(id) != nil && !a.within(a.provokeMax(), stopped) {
			a.miss("the replica kept running on its full disk")
		}
	}
	if err := a.cluster.Kill(id); err != nil {
		return err
	}
	if err := a.cluster.FreeDisk(id); err != nil {
		return err
	}
	return a.verify([]int{id})
}

func (r *runner) wipe(id int) error {
	r.replicas[id].faulty.Store(true)
	if err := r.cluster.Wipe(id); err != nil {
		return err
	}
	return r.cluster.StartNew(id, true)
}

// lie gives a replica a Byzantine behaviour. A replica that can be healed must neither stop nor be accused.
func (a *action) lie(id int) error {
	if err := a.awaitStart(id); err != nil {
		return err
	}
	a.replicas[id].faulty.Store(a.replaces()) // before a watcher can see evidence
	if err := a.remote.Fail(a.ctx, id, inject.Behaviour(a.Behaviour)); err != nil || !a.Lead {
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
	switch effects, err := a.remote.Effects(a.ctx, id); {
	case err != nil:
		a.miss(fmt.Sprintf("the effect of the behaviour %s could not be read: %v", a.Behaviour, err))
	case effects == 0:
		a.miss(fmt.Sprintf("the behaviour %s changed no message", a.Behaviour))
	default:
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
