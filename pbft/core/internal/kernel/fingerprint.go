package kernel

import (
	"bytes"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/fingerprint"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// encoder adds the kernel's types to an Encoder.
type encoder struct{ *fingerprint.Encoder }

// Encode appends the kernel's state, for model checkers.
func (c *Kernel) Encode(to *fingerprint.Encoder) {
	e := encoder{to}
	if e.Chain {
		c.appendChain(e)
	}
	if e.Heard {
		c.appendHeard(e)
	}
	if e.Pool {
		e.Bytes = c.sessions.AppendSnapshot(e.Bytes)
	}
	if e.Time {
		for _, r := range c.reports {
			e.Num(uint64(r.entered), uint64(r.decided))
		}
	}
	if e.Said {
		c.appendSaid(e)
	}
}

func (c *Kernel) appendChain(e encoder) {
	e.Num(uint64(c.view), uint64(c.target), uint64(c.branchBytes), uint64(c.branchesDropped), uint64(c.mode.closedThrough), uint64(c.loose), uint64(c.looseBytes))
	e.Point(c.base, c.tip, c.prepared, c.commit, c.decided, c.low)
	e.Flag(c.mode.preparesClosed, c.mode.gap, c.halted(), c.newcomer(), c.mode.lostBlocks)
	e.Num(uint64(c.top), uint64(c.held), uint64(c.dispatched), uint64(c.applied), uint64(c.proofs.commit), uint64(c.proofs.stable))
	e.prepareCert(c.pc)
	e.commitCert(c.cc)
	e.commitCert(c.wantCC)
	e.newView(c.newView)
	e.Num(uint64(len(c.own)))
	for _, s := range slices.Sorted(maps.Keys(c.own)) {
		e.Point(c.ownPoint(s))
	}
	e.Num(uint64(len(c.nodes)))
	for _, d := range slices.SortedFunc(maps.Keys(c.nodes), compareDigests) {
		c.appendNode(e, c.nodes[d])
	}
	e.Num(c.checkpoints.generation, uint64(c.end))
	e.Flag(c.next != nil)
	if c.next != nil {
		e.Raw(c.next.AppendFlat(nil))
	}
	e.checkpointCert(c.checkpoints.stable)
	e.Num(uint64(len(c.checkpoints.unexecuted)))
	for _, s := range slices.Sorted(maps.Keys(c.checkpoints.unexecuted)) {
		e.checkpointCert(c.checkpoints.unexecuted[s])
	}
}

// appendNode omits the parent, link and header, because the chain digest determines them.
func (c *Kernel) appendNode(e encoder, n *Block) {
	e.Point(n.point)
	e.Num(uint64(n.bytes), uint64(n.votedIn))
	e.Flag(n.payload != nil, n.invalid != nil, n.logged, n.covered, n.Notes.Whole)
	e.Instant(n.Notes.Accepted, n.Notes.Dispatched)
}

func (c *Kernel) appendHeard(e encoder) {
	for _, i := range e.Order {
		if i != c.self {
			c.appendMember(e, i)
		}
	}
	e.Num(uint64(len(c.checkpoints.votes)))
	for _, s := range slices.Sorted(maps.Keys(c.checkpoints.votes)) {
		e.Num(uint64(s))
		for _, i := range e.Order {
			m := c.checkpoints.votes[s][i]
			e.Signed(m != nil, m)
		}
	}
	e.Num(uint64(len(c.evidence)))
	for _, i := range e.Order {
		for k := message.EvidencePrepareFork; k <= message.EvidencePayload; k++ {
			e.Flag(c.evidence[evidenceKey{c.members.At(i).ID, k}] != nil)
		}
	}
}

// appendMember encodes the stored messages of member i.
func (c *Kernel) appendMember(e encoder, i int) {
	for _, t := range []*tally{&c.prepares, &c.commits} {
		b := &t.ballots[i]
		e.vote(&b.on, &b.off, &b.past, &b.later)
		e.Num(t.points.Value(i))
	}
	e.Signed(c.changes.newest[i] != nil, c.changes.newest[i])
	e.prepareCert(c.changes.certs[i])
}

func (c *Kernel) appendSaid(e encoder) {
	o := &c.outbox
	c.appendMember(e, c.self)
	e.Signed(o.prepare != nil, o.prepare)
	e.Signed(o.commit != nil, o.commit)
	e.Signed(o.change != nil, o.change)
	e.Num(uint64(len(o.leaves)), uint64(len(o.checkpoints)), uint64(len(o.computed)))
	for i := range o.computed {
		e.checkpointBody(&o.computed[i])
	}
	for _, l := range o.leaves {
		e.leave(l)
	}
	for _, m := range o.checkpoints {
		e.Signed(m != nil, m)
	}
	s := &c.saved
	e.Num(uint64(s.Epoch), uint64(s.View), uint64(s.Mute))
	e.Point(s.Base, s.Tip, s.Commit, s.Low)
	e.Flag(s.Over, s.Stopped)
}

// vote omits the signature, which follows from the signer and the content.
func (e encoder) vote(vs ...*vote) {
	for _, v := range vs {
		e.Flag(!v.none())
		if !v.none() {
			e.Num(uint64(v.view), uint64(v.base))
			e.Point(v.at)
		}
	}
}

func (e encoder) certVotes(links []message.Digest, votes []message.CertVote) {
	if !e.Signers {
		return
	}
	e.Num(uint64(len(links)), uint64(len(votes)))
	for i := range links {
		e.Bytes = append(e.Bytes, links[i][:]...)
	}
	for i := range votes {
		e.Num(uint64(votes[i].Signer), uint64(votes[i].Seq))
	}
}

func (e encoder) prepareCert(m *message.PrepareCert) {
	e.Flag(m != nil)
	if m != nil {
		e.Num(uint64(m.Epoch), uint64(m.View), uint64(m.Base))
		e.Point(m.Point())
		e.certVotes(m.Links, m.Votes)
	}
}

func (e encoder) commitCert(m *message.CommitCert) {
	e.Flag(m != nil)
	if m != nil {
		e.Num(uint64(m.Epoch), uint64(m.View))
		e.Point(m.Point())
		e.certVotes(m.Links, m.Votes)
	}
}

func (e encoder) checkpointCert(m *message.CheckpointCert) {
	e.Flag(m != nil)
	if m != nil {
		e.checkpointBody(&m.CheckpointBody)
		e.certVotes(nil, m.Votes)
	}
}

func (e encoder) checkpointBody(b *message.CheckpointBody) {
	e.Raw((&message.Checkpoint{CheckpointBody: *b}).AppendSigned(nil, message.Digest{}))
}

func (e encoder) newView(m *message.NewView) {
	e.Flag(m != nil)
	if m == nil {
		return
	}
	e.Num(uint64(m.Epoch), uint64(m.View))
	e.prepareCert(m.Cert)
	if e.Signers {
		e.Signed(true, m)
	}
}

func (e encoder) leave(m *message.Leave) {
	e.Num(uint64(m.Epoch), uint64(m.View), uint64(len(m.Suspects)), uint64(len(m.Changes)))
	for i := range m.Suspects {
		e.Num(uint64(m.Suspects[i].Signer))
		e.Signed(true, &m.Suspects[i])
	}
	for i := range m.Changes {
		e.Num(uint64(m.Changes[i].Signer))
		e.Signed(true, &m.Changes[i])
	}
	e.Flag(m.Proof != nil)
	if m.Proof != nil {
		e.Num(uint64(m.Proof.Culprit), uint64(m.Proof.Kind))
	}
}

func compareDigests(a, b message.Digest) int { return bytes.Compare(a[:], b[:]) }
