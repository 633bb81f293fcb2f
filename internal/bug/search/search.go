// Package search looks for many seeded bugs at once, at a fraction of the cost of one search for each.
//
// Most bugs have no effect on most runs. So each scenario first runs without a bug. A bug whose switch that run never
// read cannot change it. The other bugs are enabled in groups, and a group is halved only if it fails or changes the
// trace. Only a failure with a single bug counts. If two bugs of a group cancel each other, a find can be lost, but
// never invented.
package search

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/score"
)

// Request asks for one run with some bugs enabled.
type Request struct {
	Index   uint64 // the argument of the strategy's score.Search
	Bugs    []string
	Shrink  time.Duration // processor time for shrinking a failure
	Timeout time.Duration // real time after which the run counts as a hang
}

// Outcome is the result of a Request.
type Outcome struct {
	Cell    score.Cell // of this run alone
	Hash    uint64     // of the trace
	Reached []string   // the bugs whose switches the run read
}

// Search runs the scenarios of one strategy.
type Search struct {
	Strategy score.Strategy
	Seed     uint64 // the first seed, if the strategy has seeds; at least 1
	// Play performs a run. It is called concurrently.
	Play func(context.Context, Request) (Outcome, error)
	// Report receives the result for each bug as soon as it is known. The runs without a bug are reported as
	// score.Clean, in one cell up to each false alarm and one for the rest.
	Report func(score.Cell)
}

// target is the state of the search for one bug.
type target struct {
	cell   score.Cell
	budget score.Budget
	last   score.Cell // the result of the current scenario
}

// Run searches for the bug of each job until it is found or its budget is spent. A bug is charged the time that a
// search for it alone would have taken. A job for score.Clean only keeps the search going for its budget.
func (s *Search) Run(ctx context.Context, jobs []score.Job) error {
	var open []*target
	for _, j := range jobs {
		open = append(open, &target{cell: score.Cell{Bug: j.Bug}, budget: j.Budget})
	}
	next := Request{Timeout: hangAfter}
	if s.Strategy.Seeded {
		next.Index = s.Seed - 1
	}
	clean := score.Cell{Bug: score.Clean}
	for ; len(open) > 0; next.Index++ {
		baseline, err := s.round(ctx, next, open)
		if err != nil {
			return err
		}
		clean = s.extend(clean, baseline, next.Index)
		if clean.Killed {
			s.Report(clean)
			clean = score.Cell{Bug: score.Clean}
		}
		for _, t := range open {
			t.cell = s.extend(t.cell, t.last, next.Index)
			if t.done() && t.cell.Bug != score.Clean {
				s.Report(t.cell)
			}
		}
		open = slices.DeleteFunc(open, (*target).done)
	}
	if clean.Worlds > 0 {
		s.Report(clean)
	}
	return nil
}

// extend returns the result of a search after one more run.
func (s *Search) extend(before, run score.Cell, index uint64) score.Cell {
	run.Bug = before.Bug
	run.Strategy = s.Strategy.Name
	run.Worlds += before.Worlds
	run.CPU += before.CPU
	run.Reached = before.Reached
	run.Changed = before.Changed
	if s.Strategy.Seeded {
		run.Seed = index + 1
	}
	return run
}

func (t *target) done() bool {
	c, b := &t.cell, t.budget
	return c.Killed || c.Ended || b.Worlds > 0 && c.Worlds >= b.Worlds || b.CPU > 0 && c.CPU >= b.CPU
}

// round runs one scenario, and leaves its result for each bug in target.last. It returns the result without a bug.
func (s *Search) round(ctx context.Context, r Request, open []*target) (score.Cell, error) {
	baseline, err := s.Play(ctx, r)
	if err != nil {
		return score.Cell{}, err
	}
	var reached []*target
	for _, t := range open {
		t.last = score.Cell{Worlds: baseline.Cell.Worlds, CPU: baseline.Cell.CPU, Ended: baseline.Cell.Ended}
		if !baseline.Cell.Killed && slices.Contains(baseline.Reached, t.cell.Bug) {
			t.cell.Reached++
			reached = append(reached, t)
		}
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	x := trial{request: r, baseline: baseline, play: s.Play, abort: abort}
	var wg sync.WaitGroup
	for _, group := range groups(reached) {
		wg.Go(func() { x.test(ctx, group) })
	}
	wg.Wait()
	return baseline.Cell, context.Cause(ctx)
}

// chance estimates the probability that the bug changes the current run. It begins at one in ten.
func (t *target) chance() float64 {
	return (float64(t.cell.Changed) + 0.1) / float64(t.cell.Reached)
}

// groups divides bugs so that a group more often leaves a run unchanged than not. A bug that changes many runs is alone.
func groups(list []*target) (all [][]*target) {
	slices.SortStableFunc(list, func(a, b *target) int { return cmp.Compare(a.chance(), b.chance()) })
	unchanged := 0.0
	for _, t := range list {
		unchanged *= 1 - t.chance()
		if unchanged <= 0.5 {
			all = append(all, nil)
			unchanged = 1 - t.chance()
		}
		all[len(all)-1] = append(all[len(all)-1], t)
	}
	return all
}

// trial repeats a scenario that passes without a bug.
type trial struct {
	request  Request
	baseline Outcome
	play     func(context.Context, Request) (Outcome, error)
	abort    context.CancelCauseFunc
}

// hangAfter is the timeout of a run with at most one bug. It is generous, because the machine may be busy.
const hangAfter = 5 * time.Minute

// requestFor returns the request that enables a group.
func (x *trial) requestFor(group []*target) Request {
	r := x.request
	for _, t := range group {
		r.Bugs = append(r.Bugs, t.cell.Bug)
	}
	if len(group) > 1 {
		r.Timeout = time.Second + 5*x.baseline.Cell.CPU // if this is too short, the group is only halved needlessly
		return r
	}
	r.Shrink = group[0].budget.Shrink
	r.Timeout += 60 * r.Shrink
	return r
}

// test finds the bugs of a group that change the run, and reports whether there may be any.
func (x *trial) test(ctx context.Context, group []*target) bool {
	out, err := x.play(ctx, x.requestFor(group))
	switch {
	case err != nil:
		x.abort(err)
		return false
	case !out.Cell.Killed && out.Hash == x.baseline.Hash:
		// One bug can bypass the switch of another, which then has not been tested.
		bypassed := slices.DeleteFunc(slices.Clone(group), func(t *target) bool { return slices.Contains(out.Reached, t.cell.Bug) })
		return len(bypassed) > 0 && len(bypassed) < len(group) && x.test(ctx, bypassed)
	case len(group) == 1:
		group[0].last = out.Cell
		group[0].cell.Changed++
	default:
		x.halve(ctx, group)
	}
	return true
}

// halve tests the halves of a group that changes the run.
func (x *trial) halve(ctx context.Context, group []*target) {
	first, second := group[:len(group)/2], group[len(group)/2:]
	if x.test(ctx, first) || len(second) == 1 {
		x.test(ctx, second)
		return
	}
	x.halve(ctx, second) // the cause must be here, so the half need not run as a whole
}
