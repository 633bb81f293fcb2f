package sim

import (
	"fmt"
	"os"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file simulates applications that keep their state across restarts (spec X7).

// WithDir is like [WithApp] for an application that keeps its state in a directory. Each process gets a temporary one,
// which is removed when the run ends. A restart closes the application and opens it again in the same directory, and a
// pbft.Durable then resumes from what it has stored. The directory is empty again after a fault for which an operator
// would discard the state, and at each start of an application that is not a pbft.Durable.
func WithDir(open func(replica int, dir string) pbft.Application) Option {
	return func(w *World) { w.programs, w.newApp, w.openDir = nil, nil, open }
}

// kept is what a process keeps of its application across a crash.
type kept struct {
	dir   string     // for WithDir
	chain *chainDisk // for the default application

	tables []savedTable // the session tables that are durable in the log, oldest first
	next   []savedTable // those that will be after its next sync
	base   message.Seq  // the block after which a restart would resume
}

// savedTable is the session table after a block.
type savedTable struct {
	exec.Sections

	point message.Point
}

// openApp returns an instance of the application, with the state that the process has kept.
func (h *host) openApp() pbft.Application {
	k := &h.kept
	switch {
	case h.w.newApp != nil:
		return h.w.newApp(int(h.id))
	case h.w.openDir != nil:
		if k.dir == "" {
			var err error
			k.dir, err = os.MkdirTemp("", "twothirds-sim-")
			must(err)
		}
		return h.w.openDir(int(h.id), k.dir)
	case !h.durable:
		return &chainApp{}
	case k.chain == nil:
		k.chain = &chainDisk{metas: map[message.Seq][]byte{}}
	}
	return &durableChain{k.chain.saved, k.chain, h.store}
}

// mayResume reports whether a starting process can use the state that its application has kept. An operator discards a
// state that is wrong, or that the log may no longer explain.
func (h *host) mayResume() bool {
	return h.app.bound.IsDurable() && !h.faulty && !h.mayLack && !h.diverged && len(h.w.sc.Mistakes) == 0
}

// discardState closes the application and removes what it has kept.
func (h *host) discardState() {
	h.closeReplaced(0)
	if h.kept.dir != "" {
		_ = os.RemoveAll(h.kept.dir) // it lies among the system's temporary files
	}
	h.kept = kept{}
}

// tableEvery returns the number of blocks between two session tables. Runs are short, so most save one at each checkpoint, and a
// user's application is always told to forget its metas that often.
func (w *World) tableEvery() message.Seq {
	if !w.runsChainApp() {
		return 1
	}
	return [...]message.Seq{1, 1, message.Seq(2*w.sc.Interval + 1), 0}[w.sc.Seed%4]
}

// saveTable writes the session table to the log at a checkpoint.
func (h *host) saveTable() {
	k, saved := &h.kept, message.Seq(0)
	if n := len(k.tables); n > 0 {
		saved = k.tables[n-1].point.Seq
	}
	base, count, err := h.app.Checkpoint(saved)
	must(err)
	k.base = base
	if count != nil {
		k.next = slices.DeleteFunc(slices.Clone(k.next), func(t savedTable) bool { return !slices.Contains(count, t.point.Seq) })
		k.next = append(k.next, h.app.savedTable())
	}
}

func (x *executor) savedTable() savedTable {
	return savedTable{exec.Sections{Table: x.Table().AppendSnapshot(nil), Offers: x.Table().AppendOffers(nil)}, x.Point()}
}

// adopt makes the snapshot that a durable application has restored the point from which it resumes.
func (h *host) adopt(x *executor) {
	must(x.CheckRestored())
	x.SetTables([]message.Seq{x.seq})
	h.kept.next = []savedTable{x.savedTable()}
	h.kept.tables = h.kept.next
}

// describeApp returns what the new instance of the application has kept.
func (h *host) describeApp() (app recovery.App) {
	k, x := &h.kept, h.app
	app.Restores = x.bound.Restores()
	if !x.bound.IsDurable() {
		return app
	}
	var err error
	if app.Applied, err = x.Applied(); app.Applied == 0 {
		k.tables = nil
	}
	must(err)
	x.opened = app.Applied
	var all []message.Seq
	for _, t := range k.tables {
		all = append(all, t.point.Seq)
	}
	k.next, k.base, app.Tables = k.tables, 0, []message.Seq{exec.ResumeTable(all, app.Applied)}
	x.SetTables(all)
	return app
}

// resume brings the session table to where the application stands, and returns the point of the plan's table.
func (h *host) resume(plan *recovery.StartPlan, r *core.Restored) message.Point {
	x := h.app
	if i := slices.IndexFunc(h.kept.tables, func(t savedTable) bool { return t.point.Seq == plan.Table }); i >= 0 {
		x.loadSections(h.kept.tables[i].Sections, h.kept.tables[i].point)
	}
	from := x.Point()
	passed, err := x.Resume(func(visit func(*core.Decided) error) (err error) {
		if plan.Base > from.Seq {
			blocks := h.disk.indexed().Decided(from.Seq, logstore.Top(r))[:plan.Base-from.Seq]
			for i := 0; i < len(blocks) && err == nil; i++ {
				err = visit(&blocks[i])
			}
		}
		return err
	}, nil)
	must(err)
	x.seq, r.Passed = plan.Base, slices.DeleteFunc(passed, func(e core.Executed) bool { return e.Seq <= plan.Low })
	h.w.Sometimes(stateResumed, true)
	if first := h.w.oracle.first[execution{seq: x.seq}]; first != nil && first.state != x.digest() {
		h.w.fail("app", fmt.Sprintf("replica %d reopens its application, whose Applied returns %d, but Digest differs from the one after that block", h.at, x.seq))
	}
	return from
}
