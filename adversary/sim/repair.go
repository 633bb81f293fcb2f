package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// This file injects the loss of snapshots and simulates their replacement (spec C8).

// injectStateFaults injects the snapshot losses that are discovered at startup.
func (h *host) injectStateFaults() {
	s, t := &h.states, h.w.elapsed()
	if h.disk.takeDue(NoStates, t) {
		s.stateFiles = stateFiles{}
		h.onStateLost(NoStates)
	}
	if list := s.certified(); len(list) > 1 && h.disk.takeDue(BadState, t) {
		list[len(list)-1].damaged = true
		h.onStateLost(BadState)
	}
}

// onStateLost notes a loss at startup. It may have destroyed a download, so the time for one begins again (I13).
func (h *host) onStateLost(fault DiskFault) {
	h.states.lostFiles = true
	h.w.liveness.lags[h.at].downloading = 0
	h.reportFault(string(fault))
}

// scrub injects the snapshot losses that a running replica discovers.
func (h *host) scrub() {
	s, t := &h.states, h.w.elapsed()
	if len(h.disk.faults) == 0 || len(s.files) == 0 {
		return
	}
	var lost []*stateFile
	if list := s.certified(); len(list) > 1 && h.disk.takeDue(RottenState, t) {
		lost = list[h.src.Draw("rotten", uint64(len(list))):][:1]
		h.reportFault(string(RottenState))
	} else if h.disk.takeDue(GoneStates, t) {
		lost = slices.Clone(s.files)
		h.reportFault(string(GoneStates))
	}
	for _, k := range lost {
		s.remove(k.Point.Seq)
		s.machine.Lost(k.Point.Seq)
		s.replacing, s.lostFiles = true, true
	}
}

// certified returns the certified snapshots on which the replica relies, oldest first.
func (f *stateFiles) certified() []*stateFile {
	return slices.DeleteFunc(slices.Clone(f.files), func(k *stateFile) bool { return k.cert == nil || k.aside || k.damaged })
}

// saveLocal begins a snapshot of the last executed block if a restart could not otherwise rebuild that state.
func (h *host) saveLocal() {
	if h.states.machine.BeginLocal() {
		h.w.Sometimes(localSnapshot, true)
		h.writeState(h.freeze())
	}
}

// saveBeforeStop completes the snapshot that a replica needs to restart after a graceful shutdown.
func (h *host) saveBeforeStop() {
	if h.states.machine == nil {
		return
	}
	h.saveLocal()
	if h.states.writing != nil && h.states.lostFiles {
		h.completeState()
	}
}

// wantFiller notes up to which block the machine wants filler blocks. The next turn proposes them.
func (h *host) wantFiller(through message.Seq) {
	if through > h.states.fill {
		h.wake(0)
	}
	h.states.fill = through
}

func isFiller(r *message.Request) bool {
	return r.Session == transfer.Filler(r.Client).Session && len(r.Op) == 0
}

// fills reports whether requested snapshots are certain to be certified. In an idle cluster that requires filler
// blocks, which only a correct primary is certain to propose.
func (w *World) fills() bool {
	if w.sc.Keep == 0 {
		return false
	}
	primary := w.hosts[w.leader()]
	return !primary.faulty && !primary.lost
}

// unreplaced returns a correct replica that still needs a certified snapshot, or nil. A run does not end until every
// replica has one (C8).
func (w *World) unreplaced() *host {
	if !w.fills() {
		return nil
	}
	for _, h := range w.hosts {
		if !h.available() || h.core == nil {
			continue
		}
		if h.states.replacing || len(h.states.certified()) == 0 && h.disk.firstBlock(h.app.Point()) > 1 {
			return h
		}
	}
	return nil
}

// blameSnapshots fails a run that has reached its time limit, if it still waits for snapshots.
func (w *World) blameSnapshots() {
	if w.finalSeq == 0 {
		return
	}
	if h := w.unreplaced(); h != nil {
		w.fail("C8", fmt.Sprintf("replica %d has not replaced its lost snapshot with a certified one: %s", h.at, w.describeProgress()))
	}
	if h := w.overlong(); h != nil {
		w.fail("C5", fmt.Sprintf("the log of replica %d still begins at block %d, and does not shrink to its bound: %s", h.at, h.disk.first, w.describeProgress()))
	}
}
