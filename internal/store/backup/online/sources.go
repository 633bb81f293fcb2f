package online

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// failuresMax is how many downloads may fail with one member's offers before these are ignored.
const failuresMax = 8

// offer is a member's claim that it can serve a state and the blocks after it. The zero certificate is the genesis.
type offer struct {
	message.SnapshotCert

	by      *peer
	sources []*peer // all members that offer the same state
	shared  bool    // they are a weak quorum, so a correct member has the state
	current bool    // it is the genesis, or the voters of the newest epoch have certified it
}

// choose returns the offer with which the next download begins, or nil if there is none (spec K3). A certificate of a
// past epoch proves nothing, because that epoch's keys may be in other hands by now. Such a state counts only if a weak
// quorum of the current voters offers it (spec K10). They must have executed the root, where a voter that has
// downloaded a false state stops (spec G9).
func (c *cluster) choose() (best *offer) {
	members, root := c.door.Members(), c.door.Epochs().Root().Seq
	for _, p := range c.peers {
		for _, cert := range p.offers {
			same := func(q *peer) bool {
				return slices.ContainsFunc(q.offers, func(o message.SnapshotCert) bool { return o.Seq == cert.Seq && o.Root == cert.Root })
			}
			o := &offer{
				SnapshotCert: cert, by: p, sources: slices.DeleteFunc(slices.Clone(c.peers), func(q *peer) bool { return !same(q) }),
				shared: c.power(same) >= members.Quorums().Weak(), current: cert.Seq == 0 || cert.Epoch == members.Epoch(),
			}
			vouched := c.power(func(q *peer) bool { return same(q) && q.executed >= root }) >= members.Quorums().Weak()
			if len(p.failed) < failuresMax && (o.current || vouched && !c.Strict) && (best == nil || o.compare(best) < 0) {
				best = o
			}
		}
	}
	return best
}

// compare orders offers, the best first. Being newer comes last, because a faulty member can always have the newest.
func (o *offer) compare(other *offer) int {
	return cmp.Or(
		cmp.Compare(o.repeats(), other.repeats()), prefer(o.shared, other.shared), prefer(o.current, other.current),
		cmp.Compare(len(o.by.failed), len(other.by.failed)), cmp.Compare(other.Seq, o.Seq),
	)
}

// repeats returns how often the same member's offer of this state has failed.
func (o *offer) repeats() (n int) {
	for _, root := range o.by.failed {
		if root == o.Root {
			n++
		}
	}
	return n
}

// prefer orders true before false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// blame counts a download that has failed after block last against the members that caused it.
//
// Below the root of the newest epoch, retired keys can certify false blocks, which no correct member continues. Their
// supplier is asked last from then on. The offer is spared only once for each supplier, so the downloads stay bounded.
func (c *cluster) blame(from *offer, last message.Seq) {
	if p := c.supplier; p != nil && last < c.door.Epochs().Root().Seq {
		p.deadEnds++
		if p.deadEnds == 1 {
			return
		}
	}
	for _, p := range from.sources {
		p.failed = append(p.failed, from.Root)
	}
}

// isDecided reports whether a certificate shows that a block has long been decided.
func (c *cluster) isDecided(seq message.Seq) bool {
	return seq <= c.door.Epochs().Root().Seq || slices.ContainsFunc(c.peers, func(p *peer) bool {
		return slices.ContainsFunc(p.offers, func(o message.SnapshotCert) bool { return seq <= o.Seq })
	})
}
