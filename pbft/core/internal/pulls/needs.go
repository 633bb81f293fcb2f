package pulls

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// needKind is a kind of data that this replica may have to pull.
type needKind int

const (
	needStable      needKind = iota // the certificate of a checkpoint that is already executed
	needDecided                     // the blocks below the awaited CC
	needBase                        // the blocks below the base
	needBodies                      // payloads of the local chain
	needPeerDecided                 // blocks that peers report as decided
	needReported                    // the blocks of a PC that were lost here, or that this replica's NEW-VIEW needs
	needProof                       // a certificate for decided blocks, which cannot be executed without one
	needVotes                       // the chain of a vote
	needKinds
)

// catchesUp reports whether prefetching meets this kind of need too.
func (k needKind) catchesUp() bool {
	return k != needStable && k != needReported
}

// need is a pull to send, and the members that should be able to answer it.
type need struct {
	want message.Fetch
	from func(i int) bool
}

// need returns the pull for kind k, or false if nothing of that kind is missing.
func (c *Puller) need(k needKind) (need, bool) {
	head := c.Decided()
	full := c.Decided().Seq >= c.High()
	switch k {
	case needStable:
		// This replica has executed past a checkpoint that is stable elsewhere, and its window cannot move without the
		// certificate. Peers do not retransmit CHECKPOINTs at or below their own low (spec S3).
		if c.Applied() >= c.Low().Seq+c.Interval && c.AnyPeer(func(i int) bool { return c.peers.Of(i).Status.Stable > c.Low().Seq }) {
			return need{message.Fetch{From: c.Low()}, func(i int) bool { return c.peers.Of(i).Status.Stable > c.Low().Seq }}, true
		}
	case needDecided:
		if m := c.AwaitedCert(); m != nil && !full {
			return need{message.Fetch{From: head, Want: m.Point(), Bodies: true}, c.signerIn(m.Votes)}, true
		}
	case needBase:
		if c.Gap() && !full {
			return need{message.Fetch{From: head, Want: c.Base(), Bodies: true}, func(int) bool { return true }}, true
		}
	case needBodies:
		if s, end := c.FirstMissingBody(); s <= end {
			if last := c.inFlightAbove(); s < last {
				end = min(end, last)
			}
			return need{message.Fetch{From: c.Point(s - 1), Want: c.Point(end), Bodies: true}, func(i int) bool { return c.votedAbove(i, s-1) }}, true
		}
	case needPeerDecided:
		if !full && c.AnyPeer(func(i int) bool { return c.peers.Of(i).Status.Decided > c.Decided().Seq }) {
			return need{message.Fetch{From: head, Bodies: true}, func(i int) bool { return c.peers.Of(i).Status.Decided > c.Decided().Seq }}, true
		}
	case needReported:
		if n, ok := c.needCertified(); ok {
			return n, true
		}
		if m, i := c.unavailableCert(); m != nil && !full {
			return need{message.Fetch{From: head, Want: m.Point(), Bodies: true}, func(j int) bool { return j == i }}, true
		}
	case needProof:
		if s := c.CertifiedDecidedTo(); s < c.Decided().Seq {
			return need{message.Fetch{From: c.Point(s), Bodies: true}, func(i int) bool { return c.peers.Of(i).Status.Decided > s }}, true
		}
	case needVotes:
		if i, p := c.strayVote(); i >= 0 {
			return need{message.Fetch{From: c.Point(max(c.Base().Seq, c.Decided().Seq)), Want: p, Bodies: true}, func(j int) bool { return j == i }}, true
		}
	}
	return need{}, false
}

// unavailableCert returns a PC above this replica's rank that its NEW-VIEW cannot use until the blocks are pulled, and
// the member that sent it. It rotates over the members, because the blocks of a faulty member's PC may not exist.
func (c *Puller) unavailableCert() (*message.PrepareCert, int) {
	if !c.ChangingView() || c.Primary(c.Target()) != c.Self {
		return nil, -1
	}
	x := &c.pulls.kinds[needReported]
	turn := c.Self + 1 + x.next
	if x.reached.Seq > 0 && x.tries == 0 {
		turn += c.N - 1 // the last answer made progress, so ask the same member again
	}
	for k := range c.N {
		i := (turn + k) % c.N
		if pc := c.ReportedCert(i); pc != nil && pc.Rank().Compare(c.RankOf(c.PrepareCert())) > 0 && !c.BlocksAvailable(pc) {
			return pc, i
		}
	}
	return nil, -1
}

// needCertified returns the pull for lost blocks. Those that are decided, or lie above the window, come by the ordinary
// pulls.
func (c *Puller) needCertified() (need, bool) {
	if !c.LostBlocks() || c.PrepareCert().Seq > c.High() || c.HasBodies(c.PrepareCert().Point()) {
		return need{}, false
	}
	want := message.Fetch{From: c.Decided(), Want: c.PrepareCert().Point(), Bodies: true}
	return need{want, c.signerIn(c.PrepareCert().Votes)}, true
}

// FirstMissingBody returns the first seq of the local chain whose body is missing, and the end of the chain or of its
// part below a gap. The seq may be higher than held+1, because a body can be here although N1 forbids accepting it.
func (c *Puller) FirstMissingBody() (s, end message.Seq) {
	end = c.Top()
	if c.Gap() {
		end = c.Decided().Seq
	}
	for s = c.Held() + 1; s <= end; s++ {
		if n := c.Block(s); n == nil || n.Payload() == nil {
			break
		}
	}
	return s, end
}

// signerIn returns a function that reports whether a member's vote is among votes.
func (c *Puller) signerIn(votes []message.CertVote) func(i int) bool {
	return func(i int) bool {
		return slices.ContainsFunc(votes, func(v message.CertVote) bool { return v.Signer == c.Members.At(i).ID })
	}
}

// strayVote returns a member that has voted on an unknown chain, and the highest unknown point of that chain, or -1. It
// rotates over the members, because a faulty one may vote for a chain that does not exist.
func (c *Puller) strayVote() (int, message.Point) {
	for k := range c.N {
		i := (c.Self + 1 + c.pulls.kinds[needVotes].next + k) % c.N
		for _, at := range c.OffChain(i) {
			if i == c.Self || at.Seq <= c.Decided().Seq || at.Seq > c.High() {
				continue
			}
			if p, ok := c.firstUnknown(at); ok {
				return i, p
			}
		}
	}
	return -1, message.Point{}
}

// firstUnknown walks down the chain of p and returns the first point whose header is missing. It returns false if it
// reaches the local chain, the base or the decided blocks first.
func (c *Puller) firstUnknown(p message.Point) (message.Point, bool) {
	for p.Seq > max(c.Base().Seq, c.Decided().Seq) && (p.Seq > c.Top() || c.Point(p.Seq) != p) {
		n := c.Find(p.Chain)
		if n == nil || n.Point().Seq != p.Seq {
			return p, true
		}
		p = message.Point{Seq: p.Seq - 1, Chain: n.Parent()}
	}
	return p, false
}

// votedAbove reports whether member i should have the bodies above s, because it has voted for, decided or proposed
// them.
func (c *Puller) votedAbove(i int, s message.Seq) bool {
	return c.PreparedBy(i) > s || c.CommittedBy(i) > s || c.peers.Of(i).Status.Decided > s ||
		i == c.Primary(c.View())
}
