package sim

import (
	"bytes"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	form "github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// onInstalled checks the state with which a correct replica starts: it is the one that execution gives, and has the
// same replies (R7).
func (o *oracle) onInstalled(h *host, s *snapshot) {
	p := s.point
	switch right := o.snapshots[execution{p.Seq, s.mistake}]; {
	case o.chain[p.Seq] != p.Chain:
		o.w.fail("R7", fmt.Sprintf("replica %d starts with the state after %v, which is not decided", h.at, p))
	case right == nil || right.state != s.state || !bytes.Equal(right.app, s.app):
		o.w.fail("R7", fmt.Sprintf("replica %d starts with another state after %v than execution gives", h.at, p))
	case !bytes.Equal(right.table, s.table):
		o.w.fail("R7", fmt.Sprintf("replica %d starts with other sessions after %v than execution gives", h.at, p))
	}
}

// onVouched checks a vote for a state: a correct replica has that state, and a stable checkpoint at least two intervals
// above it (C3).
func (o *oracle) onVouched(h *host, v *message.Snapshot) {
	k, low := h.states.find(v.Seq), h.core.Marks().Low
	if k == nil || k.Root() != v.Root || v.Seq+2*message.Seq(o.w.sc.Interval) > low {
		o.w.fail("C3", fmt.Sprintf("replica %d vouches for a state after %d, and its stable checkpoint is %d", h.at, v.Seq, low))
	}
}

// checkGeneration checks that a correct replica does not offer or fetch a snapshot of an earlier recovery generation
// (C6).
func (o *oracle) checkGeneration(h *host, does string, m *form.Manifest) {
	if m.Again < h.mending.again {
		o.w.fail("C6", fmt.Sprintf("replica %d is in generation %d and %s the snapshot of block %d, which is of generation %d", h.at, h.mending.again, does, m.Point.Seq, m.Again))
	}
}

// onOffered checks that a correct replica has the snapshots that its HOLDS offers (C8).
func (o *oracle) onOffered(h *host, m *message.Holds) {
	for _, c := range m.Snapshots {
		if k := h.states.find(c.Seq); k == nil || k.Root() != c.Root {
			o.w.fail("C8", fmt.Sprintf("replica %d offers a snapshot of block %d, which it does not have", h.at, c.Seq))
		} else {
			o.checkGeneration(h, "offers", k.Manifest)
		}
	}
}

// onCut checks that a correct replica that has cut its log can still bring any other replica to the tip by itself, even
// if its newest state is lost: it has two states with certificates of weak power, and all blocks above the older one
// (C5).
func (o *oracle) onCut(h *host) {
	certified, low := 0, message.Seq(0)
	for _, k := range h.states.files {
		if k.cert == nil || len(k.cert.Votes) < o.weak() {
			continue
		}
		if certified++; low == 0 {
			low = k.Point.Seq
		}
	}
	if certified < 2 || h.disk.first > low+1 {
		o.w.fail("C5", fmt.Sprintf("replica %d cuts its log below %d, and has %d certified states, the older one after %d", h.at, h.disk.first, certified, low))
	}
}

// onStarted checks the hard state with which a correct replica starts: it is the one that the replica wrote last, but
// for points that are below its state (R7). Only a replica that has lost snapshots or blocks starts below its stable
// checkpoint.
func (o *oracle) onStarted(h *host, s *core.HardState) {
	b := o.references[h.at]
	old, what := b.state, ""
	same := func(p, was message.Point) bool { return p == was || was.Seq < s.Low.Seq && p == s.Low }
	switch {
	case s.Low.Seq < old.Low.Seq && !h.states.lostFiles && !h.disk.hasLost():
		what = fmt.Sprintf("starts at %v, below its stable checkpoint %v", s.Low, old.Low)
	case s.View != old.View || s.Base != old.Base:
		what = fmt.Sprintf("starts in view %d with base %v, and was in view %d with base %v", s.View, s.Base, old.View, old.Base)
	case !same(s.Tip, old.Tip) || !same(s.Commit, old.Commit):
		what = fmt.Sprintf("starts with tip %v and last COMMIT %v, and had %v and %v", s.Tip, s.Commit, old.Tip, old.Commit)
	case s.Tip != old.Tip && !s.Over:
		what = fmt.Sprintf("starts with tip %v in place of %v, and goes on voting for proposals", s.Tip, old.Tip)
	}
	if what != "" {
		o.w.fail("R7", fmt.Sprintf("replica %d (life %d) %s", h.at, h.life, what))
	}
	b.state = *s
	b.state.Stopped = old.Stopped
}
