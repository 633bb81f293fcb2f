package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks the history of reads against the states that correct replicas have computed. It uses neither the
// read point nor the seqs that answers claim.
//
// The log fixes the order of the writes, so no search is needed. Each read is placed at the first state that has its
// answer and is not before anything that had completed when the read began. No other place would leave later reads more
// choice, so the history is linearizable if and only if each read finds one among the decided blocks.

// readBounds says which states a read must not go back behind. They are fixed when it begins.
type readBounds struct {
	completed message.Seq // the place of all writes and linearizable reads that had completed
	known     message.Seq // the place of all that its client had seen
}

// completed returns the highest place of a completed operation or linearizable read.
func (o *oracle) completed() message.Seq { return max(o.ackedTop, o.readTop) }

// checkRead checks the answer that a client has just accepted (spec Q1, Q3, Q5).
func (o *oracle) checkRead(c *simClient, x *read, answer []byte, orderedAt message.Seq) {
	if isHash(answer) {
		o.w.fail("Q6", fmt.Sprintf("client %d returns a hash in place of an answer", c.id))
	}
	last := o.released
	if x.op != nil {
		last = orderedAt
	}
	place := func(oracle string, first message.Seq, since string) message.Seq {
		for s := max(first, orderedAt); s <= last; s++ {
			if o.gives(s, x.topic(), x.how.Query, answer) {
				return s
			}
		}
		o.w.fail(oracle, fmt.Sprintf("client %d ends a %s, which no state has from block %d, %s, to block %d",
			c.id, x.describe(answer), max(first, orderedAt), since, last))
		return 0
	}
	if x.how.Stale {
		place("Q5", x.how.AtLeast, "which the read names")
	} else {
		o.readTop = max(o.readTop, place("Q1", x.completed, "which a completed write or read had reached before the read began"))
	}
	o.onSeen(c, place("Q5", x.known, "which the client had seen before the read began"))
}

// gives reports whether a correct replica has this answer after a block. There is only one such answer, unless the
// scenario has Mistakes.
func (o *oracle) gives(s message.Seq, topic message.Topic, query, answer []byte) bool {
	if topic != message.TopicQuery {
		return o.givesEvents(s, 0, topic, query, answer) || o.givesEvents(s, o.w.fixedAgain, topic, query, answer)
	}
	if s == 0 {
		return standsFor(answer, o.w.answerFrom(o.emptyState, query))
	}
	for mistake := range len(o.w.sc.Mistakes) + 1 {
		if e := o.first[execution{s, mistake}]; e != nil && standsFor(answer, o.w.answerFrom(e.state, query)) {
			return true
		}
	}
	return false
}

// onSeen records the place of a result or an answer that a client has accepted. The block that the client reports as
// seen must include it, and must be decided (spec Q5).
func (o *oracle) onSeen(c *simClient, place message.Seq) {
	r := &c.reading
	if r.reader == nil {
		return
	}
	if r.known = max(r.known, place); c.seen() < r.known || c.seen() > o.released {
		o.w.fail("Q5", fmt.Sprintf("client %d claims to have seen block %d, but its results and answers reach block %d, and block %d is the last decided one",
			c.id, c.seen(), r.known, o.released))
	}
}

// owedReads are the reads that a process has taken and not answered yet.
type owedReads struct {
	point   core.ReadPoint // the last one that the core has published
	list    []owedRead
	watches map[*simClient]*message.Watch
}

type owedRead struct {
	*message.Read
	client *simClient
	kept   bool // its client had no other read waiting, so no limit has dropped it (spec D1)
}

func (r *owedReads) add(c *simClient, m *message.Read) {
	r.list = append(r.list, owedRead{m, c, !slices.ContainsFunc(r.list, func(x owedRead) bool { return x.client == c })})
}

// withdraw reports whether a withdrawal concerns a read that waits. That read is no longer owed, but stays in the list, because
// it counts against its client's limit until its block is executed (spec Q8).
func (r *owedReads) withdraw(c *simClient, id uint64) (found bool) {
	for i, x := range r.list {
		if x.client == c && x.ID == id {
			r.list[i].kept = false
			found = true
		}
	}
	return found
}

// settle removes all copies of a read that has run on a view.
func (r *owedReads) settle(client message.PublicKey, id uint64) {
	r.list = slices.DeleteFunc(r.list, func(x owedRead) bool { return x.client.key == client && x.ID == id })
}

// checkOwed checks that no read still waits once the replica has executed up to its present read point, which a view
// change may have lowered (spec Q1).
func (h *host) checkOwed() {
	p := h.owed.point
	h.owed.list = slices.DeleteFunc(h.owed.list, func(x owedRead) bool {
		due := h.app.seq >= min(x.AtLeast, p.Tip) && (x.Stale || x.Epoch == p.Epoch && !p.Abstains && h.app.seq >= p.Seq)
		if due && x.kept && !h.faulty {
			h.w.fail("Q1", fmt.Sprintf("replica %d does not answer a read of client %d, although it has executed block %d and its read point is block %d", h.at, x.client.id, h.app.seq, p.Seq))
		}
		return due
	})
}

// checkMayAnswer checks a correct replica that would take a linearizable read instead of abstaining (spec Q2). The
// history alone would show a violation only if a whole quorum missed the next epoch.
func (o *oracle) checkMayAnswer(h *host, epoch message.Epoch) {
	e := o.epochs[epoch]
	for again := range o.w.fixedAgain + 1 {
		if _, ended := e.ledgers[h.at].checkpoints[[2]uint64{uint64(e.end), again}]; ended || !e.votes(h.id) {
			o.w.fail("Q2", fmt.Sprintf("replica %d (incarnation %d) takes reads of epoch %d, but has signed its end or has no vote in it", h.at, h.starts, epoch))
		}
	}
}
