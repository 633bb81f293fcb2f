package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/internal/protocol/watch"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has a simulated replica answer reads. As in a real replica, package reads decides when (spec Q1, Q2).

// A query is a bit mask, and its answer is those bits of the state digest, so it works with any application. The answer
// to a wide mask identifies the state. The answer to a narrow one often returns to an earlier value, so that replicas
// in different states agree on it.
var queries = [...][]byte{wideMask, wideMask, wideMask, wideMask, {1}, {1}, {3}, {0, 1}}

var wideMask = slices.Repeat([]byte{0xff}, 8)

// answerFrom returns the encoded answer to a query in a state.
func (w *World) answerFrom(state message.Digest, query []byte) []byte {
	return reads.Encode(w.answerData(state, query), nil)
}

func masked(state message.Digest, query []byte) []byte {
	bits := state[:min(len(query), len(state))]
	for i := range bits {
		bits[i] &= query[i]
	}
	return bits
}

func (x *executor) query(_ message.PublicKey, query []byte) ([]byte, error) {
	return x.host.w.answerData(x.stateDigest(), query), nil
}

// startReads gives a starting process an empty queue of reads.
func (h *host) startReads() {
	h.reads, h.owed = reads.Queue{}, owedReads{watches: map[*simClient]*message.Watch{}}
	if !h.w.sc.Reads {
		return
	}
	h.startBarrier()
	h.startViewer()
	h.setReadPoint()
	h.reads.Executed(h.app.seq)
	if h.app.seq == 0 && !h.faulty {
		h.w.oracle.emptyState = h.app.digest()
	}
	h.w.provokeReads()
}

// publishReadPoint applies the core's read point before any message of an output is sent. It also has clients read at
// the moments at which the read point matters most. That ends with the writes, because ordered queries may cause view
// changes, and the run would then never end.
func (h *host) publishReadPoint(o *core.Output) {
	if p := h.core.ReadPoint(); !p.Abstains && !h.faulty && len(h.w.sc.Changes) > 0 {
		h.w.oracle.checkMayAnswer(h, p.Epoch)
	}
	if !h.w.sc.Reads {
		return
	}
	h.setReadPoint()
	h.serveReads()
	if slices.ContainsFunc(o.Persist, func(r core.Record) bool {
		m, signed := r.Message.(*message.Checkpoint)
		return r.Kind == core.RecordChange || r.Kind == core.RecordNewView || r.Kind == core.RecordEpochs || signed && m.Seq == h.core.End()
	}) && slices.ContainsFunc(h.w.clients, func(c *simClient) bool { return len(c.open) > 0 || c.needsMore() }) {
		h.w.provokeReads()
	}
}

func (h *host) setReadPoint() {
	h.owed.point = h.core.ReadPoint()
	h.reads.SetPoint(reads.Point(h.owed.point))
	if h.viewer != nil {
		h.viewer.SetPoint(reads.Point(h.owed.point))
	}
}

// servesReader reports whether the replica takes a READ or WATCH. It tells the client
// of a later epoch.
func (h *host) servesReader(c *simClient, m message.Message, epoch message.Epoch) bool {
	if _, err := h.validator.VerifyClient(c.key, m); err != nil {
		h.w.fail("wire", "a client sends an invalid "+m.Kind().String()+": "+err.Error())
	}
	if !h.passesLiar(h.w.idOf(c.linkEnd), m) {
		return false
	}
	if epoch < h.shown.Epoch() {
		h.tellClient(c, h.shown.Announce())
	}
	return true
}

// onRead handles a client's READ.
func (h *host) onRead(c *simClient, m *message.Read) {
	if !h.servesReader(c, m, m.Epoch) {
		return
	}
	withdraws := reads.IsWithdrawal(m)
	if withdraws {
		h.w.Sometimes(readWithdrawn, h.owed.withdraw(c, m.ID))
	}
	if !h.takeRead(c.key, m) {
		h.w.Sometimes(readAbstained, !withdraws)
		h.sendAnswers(c, &message.Answers{ID: m.ID, Ordered: h.app.bound.OrdersQueries(h.app.Table().Level())})
		return
	}
	// A copy of a READ that runs on a view is ignored, even if the replica would abstain by now (spec Q8).
	ignored := h.viewer != nil && slices.ContainsFunc(h.owed.list, func(x owedRead) bool { return x.client == c && x.ID == m.ID })
	if !ignored && !m.Stale && !h.faulty && len(h.w.sc.Changes) > 0 {
		h.w.oracle.checkMayAnswer(h, m.Epoch)
	}
	h.owed.add(c, m)
	h.w.Sometimes(readWaited, h.viewer == nil && h.reads.Ready() == 0)
	h.serveReads()
}

// serveReads answers the reads that are ready. Now and then it leaves some queries unanswered, as if its time were used
// up (spec Q4).
func (h *host) serveReads() {
	for p := h.reads.Next(); p != nil; p = h.reads.Next() {
		i := slices.IndexFunc(h.w.clients, func(c *simClient) bool { return c.key == p.Client })
		if i < 0 { // a flood's, or the faulty client's
			h.answerRead(p.Client, p.Read, func() bool { return true })
			continue
		}
		c := h.w.clients[i]
		more := func() bool { return !chance(h.src, "cut", 10) }
		if p.Watch != nil {
			h.serveWatch(c, p, more)
			continue
		}
		h.sendAnswers(c, h.answerRead(p.Client, p.Read, more))
		h.owed.list = slices.DeleteFunc(h.owed.list, func(x owedRead) bool { return x.Read == p.Read })
	}
	if h.viewer != nil {
		h.viewer.serve()
	}
	if h.viewer == nil || !h.viewer.busy() {
		h.checkOwed()
	}
	h.checkWatches()
}

func (h *host) sendAnswers(c *simClient, m message.Message) {
	if h.liar != nil {
		h.liar.lie(h.w.idOf(c.linkEnd), m)
	} else {
		h.forgeAnswers(c, m)
	}
}

func (h *host) forgeAnswers(c *simClient, m message.Message) {
	h.w.links.send(h.at, c.linkEnd, m, action{run: func() {
		switch m := m.(type) {
		case *message.Answers:
			c.onAnswers(h.id, m)
		case *message.Events:
			c.watchTurn(func(x *watch.Watcher) { x.Hear(c.index(h.id), m) })
		}
	}})
}
