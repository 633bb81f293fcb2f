package sim

import (
	"bytes"
	"errors"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// executor is one process's exec.Executor, with what the invariants need to know of its last block. It is lost in a
// crash. It stands between the Executor and the application, where it injects faults and watches for misuse.
type executor struct {
	*exec.Executor
	lastBlock

	host   *host
	app    pbft.Application
	bound  exec.App
	seq    message.Seq // of Point; 0 before the process's first start
	opened message.Seq // what a durable application had stored when it was opened
	loaded message.Seq // the block of the session table that it began with

	memory    memoryRules
	wrongFrom message.Seq // first block affected by a bit flip, or 0
	wrongOnce bool        // it affects only the results of that block
	mistake   int         // 1-based index of the Mistake that has corrupted the state, or 0
}

// lastBlock is what the invariants need to know of an execution.
type lastBlock struct {
	outcomes    []session.Outcome
	verdicts    []message.Reply  // the replies to its requests, without their results
	fresh       []message.Digest // requests that it executed for the first time
	given       []givenOp        // the operations that the application got
	lastOps     []pbft.Op        // those that were not postponed
	lastResults [][]byte         // their results
}

type givenOp struct {
	pbft.Op

	postponed bool
}

// newExecutor starts the replica's program at block 0.
func (h *host) newExecutor() *executor {
	w := h.w
	sessions, err := session.Config{Sessions: w.sc.Sessions, ReplyBytes: w.sc.ReplyBytes}.Agreed(&w.genesis)
	if err != nil {
		panic(err) // the scenario has been validated
	}
	x := &executor{host: h, app: h.openApp(), memory: memoryRules{off: w.ownsOperations}}
	h.instances = append(h.instances, x.app)
	x.bound = exec.Bind(intercepted{x})
	x.bound.Resolve(x.app)
	x.bound.Query, x.bound.OrderQueries, x.bound.Versions = x.query, true, x.versions
	x.bound.Events = x
	x.bound.Execute = h.notingWaits(failingOnPanic(x.bound.Execute))
	x.Executor = exec.New(exec.Config{
		App: x.bound, Cluster: w.validator.Cluster(), Members: w.validator.Members(), Key: h.signer.Public(), InitialData: w.genesis.InitialData,
		Interval: w.genesis.Interval, Sessions: sessions, Alone: w.programs != nil && w.programs.alone && session.ProgramOf(x.app).Newest > 0,
		Guard:       func(call func()) error { defer h.unblockLater()(); call(); return nil },
		TimeQueries: x.timeQueries(h.at), ServeOrdered: x.serveOrdered, QueueOrdered: h.queueOrdered(), Generation: h.fix.again,
		Reached:    func(e message.Epoch) bool { return h.core != nil && e <= h.core.ReachedEpoch() },
		FewClients: 0, // simulated blocks are small, so preferences apply to all of them
		TableEvery: w.tableEvery(),
	})
	must(x.AskVersions())
	x.load(x.Table(), w.root)
	return x
}

// failingOnPanic keeps package state from recovering a panic, even in a store that the application hides.
func failingOnPanic(execute func(exec.Batch) [][]byte) func(exec.Batch) [][]byte {
	return func(b exec.Batch) [][]byte {
		b.OnStore = func(store any, _ bool) { storeprobe.FailOnPanic(store) }
		return execute(b)
	}
}

func (x *executor) load(table *session.Table, at message.Point) {
	x.Load(table, at)
	x.loaded = at.Seq
	x.seq = at.Seq
}

// must ends the event if the executor has failed. World.run then restarts the replica or reports the application.
func must(err error) {
	if e, ok := errors.AsType[*session.VersionError](err); ok {
		panic(wrongProgram{e})
	}
	if err != nil {
		panic(misuse(err.Error()))
	}
}

// execute executes a block, and saves what a durable application needs. clients is nil during a start.
func (x *executor) execute(d *core.Decided, clients exec.Clients) core.Executed {
	x.host.w.noteLength(d.Point.Seq, d.Block.Payload)
	x.host.makeMistake(d.Point.Seq)
	e, err := x.Execute(d, clients, x.observe)
	must(err)
	x.seq = e.Seq
	x.host.highestRun = max(x.host.highestRun, e.Seq)
	if !x.AtCheckpoint() {
		e.State = x.stateDigest() // the invariants compare every state
	} else if x.bound.IsDurable() && x.TableDue() {
		x.host.saveTable()
	}
	return e
}

// observe is the exec.Observer.
func (x *executor) observe(b exec.Batch, results [][]byte) error {
	x.outcomes, x.lastResults = append(x.outcomes[:0], b.Outcomes...), results
	x.verdicts, x.fresh = x.verdicts[:0], x.fresh[:0]
	for i := range b.Requests {
		q, o := &b.Requests[i], &x.outcomes[i]
		x.host.checkSignable(b.Point.Seq, q, o)
		r := o.Conclude(b.Point.Seq, q)
		r.Request = q.Digest(x.host.w.validator.Cluster())
		x.verdicts = append(x.verdicts, r)
		if o.Verdict == session.Execute || o.Verdict == session.Query {
			x.fresh = append(x.fresh, r.Request)
		}
	}
	return nil
}

// executes reports whether a request of the last block reached the application, rather than being answered from the
// session table.
func (x *executor) executes(i int) bool { return x.outcomes[i].Verdict == session.Execute }

// intercepted is the pbft.Application that the Executor calls.
type intercepted struct{ x *executor }

// Execute implements pbft.Application.
func (a intercepted) Execute(b *pbft.Block) [][]byte {
	x := a.x
	x.given = make([]givenOp, len(b.Ops))
	for i, op := range b.Ops {
		op.Data = bytes.Clone(op.Data)
		x.given[i].Op = op
	}
	storeprobe.OnFailedMigration(x.app, b.Abort)
	if w := x.host.w; w.sc.ChargeFactor > 1 && !w.runsChainApp() {
		exec.FilterCharges(b, w.sc.inflate)
	}
	results := x.memory.execute(x.app, b, x.host.id)
	x.lastOps = make([]pbft.Op, 0, len(x.given))
	for i := range x.given {
		op := &x.given[i]
		op.postponed = b.Postponed(i)
		if !op.postponed {
			x.lastOps = append(x.lastOps, op.Op)
		}
	}
	if x.host.core != nil && len(x.lastOps) > 0 { // the replica has started, and not all operations were postponed
		x.host.flipDueBit(b.Seq, true)
	}
	return x.withMistake(x.withFlip(results))
}

// Digest implements pbft.Application.
func (a intercepted) Digest() pbft.Digest { return a.x.stateDigest() }
