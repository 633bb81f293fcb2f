package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A simulated replica starts like a real one: it describes its disk and follows the plan from recovery.Decide (spec
// R7). With log compaction its snapshots are files. Otherwise they represent snapshots stored in the log.

// followPlan brings a new application instance to the replica's starting state, and reports whether that succeeded.
func (h *host) followPlan(r *core.Restored) bool {
	h.injectStateFaults()
	h.mayLack = h.mayLack || h.states.lostFiles || h.disk.hasLost()
	h.closeReplaced(0)
	if r.Bootstrap || !h.mayResume() {
		h.discardState()
	}
	h.app = h.newExecutor()
	h.durable = h.durable || h.app.bound.IsDurable()
	found := h.describeDisk(r)
	plan := recovery.Decide(found)
	if plan.Refusal != 0 {
		h.w.fail("R7", fmt.Sprintf("replica %d refuses to start: %+v", h.at, plan))
		return false
	}
	h.sortSnapshots(&plan)
	if plan.Source == recovery.Restore && !h.restoreSnapshot(plan.Snapshot) {
		return false
	}
	low, stable := h.app.Point(), h.disk.indexed().Certificate(plan.Low)
	if plan.Source == recovery.Resume {
		low = h.resume(&plan, r)
	}
	if stable != nil {
		low = stable.Point()
	} else if plan.Low == 0 {
		low = h.w.root
	}
	if low != r.State.Low {
		h.w.Sometimes(startedAbove, low.Seq > r.State.Low.Seq)
		h.w.Sometimes(startedBelow, low.Seq < r.State.Low.Seq)
		r.StartAt(low, stable)
	}
	if x := h.app; x.seq <= low.Seq {
		h.replay(h.disk.indexed().Decided(x.seq, low))
	} else if x.AtCheckpoint() && plan.Source != recovery.Resume {
		r.Passed = append(r.Passed, core.Executed{Seq: x.seq, State: x.stateDigest(), Clients: x.Table().Digest()})
	}
	if !h.faulty {
		h.w.oracle.onStarted(h, &r.State)
	}
	if !h.confirmed(r) {
		return false
	}
	if found.ReplayEnd(&plan) > max(plan.Low, h.app.seq) {
		h.executeDecided(r)
	}
	return true
}

// executeDecided executes the decided blocks above the stable checkpoint, as each start of a real replica does (spec
// X9).
func (h *host) executeDecided(r *core.Restored) {
	for _, b := range h.disk.indexed().Decided(h.app.seq, r.Commit.Point()) {
		d := []core.Decided{b}
		if !h.faulty {
			h.w.oracle.onDecided(h, d)
			h.w.oracle.onReleased(h, d)
		}
		if e, _ := h.run(&d[0], nil); e.Seq%message.Seq(h.w.sc.Interval) == 0 {
			r.Passed = append(r.Passed, e)
		}
	}
}

// describeDisk returns what the replica has when it starts.
func (h *host) describeDisk(r *core.Restored) recovery.Disk {
	d := recovery.Disk{
		Interval: message.Seq(h.w.sc.Interval), Stable: r.State.Low.Seq, Decided: logstore.Top(r).Seq,
		App: h.describeApp(), Again: h.fix.again, LoggedAgain: h.fix.done,
	}
	log := h.disk.indexed()
	read := func(_, _ message.Seq) (logstore.Index, error) { return log.Blocks, nil }
	d.Gaps, _ = logstore.FindGaps(logstore.Top(r), 0, d.Interval, 0, log.Certificate, read) // read never fails
	add := func(s recovery.Snapshot, state, clients message.Digest) {
		s.Confirm(log.Certificate(s.Seq), state, clients, d.Again)
		d.Snapshots = append(d.Snapshots, s)
	}
	for _, k := range h.states.files {
		s := recovery.Snapshot{Seq: k.Point.Seq, Certified: k.cert != nil, Again: k.Again}
		if k.damaged {
			s.Condition = recovery.Damaged
		}
		add(s, k.State, k.Clients)
	}
	if h.w.sc.Keep == 0 {
		for _, s := range h.snapshots {
			add(recovery.Snapshot{Seq: s.point.Seq, Again: s.again, InLog: true}, s.state, s.clients)
		}
	}
	return d
}

// sortSnapshots removes the snapshots that a plan calls useless, and sets aside those that it does not keep.
func (h *host) sortSnapshots(plan *recovery.StartPlan) {
	among := func(list []recovery.Snapshot, seq message.Seq) bool {
		return slices.ContainsFunc(list, func(s recovery.Snapshot) bool { return s.Seq == seq })
	}
	s := &h.states
	s.replacing = slices.ContainsFunc(s.files, func(k *stateFile) bool { return k.damaged })
	h.snapshots = slices.DeleteFunc(h.snapshots, func(s *snapshot) bool { return among(plan.Remove, s.point.Seq) })
	s.files = slices.DeleteFunc(s.files, func(k *stateFile) bool { return among(plan.Remove, k.Point.Seq) })
	for _, k := range s.files {
		k.aside, k.restored = !among(plan.Keep, k.Point.Seq), plan.Source == recovery.Restore && plan.Base == k.Point.Seq
		h.w.Sometimes(snapshotSetAside, k.aside && k.Again < h.fix.again)
	}
}

// restoreSnapshot loads a snapshot into the new application instance, and reports whether that succeeded.
func (h *host) restoreSnapshot(which recovery.Snapshot) bool {
	var s *snapshot
	if which.InLog {
		s = h.snapshots[slices.IndexFunc(h.snapshots, func(s *snapshot) bool { return s.point.Seq == which.Seq })]
	} else {
		s = h.states.find(which.Seq).decode()
	}
	err := h.app.restore(s)
	if errors.Is(err, pbft.ErrDiscardState) { // the operator does what the error says
		h.discardState()
		h.app = h.newExecutor()
		err = h.app.restore(s)
	}
	if err != nil {
		h.w.fail("app", fmt.Sprintf("replica %d: restoring the snapshot of block %d failed: %v", h.at, which.Seq, err))
		return false
	}
	h.w.Sometimes(startedUnconfirmed, !which.Certified && !which.Confirmed)
	if !h.faulty {
		h.w.oracle.onInstalled(h, s)
	}
	return true
}

// replay executes blocks of the log again.
func (h *host) replay(blocks []core.Decided) {
	for i := range blocks {
		e := h.app.execute(&blocks[i], nil)
		if !h.faulty {
			h.w.oracle.checkOutcome(h, e.State)
		}
	}
}
