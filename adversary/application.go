package adversary

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/internal/child"
	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The size of the test without a cluster, which precedes the simulation runs.
const (
	soloRounds = 4
	soloBlocks = 50 // in each round
	soloTime   = 2 * time.Second

	storeBlocks = 12 // on the disk, for a state.Store whose rules have passed in memory
)

// closeApp closes an application that implements io.Closer. The error is ignored, as in the simulator.
func closeApp(app pbft.Application) {
	if c, ok := app.(io.Closer); ok {
		_ = c.Close()
	}
}

func hasSnapshots(app pbft.Application) bool {
	_, ok := app.(pbft.Snapshotter)
	return ok
}

// sample calls f with an instance for the cluster of a scenario. The instance is not under test, so a Close that panics
// is ignored. The test without a cluster and the simulator report that.
func (c *config) sample(sc Scenario, f func(pbft.Application)) (err error) {
	var dir string
	if c.inDir {
		if dir, err = os.MkdirTemp("", "twothirds-sample-"); err != nil {
			return err
		}
		defer os.RemoveAll(dir)
	}
	var app pbft.Application
	if p := catch(func() { app, err = c.open(sc, dir) }); p != nil {
		return fmt.Errorf("panic: %v", p)
	}
	if err != nil {
		return err
	}
	defer func() {
		var done sync.WaitGroup
		done.Go(func() { catch(func() { closeApp(app) }) })
		done.Wait()
	}()
	f(app)
	return nil
}

// closedSample returns a closed instance that shows the application's type, or nil. The simulator reports a
// constructor that fails or ends its goroutine.
func (c *config) closedSample(replicas int) (closed pbft.Application) {
	var done sync.WaitGroup
	done.Go(func() {
		_ = c.sample(c.founded(Scenario{Replicas: replicas}), func(app pbft.Application) { closed = app })
	})
	done.Wait()
	return closed
}

// tester returns a tester for the application of a scenario's cluster.
func (c *config) tester(t testing.TB, sc Scenario) *solo.Tester {
	open := func(dir string) (pbft.Application, error) { return c.open(sc, dir) }
	x := &solo.Tester{Test: t, Open: open, InDir: c.inDir, ShrinkFor: c.shrink, InitialData: c.initialData}
	x.Level3 = sc.Genesis().Level < message.FoundingLevel
	if c.watcher != nil {
		x.Context, x.OnCall = c.watcher.ctx, c.watcher.Progress
	}
	return x
}

// soloCluster describes the cluster whose genesis and members the test without a cluster uses.
func (c *config) soloCluster() Scenario { return c.founded(Scenario{Replicas: c.sizes[0]}) }

// tryConstructor fails the test if the application cannot be created for one of the cluster sizes. A simulation run
// would report that too, but less clearly. It returns a closed instance that shows the application's type, or nil if no
// application is under test.
func (c *config) tryConstructor(t *testing.T) (closed pbft.Application) {
	t.Helper()
	for i := 0; c.app != nil && i < len(c.sizes); i++ {
		var err error
		c.mustWatch(t, func() {
			err = c.sample(c.founded(Scenario{Replicas: c.sizes[i]}), func(app pbft.Application) { closed = app })
		})
		if err != nil {
			t.Fatalf("the application's constructor fails: %v", err)
		}
	}
	return closed
}

// catch calls f and returns the value of its panic, or nil.
func catch(f func()) (panicked any) {
	defer func() { panicked = recover() }()
	f()
	return nil
}

// tryApplication tests the application without a cluster: first with the workload, then in child processes that are
// killed, and then with arbitrary bytes in its operations and queries. Every call uses the same operations. If there is
// no fault, later completes the test of the real clock; see [solo.Tester.FindLater].
func (c *config) tryApplication(x *solo.Tester, app pbft.Application, queries bool, site child.Site) (f *solo.Fault, later func() *solo.Fault) {
	draw := func(src Source, n uint64) [][]solo.Op {
		if queries {
			return c.withQueries(c.draw(src, n), src)
		}
		return c.draw(src, n)
	}
	rounds := uint64(soloRounds)
	first, begin := x, storeprobe.InMemory(app)
	if c.inDir || begin != nil { // a round opens a database hundreds of times
		rounds = 1
	}
	if begin != nil { // only in memory can the clock jump
		first = c.tester(x.Test, c.soloCluster())
		first.InDir = false
		first.Open = func(string) (pbft.Application, error) { return begin(), nil }
	}
	for seed := range rounds {
		blocks := draw(sim.Seed(seed+1), soloBlocks)
		if f := first.Find(blocks, soloTime/soloRounds); f != nil {
			return f, nil
		}
		if later == nil {
			later = first.FindLater(blocks)
		}
	}
	if begin != nil {
		if f := x.Find(draw(sim.Seed(2), storeBlocks), soloTime/soloRounds); f != nil {
			return f, nil
		}
	}
	forKills := func(round uint64) [][]solo.Op { return draw(sim.Seed(round+2), solo.KillBlocks) }
	if f := x.Kill(forKills, site.Run, testing.Short() || begin != nil); f != nil {
		return f, nil
	}
	for seed := range rounds {
		src := sim.Seed(seed + 1)
		if f := first.Find(withArbitraryBytes(draw(src, soloBlocks), src), soloTime/soloRounds); f != nil {
			f.Text += arbitraryBytesNote
			return f, nil
		}
	}
	return nil, later
}

