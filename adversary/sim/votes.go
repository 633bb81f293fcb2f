package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// votesByView holds the votes of one kind by view: those that correct replicas signed, and those of faulty ones that
// reached a correct replica. Votes cannot be forged, so each decision of a replica can be checked against them.
type votesByView map[message.View][]signedVote

// signedVote is one vote: its signer voted for all blocks up to a point.
type signedVote struct {
	signer message.ReplicaID
	point  message.Point
}

// add records a vote. A vote that extends the last one of its signer takes its place.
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

// count returns how many replicas have voted in a view for p or for a block above it on its chain.
func (v votesByView) count(o *oracle, view message.View, p message.Point) (n int) {
	var seen [2]uint64 // by replica; there are 100 at most
	for _, x := range v[view] {
		word, bit := x.signer/64, uint64(1)<<(x.signer%64)
		if seen[word]&bit == 0 && o.onChain(x.point, p) {
			seen[word] |= bit
			n++
		}
	}
	return n
}

// recordVotes records the votes in a message that a correct replica has verified or signed. Votes that correct replicas
// forward are already recorded (spec N9).
func (o *oracle) recordVotes(m message.Message) {
	switch m := m.(type) {
	case *message.Prepare:
		if o.w.door.Members().Primary(m.View) == m.Signer {
			o.prepares.add(o, m.View, m.Signer, m.Point())
		}
	case *message.Commit:
		o.commits.add(o, m.View, m.Signer, m.Point())
	case *message.CommitCert:
		for i := range m.Votes {
			o.commits.add(o, m.View, m.Votes[i].Signer, m.Point()) // or above, on the same chain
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

// quorum and weak are computed here for members of equal power, and not by package quorum, because that is under test
// (spec M1).
func (o *oracle) quorum() int { return 2*o.w.sc.Replicas/3 + 1 }
func (o *oracle) weak() int   { return (o.w.sc.Replicas-1)/3 + 1 }

// reachedBy returns the highest value that n elements of a list have reached, 0 if it has fewer. It sorts the list.
func reachedBy[T ~uint64](list []T, n int) T {
	if len(list) < n {
		return 0
	}
	slices.Sort(list)
	return list[len(list)-n]
}

// hasCommitQuorum reports whether quorum power has signed COMMITs of one view for p or for blocks above it on its chain
// (spec N5). Nothing is decided without them.
func (o *oracle) hasCommitQuorum(p message.Point) bool {
	for v, list := range o.commits { // order: any view will do
		if len(list) >= o.quorum() && o.commits.count(o, v, p) >= o.quorum() {
			return true
		}
	}
	return false
}

// checkDurable checks the disk of a replica that is about to execute blocks up to p. It must hold a certificate for p,
// or the replica must have sent a COMMIT that covers p in a view in which quorum power did so (spec N6). An application
// that keeps its own state needs the certificate (spec X7).
func (o *oracle) checkDurable(h *host, p message.Point) {
	if o.references[h.at].provenDecided >= p.Seq || o.w.sc.Beyond {
		return
	}
	for v, own := range o.ledger[h.at].commits { // order: any view will do
		if !h.durable && o.onChain(own.Point(), p) && o.commits.count(o, v, p) >= o.quorum() {
			return
		}
	}
	o.w.fail("N6", fmt.Sprintf("replica %d (life %d) executes %v, for which neither a certificate nor a COMMIT of its own is durable", h.at, h.life, p))
}

// checkCommitQuorum checks the highest new decision. With more than f faulty replicas there is nothing to check: a
// checkpoint certificate then proves no decision.
func (o *oracle) checkCommitQuorum(h *host, p message.Point) {
	if _, old := o.chain[p.Seq]; !old && !o.w.sc.Beyond && !o.hasCommitQuorum(p) {
		o.w.fail("I4", fmt.Sprintf("replica %d decides %v, for which no quorum of one view has signed COMMIT", h.at, p))
	}
}

// checkProposal returns what is wrong with a PREPARE above its base, or "". It must be for a block of its view, on a
// chain that the view's primary has signed (spec N1). A correct primary signs one chain only.
func (o *oracle) checkProposal(m *message.Prepare) string {
	if m.Seq <= m.Base {
		return ""
	}
	if up := o.parents[m.Chain]; up.view != m.View {
		return fmt.Sprintf("votes for a block of view %d (N1)", up.view)
	}
	if o.prepares.count(o, m.View, m.Point()) == 0 {
		return "votes for what the primary of the view has not signed (N1)"
	}
	return ""
}

// checkCommitSent returns what is wrong if the replica should have sent a COMMIT, or "". It must send one for a
// certificate of accepted blocks of its view that extend its last COMMIT (N4), also after a restart (R2).
func (x *received) checkCommitSent(o *oracle, h *host) string {
	s, m := &x.state, h.core.Marks()
	if m.Certified <= max(m.Decided, s.Commit.Seq) || s.Tip.Seq < m.Certified || s.Base.Seq > m.Decided || x.target(h) != s.View || x.requests.released < m.Decided {
		return ""
	}
	at, n := s.Tip, 0
	for at.Seq > m.Certified {
		at = o.parents[at.Chain].at
	}
	for i := range x.prepares {
		if v := &x.prepares[i]; v.view == s.View && v.at.Seq >= at.Seq && o.onChain(v.at, at) {
			n++
		}
	}
	if h.mayLack && !h.holds(at) {
		return "" // R2
	}
	if n < o.quorum() || s.Commit.Seq > 0 && !o.onChain(at, s.Commit) {
		return "" // another chain is certified
	}
	return fmt.Sprintf("has %v certified in view %d, and committed to %v last (N4)", at, s.View, s.Commit)
}
