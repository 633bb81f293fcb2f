package sim

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// This file disperses blocks, and checks what replicas do with the pieces (spec P1 to P4).

// withDispersal turns dispersal on.
func (g *gen) withDispersal() {
	s := &g.s
	s.Dispersal = true
	if s.OpBytes == 0 && chance(g.src, "large", 10) { // so that the core asks for dispersal
		s.OpSize = 4 << 10 << g.draw("size", 3)
	}
}

// disperse sends a proposal's body in pieces, and reports whether it has. The core asks for that only under a load that
// is slow to simulate, so most other bodies are dispersed too. Backups cannot tell the difference.
func (h *host) disperse(o *core.Outgoing) bool {
	body, ok := o.Msg.(*message.Body)
	if !ok || !h.w.sc.Dispersal {
		return false
	}
	var list []dispersal.Send
	if o.Disperse || h.app.Table().Level() >= message.PieceLevel && h.src.Draw("whole", 8) < 7 {
		list = dispersal.Split(h.validator.Members(), body)
	}
	if h.faulty {
		h.w.oracle.recordSent(body)
	}
	h.w.Sometimes(dispersalAsked, o.Disperse)
	h.w.Sometimes(bodyWhole, list == nil)
	h.w.Sometimes(bodyDispersed, list != nil)
	h.sendPieces(list)
	return list != nil
}

// sendPieces stops early if the process crashes, so that only some backups may get their pieces.
func (h *host) sendPieces(list []dispersal.Send) {
	for _, s := range list {
		p := &packet{from: h.id, msg: s.Piece}
		for _, to := range s.To {
			h.transmit(to, p)
		}
		if h.diedAfterEffect() {
			return
		}
	}
}

// workOnPieces ends a turn. Decoding takes time, so the view or the epoch may change meanwhile.
func (h *host) workOnPieces() {
	if h.core == nil || h.pieces.arrived == nil {
		return
	}
	work := h.node.Pieces(h.now())
	m := h.core.Marks()
	if work.Equivocated {
		h.onInvalidPieces(rootsDiffer, m.Epoch, m.View)
	}
	for _, j := range work.Decode {
		took := clock.Duration(h.src.Draw("decode", uint64(h.w.sc.Links.DelayMax))) >> h.src.Draw("quick", 8)
		h.schedule(h.w.now.Add(took), func() { h.decode(j) })
	}
	if !h.faulty {
		h.checkForwarded(work.Forward)
		h.checkPieceBytes()
	}
	h.sendPieces(work.Forward)
}

// decode runs a job. Its body arrives like one that the primary has sent whole.
func (h *host) decode(j *dispersal.Job) {
	p := &packet{from: j.Primary}
	_, err := j.Run(func(_ message.ReplicaID, frame []byte) (message.Verified, error) {
		if p.msg, p.err = wire.Decode(frame); p.err == nil {
			p = h.verify(p)
		}
		return p.v, p.err
	})
	if errors.Is(err, dispersal.ErrInvalid) {
		h.node.InvalidPieces(h.now(), j)
		h.onInvalidPieces(piecesInvalid, j.Epoch, j.View)
	}
	if err != nil {
		return
	}
	w, e := h.w, h.w.oracle.epochs[j.Epoch]
	if w.hosts[j.Primary].liar != nil { // it may have made the body up, and sent it only in pieces
		w.oracle.recordSent(p.msg)
	}
	w.Sometimes(bodyDecoded, true)
	w.Sometimes(decodedInLaterView, j.View > 0)
	w.Sometimes(decodedInLaterEpoch, j.Epoch > 0)
	w.Sometimes(decodedAfterRestart, h.crashes > 0)
	w.Sometimes(decodedByObserver, !e.votes(h.id))
	w.Sometimes(decodedWithPowers, e.total()%len(e.Voters) > 0)
	h.arrive(p)
}

// pieceChecks is the state of the checks since the replica last started. Its maps are nil until a piece arrives.
type pieceChecks struct {
	arrived   map[message.Seq][]int // by sender, the length of the longest piece
	forwarded map[message.Rank]bool
	blamed    map[message.Rank]bool // the views with invalid pieces; the seq is 0
}

// notePiece records a message for the node if it is a piece.
func (h *host) notePiece(v message.Verified) {
	p, ok := v.Message().(*message.Piece)
	if !ok {
		return
	}
	c := &h.pieces
	if c.arrived == nil {
		*c = pieceChecks{map[message.Seq][]int{}, map[message.Rank]bool{}, map[message.Rank]bool{}}
	}
	if c.arrived[p.Seq] == nil {
		c.arrived[p.Seq] = make([]int, h.w.sc.Replicas)
	}
	c.arrived[p.Seq][v.From()] = max(c.arrived[p.Seq][v.From()], len(p.Data))
}

// onInvalidPieces checks that the primary which a replica blames is faulty (P3), and lets the SUSPECT leave.
func (h *host) onInvalidPieces(why string, e message.Epoch, v message.View) {
	w := h.w
	if primary := w.oracle.epochs[e].primary(v); !h.faulty && !w.hosts[primary].faulty && !w.sc.Beyond {
		w.fail("P3", fmt.Sprintf("replica %d blames correct replica %d, the primary of view %d in epoch %d: %s", h.at, primary, v, e, why))
	}
	w.Sometimes(why, true)
	h.pieces.blamed[message.Rank{Epoch: e, View: v}] = true
	h.wake(0)
}

// checkBlame checks that the core of a replica that leaves a view has suspected no other primary for its pieces (P3).
func (h *host) checkBlame() {
	for _, l := range h.core.Left() {
		if l.Cause == core.CausePieces && !h.pieces.blamed[message.Rank{Epoch: h.core.Members().Epoch(), View: l.View}] {
			h.w.fail("P3", fmt.Sprintf("replica %d suspects the primary of view %d for invalid pieces, although it has seen none", h.at, l.View))
		}
	}
}

// checkForwarded checks that only voters forward pieces, and one for each block (P3).
func (h *host) checkForwarded(list []dispersal.Send) {
	for _, s := range list {
		r := message.Rank{Epoch: s.Piece.Epoch, View: s.Piece.View, Seq: s.Piece.Seq}
		if h.pieces.forwarded[r] || !h.w.oracle.epochs[r.Epoch].votes(h.id) {
			h.w.fail("P3", fmt.Sprintf("replica %d forwards a second piece of a block, or is an observer: %s", h.at, Describe(s.Piece)))
		}
		h.pieces.forwarded[r] = true
		h.w.Sometimes(pieceForwarded, len(s.To) > 0)
	}
}

// checkPieceBytes checks that a replica keeps at most one piece for each sender and block that it may still need, and
// no more than each sender's limit (P4).
func (h *host) checkPieceBytes() {
	kept := h.node.PieceBytes()
	if kept == 0 {
		return
	}
	const padding = 64
	m, cfg, most := h.core.Marks(), h.config(), 0
	for from := range h.w.sc.Replicas {
		sent, limit := 0, cfg.WindowBytes+cfg.BlockBytes // a piece is at most half of its body
		for s := min(m.Held, m.Decided) + 1; s <= m.Low+3*cfg.Interval; s++ {
			if by := h.pieces.arrived[s]; by != nil {
				sent, limit = sent+by[from], limit+padding
			}
		}
		most += min(sent, limit)
	}
	if kept > most {
		h.w.fail("P4", fmt.Sprintf("replica %d keeps %d bytes of pieces, but its window and its peers' limits allow only %d", h.at, kept, most))
	}
}
