package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/verify"
)

// filter drops messages that were obsolete when the core last published its marks. It runs the production filter before
// any signature is checked (spec N8). A stale filter may cost extra work but must have no other effect, so some
// replicas publish theirs late.
type filter struct {
	marks core.Marks // the marks that were last published
	src   Source
	lag   uint64 // 1 less than the average number of turns between two publications
}

// lagNever is the lag of a filter that is never published, so that it passes everything.
const lagNever = 3

func newFilter(src Source) filter { return filter{src: src, lag: src.Draw("filter", lagNever+1)} }

// publish updates the filter after a turn, or randomly leaves it stale.
func (f *filter) publish(m core.Marks) {
	if f.lag < lagNever && f.src.Draw("publish", f.lag+1) == 0 {
		f.marks = m
	}
}

func (f *filter) passes(m message.Message, members *message.Members) bool {
	return (*verify.Filter)(&f.marks).Passes(m, members)
}

// countingVerifier counts the signatures that a Verifier checks.
type countingVerifier struct {
	crypto.Verifier
	checks int
}

// Verify implements crypto.Verifier.
func (m *countingVerifier) Verify(key crypto.PublicKey, msg, sig []byte) bool {
	m.checks++
	return m.Verifier.Verify(key, msg, sig)
}

// VerifyAll implements crypto.Verifier.
func (m *countingVerifier) VerifyAll(keys []crypto.PublicKey, msgs, sigs [][]byte) bool {
	m.checks += len(keys)
	return m.Verifier.VerifyAll(keys, msgs, sigs)
}

// verify verifies a packet once for all its receivers in one epoch, and records how many signatures that checked. A
// receiver in another epoch gets a copy.
func (h *host) verify(p *packet) *packet {
	if p.done && p.epoch == h.epoch() {
		return p
	}
	if p.done {
		p = &packet{from: p.from, msg: p.msg}
	}
	w := h.w
	before := w.verifier.checks
	p.v, p.err = h.validator.Verify(p.from, p.msg)
	p.done, p.epoch, p.checks = true, h.epoch(), w.verifier.checks-before
	return p
}

// onVerified bounds the work that a message causes at a correct replica (I12, spec D1, D2). The replica may check only
// as many signatures as fit in the message, so b bytes cost at most b/64 checks. It may check none if the message was
// obsolete when the filter was last published (spec N8), so replayed messages cost nothing.
func (o *oracle) onVerified(h *host, p *packet) {
	o.checkForms(h, p)
	if most := signatures(p.msg); p.checks > most {
		o.w.fail("I12", fmt.Sprintf("replica %d checks %d signatures for a message that has only %d: %s", h.at, p.checks, most, Describe(p.msg)))
	}
	if p.checks > 0 && h.obsolete(p.msg) {
		o.w.fail("I12", fmt.Sprintf("replica %d checks %d signatures of a message that is obsolete as of %+v: %s", h.at, p.checks, h.filter.marks, Describe(p.msg)))
	}
}

// onFiltered checks that a vote for a view or a block is dropped unverified only if it is obsolete (I20, spec N8, G8).
func (o *oracle) onFiltered(h *host, m message.Message) {
	switch m.(type) {
	case *message.Prepare, *message.Suspect, *message.ViewChange:
		if !h.faulty && !h.obsolete(m) {
			o.w.fail("I20", fmt.Sprintf("replica %d drops a message that is not obsolete as of %+v: %s", h.at, h.filter.marks, Describe(m)))
		}
	}
}

// signatures returns the number of signatures in a message. For an undecoded payload it returns the number that would
// fit.
func signatures(m message.Message) (n int) {
	switch m := m.(type) {
	case *message.NewView:
		n = 1 + len(m.Changes)
		if m.Cert != nil {
			n += len(m.Cert.Votes)
		}
	case message.Signed:
		n = 1
	case *message.PrepareCert:
		n = len(m.Votes)
	case *message.CommitCert:
		n = len(m.Votes)
	case *message.CheckpointCert:
		n = len(m.Votes)
	case *message.Leave:
		n = len(m.Suspects) + len(m.Changes)
		if m.Proof != nil {
			n += 2 + len(m.Proof.Raw)/message.SignatureSize
		}
	case *message.Requests:
		for i := range m.List {
			n++
			if m.List[i].EpochBound() {
				n += len(m.List[i].Op) / message.SignatureSize
			}
		}
	case *message.Body:
		n = len(m.Raw) / message.SignatureSize
	case *message.Blocks:
		n = signaturesOfBlocks(m)
	case *message.EpochStatus:
		if m.Cert != nil {
			n = len(m.Cert.Stable.Votes)
		}
	case *message.Holds:
		for i := range m.Snapshots {
			n += len(m.Snapshots[i].Votes)
		}
	}
	return n
}

func signaturesOfBlocks(m *message.Blocks) (n int) {
	for i := range m.Blocks {
		n += len(m.Blocks[i].Raw) / message.SignatureSize
	}
	if m.Prepare != nil {
		n++
	}
	if m.Commit != nil {
		n += len(m.Commit.Votes)
	}
	if m.Stable != nil {
		n += len(m.Stable.Votes)
	}
	return n
}

// obsolete reports whether a message was already obsolete when the filter was last published. It implements the rules
// independently of the filter's code: a vote matters if it can raise the certified or decided point of the current view
// or, for a COMMIT, of the previous view (spec N8, V1).
func (h *host) obsolete(m message.Message) bool {
	at, leads := h.filter.marks, func(v message.View, id message.ReplicaID) bool { return h.validator.Members().Primary(v) == id }
	if at.Epoch != h.epoch() {
		return false
	}
	switch m := m.(type) {
	case *message.Prepare:
		left := m.View < at.View
		raises := m.Seq > at.Certified || leads(m.View, m.Signer) // two PREPAREs of a primary may be evidence
		return left || m.View == at.View && !raises
	case *message.Commit:
		left := m.View+1 < at.View
		releases := m.View == at.View && !at.Settled // it may let this replica vote (V5)
		return left || m.View <= at.View && m.Seq <= at.Decided && !releases
	case *message.CommitCert:
		return m.Seq <= at.Decided
	case *message.Checkpoint:
		return m.Seq <= at.Low
	case *message.CheckpointCert:
		return m.Seq <= at.Low
	case *message.Suspect:
		return m.View < at.View
	case *message.ViewChange:
		return m.View <= at.View
	}
	return false
}
