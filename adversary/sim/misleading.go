package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// This file plans the runs in which a behaviour of liar.Misleading attacks state transfer, and checks the roots of
// downloads and the length of logs (spec C5, C7, C8, G9).

// planLatecomer has a replica join or return at Heal, after the others have compacted their logs and have been idle for
// a while.
func (g *gen) planLatecomer() {
	s := &g.s
	s.Heal = clock.Duration(5+g.upTo("heal", 15, 55)) * clock.Second
	g.compactLogs()
	s.Limit += clock.Duration((s.Replicas-1)/3) * 60 * clock.Second // each faulty source gets one turn (spec C7)
	if g.draw("joins", 2) == 0 || !g.addObserver(s.Heal) {
		s.Crashes = append(s.Crashes, Crash{Replica: s.Replicas - 1 - int(g.draw("who", uint64(max(s.Replicas-1, 1)))), Down: s.Heal})
	}
}

// planRetirement replaces voters until their keys and that of replica 0 are a weak quorum of the genesis. Then another
// replica joins.
func (g *gen) planRetirement() {
	s := &g.s
	s.Heal = clock.Duration(4+g.upTo("heal", 2, 7)) * clock.Second
	g.compactLogs()
	if founders := s.epochs()[0].Voters; g.retire((len(founders) - 1) / 3) {
		s.Changes = append(s.Changes, Change{Voters: slices.Clone(s.Changes[1].Voters)})
	}
	g.addObserver(s.Heal / 4)
}

// retire plans to move the votes of the last founders to new members, and reports whether it has. It leaves other plans as they are.
func (g *gen) retire(count int) bool {
	s := &g.s
	founders := s.epochs()[0].Voters
	if len(s.Changes) > 0 || len(founders) < 4 || s.Replicas >= replicasMost/2 {
		return false
	}
	stay := len(founders) - count
	var added []int
	for range count {
		added = append(added, s.Replicas)
		s.Replicas, s.Joiners = s.Replicas+1, s.Joiners+1
	}
	s.Changes = []Change{{Voters: founders, Observers: added}, {Voters: slices.Concat(founders[:stay], added), Observers: slices.Clone(founders[stay:])}}
	return true
}

// addObserver adds a last change in which a new replica joins, and reports whether there is room for one.
func (g *gen) addObserver(at clock.Duration) bool {
	s := &g.s
	if s.Replicas >= replicasMost {
		return false
	}
	last := s.epochs()[len(s.Changes)]
	s.Changes = append(s.Changes, Change{Voters: slices.Clone(last.Voters), Observers: append(slices.Clone(last.Observers), s.Replicas), At: at})
	s.Replicas, s.Joiners = s.Replicas+1, s.Joiners+1
	return true
}

// checkDownloaded checks that a correct replica has signed the root of a download (G9).
func (o *oracle) checkDownloaded(h *host, c *message.SnapshotCert) {
	if !h.faulty && !o.w.sc.Beyond && !o.vouched[c.Root] {
		o.w.fail("G9", fmt.Sprintf("replica %d in epoch %d downloads a snapshot of block %d that no correct replica has signed, on a certificate of epoch %d", h.at, h.epoch(), c.Seq, c.Epoch))
	}
}

// blockBytes returns how much log a block with operations takes: an interval of them takes a MiB. Other blocks take a
// thousandth of that, so that filler blocks and openings are as cheap as in a real log.
func (s *Scenario) blockBytes() uint64 { return max(1<<20/uint64(s.Interval), 1<<10) }

// noteLength records the length of the log up to a block, when it is first executed.
func (w *World) noteLength(seq message.Seq, payload *message.Payload) {
	if w.sc.Keep == 0 || int(seq) != len(w.lengths)+1 {
		return
	}
	size := w.sc.blockBytes()
	if !slices.ContainsFunc(payload.Requests, func(r message.Request) bool { return len(r.Op) > 0 }) {
		size >>= 10
	}
	w.lengths = append(w.lengths, w.logMark(seq-1).Bytes+size)
}

// logMark returns the length of the log up to a block.
func (w *World) logMark(seq message.Seq) transfer.Mark {
	if n := min(int(seq), len(w.lengths)); n > 0 {
		return transfer.Mark{Seq: seq, Bytes: w.lengths[n-1]}
	}
	return transfer.Mark{Seq: seq}
}

// mayShrink reports whether a run may exceed a short time limit, because it only waits for logs to shrink. That takes
// two requests for snapshots, which may have to be repeated (spec C8).
func (w *World) mayShrink() bool {
	return w.shrinking && w.elapsed() < w.sc.Heal+w.sc.Load+2*60*clock.Second
}

// overlong returns a correct replica whose log has not shrunk to its bound, or nil (C8). The bound allows for the
// blocks since the last checkpoint, and for the distance between the points at which a log can be cut.
func (w *World) overlong() *host {
	if !w.fills() {
		return nil
	}
	unit, interval := w.sc.blockBytes(), uint64(w.sc.Interval)
	keep := uint64(w.sc.Keep) * unit
	for _, h := range w.hosts {
		if !h.available() || h.core == nil || h.states.unsupported {
			continue
		}
		first := max(h.disk.first, h.disk.firstBlock(h.app.Point()))
		if h.app.bound.IsDurable() && h.kept.base <= first {
			continue // the application needs those blocks (spec X7)
		}
		bound := max(keep, 16<<20, interval<<15) + keep/8 + (4*h.states.leastBlocks+2*interval)*unit
		if w.logMark(h.app.seq).Bytes > w.logMark(first).Bytes+bound {
			return h
		}
	}
	return nil
}
