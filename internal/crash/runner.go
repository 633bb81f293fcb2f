package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/setup"
)

// compareEvery is the number of faults between two comparisons of the replicas' states. Other faults do not wait for
// lagging replicas, so they also hit replicas that are catching up.
const compareEvery = 25

// summary counts what happened in a run.
type summary struct {
	kills, powerFailures int
	one, several, all    int    // faults by their number of victims
	transfers            int    // state transfers that the schedule forced
	interrupted          int    // of those, the ones that were seen in progress just before the fault
	verified             int    // directories that `twothirds log verify` accepted
	comparisons          int    // times that all replicas had the same state
	writes               uint64 // acknowledged
	executed, compacted  uint64 // at the last comparison: the last block, and the first one in the log of replica 0
}

func (s *summary) count(f fault) {
	if f.power {
		s.powerFailures++
	} else {
		s.kills++
	}
	switch len(f.victims) {
	case 1:
		s.one++
	case replicas:
		s.all++
	default:
		s.several++
	}
}

func (s *summary) print(w io.Writer, took time.Duration) {
	fmt.Fprintf(w, `
time                 %v
faults               %d kill -9 cycles, %d power failures
victims              one replica %d times, several %d times, all %d times
acknowledged writes  %d
blocks               %d, compacted below block %d
state transfers      %d forced, %d of them seen in progress before the fault
log verify           %d directories accepted
state comparisons    %d
`, took.Round(time.Second), s.kills, s.powerFailures, s.one, s.several, s.all, s.writes, s.executed, s.compacted,
		s.transfers, s.interrupted, s.verified, s.comparisons)
}

// runner applies faults to a cluster under load.
type runner struct {
	cluster *cluster
	load    *load
	out     io.Writer
	summary summary
}

func (r *runner) run(faults []fault, withDisks bool) (err error) {
	c := r.cluster
	if err := c.create(withDisks); err != nil {
		return err
	}
	if err := c.start(everyone...); err != nil {
		return err
	}
	if r.load, err = startLoad(c.ctx, c.genesis(), c.fail); err != nil {
		return err
	}
	for i, f := range faults {
		start := time.Now()
		err := r.apply(f)
		if err == nil && ((i+1)%compareEvery == 0 || i+1 == len(faults)) {
			err = r.compare()
		}
		if err != nil {
			return fmt.Errorf("at fault %d (%v): %w", i+1, f, err)
		}
		fmt.Fprintf(r.out, "%3d/%d %v (%.1fs)\n", i+1, len(faults), f, time.Since(start).Seconds())
	}
	r.load.close()
	if err := c.stop(); err != nil {
		return err
	}
	return r.verify(everyone)
}

// close releases the clients, processes and file systems.
func (r *runner) close() error {
	if r.load != nil {
		r.load.close()
		r.summary.writes = r.load.acknowledged()
	}
	return r.cluster.close()
}

// apply waits for the moment of a fault, crashes its victims, verifies their data, and restarts them.
func (r *runner) apply(f fault) (err error) {
	switch f.moment {
	case underLoad:
		err = r.awaitWrites(f.writes)
	case duringTransfer:
		err = r.awaitTransfer(f.lagging)
	}
	if err != nil {
		return err
	}
	time.Sleep(f.delay)
	if err := r.cluster.crash(f.power, f.victims...); err != nil {
		return err
	}
	r.summary.count(f)
	if err := r.verify(f.victims); err != nil {
		return err
	}
	return r.cluster.start(f.victims...)
}

func (r *runner) verify(ids []int) error {
	if err := r.cluster.verify(ids); err != nil {
		return err
	}
	r.summary.verified += len(ids)
	return nil
}

// awaitWrites waits until every replica runs and has a link, and then until count more writes are acknowledged.
func (r *runner) awaitWrites(count uint64) error {
	c := r.cluster
	if err := c.awaitEach("has a link to another replica", everyone, func(s *setup.Report) bool { return s.Links > 0 }); err != nil {
		return err
	}
	want := r.load.acknowledged() + count
	return c.await("writes are acknowledged", func() bool { return r.load.acknowledged() >= want })
}

// awaitTransfer keeps a replica down until the others have compacted the blocks that it lacks, and restarts it. It
// returns when that replica is downloading a snapshot, or has finished between two polls.
func (r *runner) awaitTransfer(lagging int) error {
	c := r.cluster
	others := slices.DeleteFunc(slices.Clone(everyone), func(id int) bool { return id == lagging })
	if err := c.crash(false, lagging); err != nil {
		return err
	}
	var beyond uint64 // a block that the lagging replica cannot have
	err := c.awaitEach("answers", others, func(s *setup.Report) bool {
		beyond = max(beyond, s.Decided+4*interval)
		return true
	})
	if err != nil {
		return err
	}
	if err := c.awaitEach("compacts its log", others, func(s *setup.Report) bool { return s.Room.First > beyond }); err != nil {
		return err
	}
	if err := c.start(lagging); err != nil {
		return err
	}
	r.summary.transfers++
	return c.awaitEach("downloads a snapshot", []int{lagging}, func(s *setup.Report) bool {
		if s.Room.Fetching != nil {
			r.summary.interrupted++
		}
		return s.Room.Fetching != nil || s.Executed >= beyond
	})
}

// compare has each writer check its counter, pauses the load, and waits until all replicas have the same state.
func (r *runner) compare() error {
	c := r.cluster
	r.load.pause()
	defer r.load.resume()
	if err := c.await("each writer has checked its counter", r.load.paused); err != nil {
		return err
	}
	err := c.await("all replicas have the same state", func() bool {
		first := c.status(0)
		if first == nil || first.State == "" {
			return false
		}
		r.summary.executed, r.summary.compacted = first.Executed, first.Room.First
		return !slices.ContainsFunc(everyone[1:], func(id int) bool {
			s := c.status(id)
			return s == nil || !s.SameState(first)
		})
	})
	if err == nil {
		r.summary.comparisons++
	}
	return err
}
