package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has clients make certified reads, and replicas sign their answers (spec Q7, W9).

// Rare states of runs with Scenario.CertifiedReads.
const (
	answerProven     = "answer certified"
	positionProven   = "position of the events certified"
	rangeProven      = "range of events certified"
	provenLater      = "read certified in a later epoch"
	certifiedOrdered = "ordered certified read answered"
	cheaterProven    = "answer certified for a faulty client"
)

// cheaterKey is the key of the faulty client.
var cheaterKey = message.PublicKey([]byte("a faulty client of proved reads."))

// queryBytes is the limit for the queries of a READ.
func (w *World) queryBytes() int { return w.validator.Limits().OpBytes - message.BundleSize(nil) }

// certifies reports whether the run has certified reads, which do not fit into the smallest requests.
func (w *World) certifies() bool {
	return w.sc.CertifiedReads && w.queryBytes() >= reads.CertifiedOverhead+4+len(reads.Range{}.Encode())
}

// drawCertification turns a read into a certified one of any topic.
func (c *simClient) drawCertification(x *read) {
	src := c.reading.src
	topic := oneOf(src, "topic", message.TopicQuery, message.TopicQuery, message.TopicQuery, message.TopicPosition, message.TopicEvents)
	x.how.Stale, x.how.From = topic == message.TopicEvents, nil
	switch topic {
	case message.TopicPosition:
		x.how.Query = nil
	case message.TopicEvents:
		x.how.Query = c.drawRange().Encode()
	}
	x.how.Certification = &reads.Certification{Topic: topic, Challenge: c.w.oracle.newChallenge()}
	if chance(src, "cheat", 30) {
		c.cheat(x)
	}
}

// drawRange draws a few events around the last one that the client has seen, sometimes of a wrong generation.
func (c *simClient) drawRange() (r reads.Range) {
	src := c.reading.src
	last := emittedBy(c.seen())
	r.Generation = oneOf(src, "generation", c.w.hosts...).fix.again + src.Draw("later", 8)/7
	r.After = last - min(last, src.Draw("back", 8))
	r.Last = r.After + 1 + src.Draw("events", 3)
	return r
}

// cheat has a faulty client collect signatures for the challenge of a read. It reaches every replica at once, even a removed
// one, and again later. It names no block and any epoch, and tries to read stale. The invariants see what is signed.
func (c *simClient) cheat(x *read) {
	w, src := c.w, c.reading.src
	m := &message.Read{
		Cluster: w.validator.Cluster(), Epoch: oneOf(src, "epoch", w.oracle.epochs...).number, ID: uint64(len(w.oracle.challenges)),
		Stale: true, Queries: [][]byte{x.how.Query}, Topic: x.topic(), Challenges: [][32]byte{x.how.Certification.Challenge},
	}
	if _, err := w.validator.VerifyClient(cheaterKey, m); err != nil {
		m.Stale = false
	}
	ask := func() {
		for _, h := range w.hosts {
			if !h.faulty {
				h.takeFromCheater(m)
			}
		}
	}
	w.after(0, ask)
	w.after(clock.Duration(src.Draw("again", uint64(10*w.sc.Links.DelayMax))), ask)
}

// takeFromCheater gives a replica a READ of the faulty client.
func (h *host) takeFromCheater(m *message.Read) {
	if h.core == nil {
		return
	}
	h.whenRunning(func() {
		h.takeRead(cheaterKey, m)
		h.serveReads()
	})
}

func (x *read) topic() message.Topic {
	if x.how.Certification == nil {
		return message.TopicQuery
	}
	return x.how.Certification.Topic
}

// orderRead orders a certified READ.
func (c *simClient) orderRead(o reads.Ordering) {
	op := &caller.Op{Data: o.Query, Query: true, Alone: true}
	c.reading.orderings[op] = o.ID
	c.orderQuery(op, false)
}

// endOrdering reports whether an operation that has ended held a certified READ, and then tells the reader.
func (c *simClient) endOrdering(op *caller.Op) bool {
	r := &c.reading
	id, ok := r.orderings[op]
	if ok {
		delete(r.orderings, op)
		r.reader.Ordered(id, c.w.now)
		c.w.after(0, c.readTurn)
	}
	return ok
}

// verified returns a member's answers without those that it has not validly signed, or nil if no read waits for them.
func (c *simClient) verified(member int, m *message.Answers) *message.Answers {
	if len(m.Sigs) == 0 {
		return m
	}
	expected := c.reading.reader.Expect(member, m)
	if expected == nil {
		return nil
	}
	own := *m // a link may deliver the message again
	own.List = slices.Clone(m.List)
	expected.DropForged(&own, c.w.verifier.Verifier, c.epochs.Members().At(member).Key)
	return &own
}

// answerRead answers a READ, with signatures if it is certified.
func (h *host) answerRead(client message.PublicKey, m *message.Read, more func() bool) *message.Answers {
	answers, toSign := h.app.AnswerRead(client, m, more)
	return h.attest(client, m, answers, toSign)
}

// attest adds the signatures to the answers to a READ.
func (h *host) attest(client message.PublicKey, m *message.Read, answers *message.Answers, toSign [][]byte) *message.Answers {
	for i, text := range toSign {
		sig, err := h.signer.Sign(text)
		if err != nil {
			panic(err) // simulated signers do not fail
		}
		answers.Sigs = append(answers.Sigs, [message.SignatureSize]byte(sig))
		h.w.oracle.onAttested(h, text, &claim{m.Epoch, m.Topic, m.Challenges[i], client, m.Queries[i], answers.List[i]})
	}
	return answers
}

// serveOrdered implements exec.Config.ServeOrdered. A Byzantine behaviour sees the READ as if the client had sent it.
func (x *executor) serveOrdered(client message.PublicKey, m *message.Read, block message.Seq, more func() bool) {
	h := x.host
	i := slices.IndexFunc(h.w.clients, func(c *simClient) bool { return c.key == client })
	if i < 0 || !more() {
		return
	}
	c := h.w.clients[i]
	if !h.passesLiar(h.w.idOf(c.linkEnd), m) {
		return
	}
	x.seq = block // the application has executed it, and so has its events
	answers := h.answerRead(client, m, more)
	answers.Seq = block
	h.w.Sometimes(certifiedOrdered, true)
	h.sendAnswers(c, answers)
}