// checkApplication fails the test if the application has a bug that shows without a cluster. Otherwise it logs what was
// tested and what was not, and returns the rest of the test, which must wait for the real clock.
func (c *config) checkApplication(t *testing.T, app pbft.Application, queries bool, site child.Site) (later func() *solo.Fault) {
	t.Helper()
	var f *solo.Fault
	var tested, untested []string
	c.mustWatch(t, func() {
		x := c.tester(t, c.soloCluster())
		if f, later = c.tryApplication(x, app, queries, site); f == nil {
			tested, untested = x.Summary()
		}
	})
	failOn(t, f)
	for _, line := range tested {
		t.Log(line)
	}
	for _, line := range untested {
		t.Log("not tested: " + line)
	}
	return later
}

// failOn fails the test with a fault that has shown without a cluster, unless f is nil.
func failOn(t *testing.T, f *solo.Fault) {
	t.Helper()
	if f == nil {
		return
	}
	again := "the operations are the same every time"
	if f.Cause == solo.Killed {
		again += ", but the moments of the kills are not"
	}
	t.Fatalf("%s\n\n%s\nto run it again\n     go test -run '%s'   (%s)", f.What, f.Text, child.Pattern(t), again)
}

// founders returns the members of the test without a cluster.
func (c *config) founders() *message.Members {
	founders, _ := message.NewMembers(0, c.soloCluster().Genesis().Members) // the simulator's members are valid
	return founders
}

// draw draws n blocks of operations from the workloads of clients and members.
func (c *config) draw(src Source, n uint64) (blocks [][]solo.Op) {
	members, founders := c.soloCluster().Genesis().Members, c.founders()
	for i := range n {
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
	x := c.tester(t, sc)
	if f := x.Find(blocks, soloTime); f != nil || failure == nil || !c.concernsApplication(failure) {
		return f
	}
	if failure.Oracle == "I2" || failure.Oracle == "I9" { // the replicas may have executed in different seconds
		if f := x.FindLater(blocks)(); f != nil {
			return f
		}
	}
	return c.faultOfOne(log.operations(), failure, max(sc.Genesis().Level, message.BudgetLevel))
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
func (c *config) faultOfOne(ops [][]byte, failure *Failure, level uint32) *solo.Fault {
	wall := clock.System()
	until := wall.Now().Add(c.shrink)
	for _, interval := range []int{int(withoutRestarts), withRestarts} {
		fails := func(ops [][]byte) bool {
			if len(ops) == 0 || wall.Now().After(until) {
				return false
			}
			_, f := c.playOne(ops, interval, level)
			return f != nil && f.Oracle == failure.Oracle
		}
		if !fails(ops) {
			continue
		}
		least := shrink.Reduce(ops, fails)
		log, f := c.playOne(least, interval, level)
		if f == nil || f.Oracle != failure.Oracle {
			return nil // the steps do not reproduce the failure reliably
		}
		fault := &solo.Fault{What: fmt.Sprintf("%s: %s", f.Oracle, f.What)}
		if interval == withRestarts {
			if _, without := c.playOne(least, int(withoutRestarts), level); without == nil {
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
func (c *config) playOne(ops [][]byte, interval int, level uint32) (*chronicle, *Failure) {
	log, next := &chronicle{}, 0
	r := c.play(Scenario{Replicas: 1, Clients: 1, Ahead: 1, OpsBlock: 1, Decisions: len(ops) + 1, Interval: interval, Levels: sim.Levels{First: level}},
		sim.WithInvariant(log), sim.WithMemberWorkload(nil), sim.WithWorkload(func(Source) []byte {
			next++
			return ops[min(next, len(ops))-1]
		}))
	return log, r.Failure
}

// describe lists the last entries of a chronicle, with the application's descriptions of operations and results.
func (c *config) describe(log *chronicle, last int) (text string) {
	if c.sample(log.world.Scenario(), func(app pbft.Application) { text = log.text(app, last) }) != nil {
		return log.text(nil, last)
	}
	return text
}
