package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/waste"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// This file pauses the links that waste a replica's work, and checks that none of them is a correct party's (spec D6).
// A faulty party's frames are lost during a pause, as if its send queue were full.

// chargeMember charges a member's link for a packet that was verified, or else stale.
func (h *host) chargeMember(p *packet, stale bool) {
	f := waste.Frame{Kind: p.msg.Kind(), Bytes: h.w.frameBytes(p.msg), Stale: stale}
	if !stale {
		f.Verified, f.Signatures = p.v, p.checks
	}
	h.node.Waste().OnFrame(h.now(), p.from, f)
	if !stale && p.err == nil && !h.faulty {
		h.checkVolume(p.from, p.msg)
	}
}

// pausesMember reports whether the replica does not read a member's link.
func (h *host) pausesMember(id message.ReplicaID) bool {
	pause := h.node.Waste().MemberPause(h.now(), id)
	if pause == 0 || h.faulty {
		return false
	}
	if !h.w.hosts[id].faulty {
		h.w.fail("D6", fmt.Sprintf("replica %d pauses the link of the correct replica %d for %v", h.at, id, pause))
	}
	h.w.Sometimes(linkPaused, true)
	return true
}

// pausesClient reports whether the replica does not read a client's link.
func (h *host) pausesClient(key message.PublicKey) bool {
	pause := h.node.Waste().ClientPause(h.now(), key)
	if pause == 0 || h.faulty {
		return false
	}
	if i := slices.IndexFunc(h.w.clients, func(c *simClient) bool { return c.key == key }); i >= 0 {
		h.w.fail("D6", fmt.Sprintf("replica %d pauses the link of the correct client %d for %v", h.at, i, pause))
	}
	return true
}

// frameBytes returns the length of a message's frame. Short kinds count as empty, which saves encoding each vote.
func (w *World) frameBytes(m message.Message) int {
	if !m.Kind().Bulk() && m.Kind() != message.KindLeave {
		return 0
	}
	w.scratch, _ = wire.Append(w.scratch[:0], m) // a Byzantine replica's message may have no encoding
	return len(w.scratch)
}

// wasteWork has a replica flood another with messages that lead nowhere. It first resigns, because a primary is not paused.
func (g *gen) wasteWork(r int) {
	pursue("compose(resign,"+oneOf(g.src, "waste", "forged-requests", "sessionless", "unproposed")+")")(g, r)
}

// pauseOthers has a replica try to get correct members paused. Its clients give a backup more than a small pool admits.
func (g *gen) pauseOthers(r int) {
	pursue("pause-others")(g, r)
	if g.barred["request-flood"] {
		return
	}
	f := Flood{Kind: FloodOperations, Replica: g.replica(), Keys: 4, Every: clock.Millisecond, From: g.time() / 8}
	f.To = f.From + 200*f.Every
	g.s.Floods = append(g.s.Floods, f)
}
