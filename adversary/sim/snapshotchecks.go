package sim

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	form "github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// onInstalled checks that the snapshot from which a correct replica starts has the state and the session table that
// execution produces (R7).
func (o *oracle) onInstalled(h *host, s *snapshot) {
	p := s.point
	switch right := o.snapshots[execution{p.Seq, s.mistake}]; {
	case o.chain[p.Seq] != p.Chain:
		o.w.fail("R7", fmt.Sprintf("replica %d starts from a snapshot of %v, which is not decided", h.at, p))
	case right == nil || right.state != s.state || !bytes.Equal(right.app, s.app):
		o.w.fail("R7", fmt.Sprintf("replica %d starts from a snapshot of %v whose state differs from the one that execution produces", h.at, p))
	case !bytes.Equal(right.Table, s.Table):
		o.w.fail("R7", fmt.Sprintf("replica %d starts from a snapshot of %v whose session table differs from the one that execution produces", h.at, p))
	}
}

// onVouched checks a vote for a snapshot. A correct replica must have that snapshot, and a stable checkpoint at least
// two intervals above it (C3). It votes for a downloaded snapshot only if its own state descends from it, or did
// so at an earlier vote (G9).
func (o *oracle) onVouched(h *host, v *message.Snapshot) {
	o.vouched[v.Root] = true
	k, low := h.states.find(v.Seq), h.core.Marks().Low
	if k == nil || k.Root() != v.Root || v.Seq+2*message.Seq(o.w.sc.Interval) > low {
		o.w.fail("C3", fmt.Sprintf("replica %d votes for a snapshot of block %d that it does not have or that is too close to its stable checkpoint %d", h.at, v.Seq, low))
		return
	}
	if k.downloaded && !k.restored && !k.signed {
		o.w.fail("G9", fmt.Sprintf("replica %d votes for the snapshot of block %d, which it has neither built nor started from", h.at, v.Seq))
	}
	k.signed = true
	k.votedIn = voteTime{h.life, h.epoch()}
}

// checkGeneration checks that a correct replica does not offer or fetch a snapshot of an earlier recovery generation
// (C6).
func (o *oracle) checkGeneration(h *host, does string, m *form.Manifest) {
	if m.Again < h.fix.again {
		o.w.fail("C6", fmt.Sprintf("replica %d is in recovery generation %d but %s the snapshot of block %d, which is from generation %d", h.at, h.fix.again, does, m.Point.Seq, m.Again))
	}
}

// checkParts checks that a correct replica stores only certified parts of snapshots (C7).
func (o *oracle) checkParts(h *host, out *transfer.FetcherOutput) {
	if s := out.Open; s != nil && s.Manifest.Root() != s.Cert.Root {
		o.w.fail("C7", fmt.Sprintf("replica %d stores a manifest that does not match the certificate of block %d", h.at, s.Cert.Seq))
	}
	for _, c := range out.Write {
		if !o.w.sc.isPadding(c) && sha256.Sum256(c.Data) != c.Digest {
			o.w.fail("C7", fmt.Sprintf("replica %d stores a chunk that does not match its manifest", h.at))
		}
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

// onCertified checks the first certificate that a correct replica stores for a snapshot, which may displace an older
// one. Peers must be able to download the new snapshot, and requests alone must not keep displacing theirs (C5).
func (o *oracle) onCertified(h *host, k *stateFile) {
	s := &h.states
	continued := slices.DeleteFunc(s.certified(), func(c *stateFile) bool { return c.Point.Seq+1 < s.holds.First })
	if k.checkpoint == nil && len(continued) > 0 {
		o.w.fail("C5", fmt.Sprintf("replica %d prefers the snapshot of block %d, which lacks a checkpoint certificate, to an older one", h.at, k.Point.Seq))
	}
	if len(continued) < 2 || s.replacing || s.requested || o.w.logMark(h.app.seq).Bytes >= o.w.logMark(continued[0].Point.Seq).Bytes+16<<20 {
		return
	}
	grown := o.w.logMark(k.Point.Seq).Bytes - o.w.logMark(s.displacedAt).Bytes
	if s.displacedAt > 0 && k.Point.Seq > s.displacedAt && grown < s.leastBlocks*o.w.sc.blockBytes() {
		o.w.fail("C5", fmt.Sprintf("replica %d displaces certified snapshots with those of blocks %d and %d, although the log has grown by only %d bytes", h.at, s.displacedAt, k.Point.Seq, grown))
	}
	if k.life == h.life { // a restart forgets the schedule
		s.displacedAt = k.Point.Seq
	}
}

// onCut checks that a correct replica can bring any other replica up to date by itself after log compaction, even if
// its newest snapshot is lost. It must have two snapshots certified by f+1 replicas, and all blocks above the older one.
// A checkpoint certificate must confirm one of them (C5).
func (o *oracle) onCut(h *host) {
	certified, low := 0, message.Seq(0)
	for _, k := range h.states.certified() {
		if e := o.epochs[k.cert.Epoch]; e.signedBy(k.cert.Votes) < e.weak() {
			continue
		}
		certified++
		if low == 0 {
			low = k.Point.Seq
		}
	}
	if certified < 2 || h.disk.first > low+1 {
		o.w.fail("C5", fmt.Sprintf("replica %d compacts its log below block %d, but it has %d certified snapshots and the oldest is of block %d", h.at, h.disk.first, certified, low))
	}
	if !slices.ContainsFunc(h.states.certified(), func(k *stateFile) bool { return k.checkpoint != nil }) {
		o.w.fail("C5", fmt.Sprintf("replica %d compacts its log below block %d, but peers could download none of its snapshots, which lack checkpoint certificates", h.at, h.disk.first))
	}
}

// onStarted checks that a correct replica starts with the hard state that it last wrote, except for points below its
// snapshot (R7). Only a replica that has lost snapshots or blocks may start below its stable checkpoint.
func (o *oracle) onStarted(h *host, s *core.HardState) {
	b := o.references[h.at]
	old, what := b.state, ""
	same := func(p, was message.Point) bool { return p == was || was.Seq < s.Low.Seq && p == s.Low }
	switch {
	case s.Low.Seq < old.Low.Seq && !h.states.lostFiles && !h.disk.hasLost():
		what = fmt.Sprintf("starts at %v, below its stable checkpoint %v", s.Low, old.Low)
	case s.View != old.View || s.Base != old.Base:
		what = fmt.Sprintf("starts in view %d with base %v, but was in view %d with base %v", s.View, s.Base, old.View, old.Base)
	case !same(s.Tip, old.Tip) || !same(s.Commit, old.Commit):
		what = fmt.Sprintf("starts with tip %v and last COMMIT %v, but had %v and %v", s.Tip, s.Commit, old.Tip, old.Commit)
	case s.Tip != old.Tip && !s.Over:
		what = fmt.Sprintf("starts with tip %v instead of %v, and keeps voting for proposals", s.Tip, old.Tip)
	}
	if what != "" {
		o.w.fail("R7", fmt.Sprintf("replica %d (incarnation %d) %s", h.at, h.starts, what))
	}
	b.state = *s
	b.state.Stopped = old.Stopped
}
