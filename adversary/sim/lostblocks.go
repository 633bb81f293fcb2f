package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Checks of a replica that has lost blocks and kept its hard state (spec R2).

// holds reports whether the log has all blocks from the replica's stable checkpoint up to p.
func (h *host) holds(p message.Point) bool {
	low := h.core.Marks().Low
	return p.Seq <= low || h.disk.blocksUpTo(p, message.Point{Seq: low}) != nil
}

// startsLacking reports whether a replica starts without the blocks of its highest certificate. Even if its log has
// them, it fetches those again that lie above its window, or below a stable checkpoint that it has fallen back from
// (R7).
func (h *host) startsLacking(r *core.Restored) bool {
	pc, low := r.Prepare, r.State.Low.Seq
	if !h.mayLack || pc == nil || pc.Seq <= low {
		return false
	}
	next := func(b core.RestoredBlock) bool { return b.Block.Header.Seq == low+1 }
	return pc.Seq > low+2*message.Seq(h.w.sc.Interval) || !slices.ContainsFunc(r.Blocks, next) || !h.holds(pc.Point())
}

// checkHeld returns what is wrong if a message rests on blocks that are not in the replica's log, or "". A VIEW-CHANGE
// may report a certificate without its blocks once a later view has decided, since it cannot become a base (V5).
func (o *oracle) checkHeld(h *host, m message.Signed) string {
	if !h.mayLack {
		return ""
	}
	switch m := m.(type) {
	case *message.Commit:
		if !h.holds(m.Point()) {
			return "sends a COMMIT for blocks that it does not hold"
		}
	case *message.ViewChange:
		if !h.holds(message.Point{Seq: m.Rank.Seq, Chain: m.Chain}) && !o.decidedAfter(m.Rank.View) {
			return "reports a certificate of blocks that it does not hold"
		}
	}
	return ""
}

// decidedAfter reports whether a quorum has signed COMMITs for one block in a view above v.
func (o *oracle) decidedAfter(v message.View) bool {
	for view, list := range o.commits { // order: any view will do
		if view > v && slices.ContainsFunc(list, func(x signedVote) bool { return o.commits.count(o, view, x.point) >= o.quorum() }) {
			return true
		}
	}
	return false
}

// recordWithheld follows a replica that may withhold its VIEW-CHANGE. Its log does not show that it leaves a view, so
// its status is asked. recordWithheld returns what is wrong with the reason for leaving, or "".
func (x *received) recordWithheld(o *oracle, h *host, out *core.Output) string {
	x.withholds = !slices.ContainsFunc(out.Send, func(s core.Outgoing) bool { return s.Msg.Kind() == message.KindViewChange })
	w := h.core.Status().Target
	if w <= x.target(h) {
		return ""
	}
	o.w.Sometimes(changeWithheld, true)
	what := x.checkLeave(o, h, w, out)
	o.onViewLeft(h, x.target(h), w)
	x.left = w
	return what
}
