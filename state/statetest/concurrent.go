package statetest

import (
	"bytes"
	"context"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
)

// concurrentRuns is the number of runs that are repeated for the race detector.
const concurrentRuns = 2 * len(mixes)

// runConcurrently repeats some runs, with the last query on two views beside each step (spec Q8). The race detector needs no
// overlap in time, but only that nothing orders two accesses, and the views of a store in memory share no lock. All results are
// ignored, because a finding would depend on the scheduler.
func (c *checker) runConcurrently() {
	if !c.rules.ConcurrentQueries {
		return
	}
	for c.current = range min(c.Runs, concurrentRuns) {
		c.drawn = make(map[drawing]*input)
		m := c.newMachine()
		var query *input
		for _, block := range c.script(c.current) {
			s := decodeStep(block[0].Data)
			if s.has(asQuery) && m.violation == nil {
				query = m.draw(s, m.main, m.digest)
			}
			var running sync.WaitGroup
			for range 2 {
				m.main.askBeside(query, &running)
			}
			m.step(s)
			running.Wait()
		}
	}
}

// askBeside opens a view, and has another goroutine ask it a query, which may be nil.
func (r *replica) askBeside(query *input, running *sync.WaitGroup) {
	open := exec.Bind(r.store).View
	if query == nil || query.data == nil || open == nil || r.Database().Err() != nil {
		return
	}
	view, err := open()
	must(err)
	running.Go(func() {
		defer view.Close()
		defer func() { _ = recover() }() // the other runs look for panics, and can report the steps
		_, _ = view.Query(context.Background(), swapZeroKey(query.client), bytes.Clone(query.data))
	})
}

func detectsRaces() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
