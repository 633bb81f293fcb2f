package adversary

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The size of the test without a cluster, which precedes the simulation runs.
const (
	soloRounds = 4
	soloBlocks = 50 // in each round
	soloTime   = 2 * time.Second
)

// closeApp closes an application that implements io.Closer. The error is ignored, as in the simulator.
func closeApp(app pbft.Application) {
	if c, ok := app.(io.Closer); ok {
		_ = c.Close()
	}
}

// discard closes an instance that is not under test, and ignores a Close that does not return. The test without a
// cluster and the simulator report that.
func discard(app pbft.Application) {
	var done sync.WaitGroup
	done.Go(func() { catch(func() { closeApp(app) }) })
	done.Wait()
}

// constructor returns a function that creates the application for the cluster of a scenario.
func (c *config) constructor(sc Scenario) func() pbft.Application {
	return func() pbft.Application { return c.app(sc.Genesis()) }
}

// tester returns a tester for the application of a scenario's cluster.
func (c *config) tester(t testing.TB, sc Scenario) *solo.Tester {
	return &solo.Tester{Test: t, Open: func(string) pbft.Application { return c.app(sc.Genesis()) }, ShrinkFor: c.shrink}
}

// soloCluster describes the cluster whose genesis and members the test without a cluster uses.
func (c *config) soloCluster() Scenario { return Scenario{Replicas: c.sizes[0]} }

// tryConstructor fails the test if the application cannot be created for one of the cluster sizes. A simulation run
// would report that too, but less clearly.
func (c *config) tryConstructor(t *testing.T) {
	t.Helper()
	for i := 0; c.app != nil && i < len(c.sizes); i++ {
		if p := catch(func() { discard(c.constructor(Scenario{Replicas: c.sizes[i]})()) }); p != nil {
			t.Fatalf("the application's constructor fails: %v", p)
		}
	}
}

// catch calls f and returns the value of its panic, or nil.
func catch(f func()) (panicked any) {
	defer func() { panicked = recover() }()
	f()
	return nil
}

// tryApplication tests the application without a cluster: first with the workload, then with arbitrary bytes in its
// operations and queries. Every call uses the same operations.
func (c *config) tryApplication(t *testing.T) *solo.Fault {
	t.Helper()
	if c.app == nil {
		return nil
	}
	x, draw := c.tester(t, c.soloCluster()), c.draw
	if c.answersQueries(t) {
		draw = func(src Source) [][]solo.Op { return c.withQueries(c.draw(src), src) }
	}
	for seed := range uint64(soloRounds) {
		if f := x.Find(draw(sim.Seed(seed+1)), soloTime/soloRounds); f != nil {
			return f
		}
	}
	for seed := range uint64(soloRounds) {
		src := sim.Seed(seed + 1)
		if f := x.Find(withArbitraryBytes(draw(src), src), soloTime/soloRounds); f != nil {
			f.Text += arbitraryBytesNote
			return f
		}
	}
	return nil
}

// draw draws blocks of operations from the workloads of clients and members.
func (c *config) draw(src Source) (blocks [][]solo.Op) {
	members := c.soloCluster().Genesis().Members
	founders, _ := message.NewMembers(0, members) // the simulator's members are valid
	for i := range uint64(soloBlocks) {
		var b []solo.Op
		for k := range 1 + src.Draw("operations", 3) {
			op := solo.Op{Client: int(src.Draw("client", 2)), Members: founders}
			if c.work != nil {
				op.Data = c.work(src)
			}
			if op.Data == nil {
				op.Data = binary.BigEndian.AppendUint64([]byte{byte(op.Client)}, i<<8|k)
			}
			b = append(b, op)
		}
		if c.memberWork != nil {
			m := int(src.Draw("member", uint64(len(members))))
			if data := c.memberWork(src, m); data != nil {
				b = slices.Insert(b, int(src.Draw("position", uint64(len(b)+1))), solo.Op{Client: m, Member: members[m].Key, Data: data, Members: founders})
			}
		}
		blocks = append(blocks, b)
	}
	return blocks
}

