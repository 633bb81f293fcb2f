package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// votesByView holds the votes of one type, by view: those that correct replicas signed, and those of faulty replicas
// that reached a correct one. Votes cannot be forged, so every decision can be checked against them.
type votesByView map[message.View][]signedVote

// signedVote is one vote: its signer voted for all blocks up to a point.
type signedVote struct {
	signer message.ReplicaID
	point  message.Point
}

// add records a vote. A vote that extends its signer's last vote replaces it.
func (v votesByView) add(o *oracle, view message.View, id message.ReplicaID, at message.Point) {
	list := v[view]
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].signer == id {
			if list[i].point == at {
				return
			}
			if o.onChain(at, list[i].point) {
				list[i].point = at
				return
			}
			break
		}
	}
	v[view] = append(list, signedVote{id, at})
}

// count returns the power of the replicas that have voted in a view for p or for a block above it on its chain.
func (v votesByView) count(o *oracle, view message.View, p message.Point) (n int) {
	var seen [2]uint64 // bit set of replicas; there are at most 100
	for _, x := range v[view] {
		word, bit := x.signer/64, uint64(1)<<(x.signer%64)
		if seen[word]&bit == 0 && o.onChain(x.point, p) {
			seen[word] |= bit
			n += o.epochAt(p.Seq).powers[x.signer]
		}
	}
	return n
}

// recordVotes records the votes in a message that a correct replica has verified or signed. Votes that correct replicas
// forward are already recorded (spec N9).
func (o *oracle) recordVotes(m message.Message) {
	e := o.epochs[epochOf(m)]
	switch m := m.(type) {
	case *message.Prepare:
		if e.primary(m.View) == m.Signer {
			e.prepares.add(o, m.View, m.Signer, m.Point())
		}
	case *message.Commit:
		e.commits.add(o, m.View, m.Signer, m.Point())
	case *message.CommitCert:
		for i := range m.Votes {
			e.commits.add(o, m.View, m.Votes[i].Signer, m.Point()) // the vote may be for a later block on the same chain
		}
	case *message.Blocks:
		if m.Prepare != nil {
			o.recordVotes(m.Prepare)
		}
		if m.Commit != nil {
			o.recordVotes(m.Commit)
		}
	}
}

// hasCommitQuorum reports whether a quorum has signed COMMITs in one view for p or for blocks that extend it (spec N5).
// Every decision requires them.
func (o *oracle) hasCommitQuorum(p message.Point) bool {
	e := o.epochAt(p.Seq)
	for v := range e.commits { // order: any view will do
		if e.commits.count(o, v, p) >= e.quorum() {
			return true
		}
	}
	return false
}

// checkDurable checks the disk of a replica that is about to execute blocks up to p. The disk must hold a certificate
// for p, or the replica must have sent a COMMIT that covers p in a view in which a quorum did so (spec N6). An
// application with durable state requires the certificate, unless it defers its writes (spec X7).
func (o *oracle) checkDurable(h *host, p message.Point) {
	if o.references[h.at].provenDecided >= p.Seq || o.w.sc.Beyond {
		return
	}
	e := o.epochAt(p.Seq)
	for v, own := range e.ledgers[h.at].commits { // order: any view will do
		if !h.needsCertificate() && o.onChain(own.Point(), p) && e.commits.count(o, v, p) >= e.quorum() {
			return
		}
	}
	o.w.fail("N6", fmt.Sprintf("replica %d (incarnation %d) executes %v without a durable certificate or a durable COMMIT of its own", h.at, h.starts, p))
}

// checkCommitQuorum checks the highest new decision. It is skipped with more than f faulty replicas, because a
// checkpoint certificate then does not prove a decision.
func (o *oracle) checkCommitQuorum(h *host, p message.Point) {
	if _, old := o.chain[p.Seq]; !old && !o.w.sc.Beyond && !o.hasCommitQuorum(p) {
		o.w.fail("I4", fmt.Sprintf("replica %d decides %v, although no quorum has signed COMMITs for it in one view", h.at, p))
	}
}

// checkProposal returns a violation in a PREPARE above its base, or "". The PREPARE must be for a block of its view, on
// a chain that the view's primary has signed (spec N1). A correct primary signs only one chain.
func (o *oracle) checkProposal(m *message.Prepare) string {
	if m.Seq <= m.Base {
		return ""
	}
	if up := o.parents[m.Chain]; up.view != m.View {
		return fmt.Sprintf("votes for a block that was proposed in view %d, not in the view of the vote (N1)", up.view)
	}
	if o.epochs[m.Epoch].prepares.count(o, m.View, m.Point()) == 0 {
		return "votes for a block that the primary of the view has not signed (N1)"
	}
	return ""
}

// checkCommitSent returns a violation if the replica should have sent a COMMIT, or "". It must send one when it has a
// certificate for accepted blocks of its view that extend its last COMMIT (N4), even after a restart (R2).
func (x *received) checkCommitSent(o *oracle, h *host) string {
	s, m := &x.state, h.core.Marks()
	if !x.epoch.votes(h.id) || m.Certified <= max(m.Decided, s.Commit.Seq) || s.Tip.Seq < m.Certified || s.Base.Seq > m.Decided || x.target(h) != s.View || x.requests.released < m.Decided {
		return ""
	}
	at, n := s.Tip, 0
	for at.Seq > m.Certified {
		at = o.parents[at.Chain].at
	}
	for i := range x.prepares {
		if v := &x.prepares[i]; v.view == s.View && v.at.Seq >= at.Seq && o.onChain(v.at, at) {
			n += x.epoch.powers[i]
		}
	}
	if h.mayLack && !h.holds(at) {
		return "" // R2
	}
	if n < x.epoch.quorum() || s.Commit.Seq > 0 && !o.onChain(at, s.Commit) {
		return "" // another chain is certified
	}
	return fmt.Sprintf("has certified %v in view %d, but its last COMMIT is only for %v (N4)", at, s.View, s.Commit)
}