// faultIn looks for a bug of the application that the operations of a scenario reveal without a cluster, or on a single
// replica. failure is the failure of that scenario, or nil.
func (c *config) faultIn(t testing.TB, sc Scenario, failure *Failure) *solo.Fault {
	if c.app == nil {
		return nil
	}
	var log chronicle
	c.play(sc, sim.WithInvariant(&log))
	blocks := log.blocks
	if failure != nil && failure.Oracle == "I18" {
		blocks = append(blocks, log.unexecuted()...) // an operation that panics is never recorded as executed
	}
	if len(blocks) == 0 {
		return nil
	}
	if f := c.tester(t, sc).Find(blocks, soloTime); f != nil || failure == nil || !c.concernsApplication(failure) {
		return f
	}
	return c.faultOfOne(log.operations(), failure)
}

// concernsApplication reports whether the violated invariant is about the application rather than the protocol.
func (c *config) concernsApplication(f *Failure) bool {
	builtIn := slices.ContainsFunc(sim.Oracles(), func(o sim.Oracle) bool { return o.ID == f.Oracle })
	return c.app != nil && (!builtIn || slices.Contains([]string{"I2", "I9", "app"}, f.Oracle))
}

// Checkpoint intervals for faultOfOne. The simulator restores an application from its snapshot at every fourth
// checkpoint.
const (
	withoutRestarts = message.IntervalMax
	withRestarts    = 1
)

// faultOfOne looks for the fewest operations with which a single replica violates the same invariant, without any
// injected fault. It returns nil if the failure needs a cluster.
func (c *config) faultOfOne(ops [][]byte, failure *Failure) *solo.Fault {
	wall := clock.System()
	until := wall.Now().Add(c.shrink)
	for _, interval := range []int{int(withoutRestarts), withRestarts} {
		fails := func(ops [][]byte) bool {
			if len(ops) == 0 || wall.Now().After(until) {
				return false
			}
			_, f := c.playOne(ops, interval)
			return f != nil && f.Oracle == failure.Oracle
		}
		if !fails(ops) {
			continue
		}
		least := shrink.Reduce(ops, fails)
		log, f := c.playOne(least, interval)
		if f == nil || f.Oracle != failure.Oracle {
			return nil // the steps do not reproduce the failure reliably
		}
		fault := &solo.Fault{What: fmt.Sprintf("%s: %s", f.Oracle, f.What)}
		if interval == withRestarts {
			if _, without := c.playOne(least, int(withoutRestarts)); without == nil {
				fault.Text = "where to look\n     Restore and Snapshot: the same operations pass if the replica does not use snapshots.\n\n"
			}
		}
		fault.Text += "steps to reproduce (confirmed by a replay)\n" + c.describe(log, len(log.entries)) +
			"     A single replica fails this way. No Byzantine replica, network fault or crash is needed.\n"
		return fault
	}
	return nil
}

// playOne executes operations on a cluster of one replica, each in its own block.
func (c *config) playOne(ops [][]byte, interval int) (*chronicle, *Failure) {
	log, next := &chronicle{}, 0
	r := c.play(Scenario{Replicas: 1, Clients: 1, Ahead: 1, OpsBlock: 1, Decisions: len(ops) + 1, Interval: interval},
		sim.WithInvariant(log), sim.WithMemberWorkload(nil), sim.WithWorkload(func(Source) []byte {
			next++
			return ops[min(next, len(ops))-1]
		}))
	return log, r.Failure
}

// describe lists the last entries of a chronicle, with the application's descriptions of operations and results.
func (c *config) describe(log *chronicle, last int) string {
	app := c.app(log.world.Scenario().Genesis())
	defer discard(app)
	return log.text(app, last)
}
