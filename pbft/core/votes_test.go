package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec N8: a vote that counts is stored once, and only its repetition is dropped.
func TestCountedVoteIsStoredOnce(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")

	r.receiveProposal(a)

	require.Equal(t, 1, r.core.Footprint().Votes)

	r.receive(1, prepareFor(0, 0, a))
	r.receive(1, prepareFor(0, 0, a))

	require.Equal(t, [core.DropCount]uint64{core.DropOldVote: 1}, r.progress().Stats.Drops)
}

// Spec N8: of a member's votes for later views, the one of the latest view is kept, and counts only in that view.
func TestEarlyVoteCountsInItsOwnView(t *testing.T) {
	for name, c := range map[string]struct {
		early     []message.View // of member 0's PREPAREs, in order
		enter     message.View
		certified message.Seq
	}{
		"the later view comes last":  {[]message.View{1, 2}, 2, 1},
		"the later view comes first": {[]message.View{2, 1}, 2, 1},
		"an earlier view is entered": {[]message.View{2}, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLone(t, 4, 3)
			a := r.block(c.enter, r.root(), "a")
			votes := map[message.View]block{1: pointAt(5, message.Digest{5}), 2: a}
			for _, view := range c.early {
				r.receive(0, prepareFor(view, 0, votes[view]))
			}

			r.enterWithBase(c.enter, r.root())
			r.receiveProposal(a)
			r.finishTurn()

			require.Equal(t, c.certified, r.progress().Certified)
		})
	}
}

// Spec N8: of a member's votes for unknown blocks, the highest is kept.
func TestHighestVoteForAnUnknownBlockIsKept(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksAbove(r.root(), 2)
	r.receive(1, prepareFor(0, 0, chain[1]))
	r.receive(1, prepareFor(0, 0, chain[0]))

	r.receiveBodies(chain[0])
	r.receiveProposal(chain[1])
	r.finishTurn()

	require.EqualValues(t, 2, r.progress().Certified)
}

// Spec N8: a vote on the local chain continues to count while a higher one of its signer waits for headers.
func TestCountedVoteOutlastsAnUnknownOne(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksAbove(r.root(), 3)
	r.receiveProposal(chain[0])
	r.receive(1, prepareFor(0, 0, chain[0]))
	r.receive(1, prepareFor(0, 0, chain[2]))

	r.receiveProposal(chain[1])
	r.finishTurn()

	require.EqualValues(t, 1, r.progress().Certified)
}

// Spec N4, N8: when the local chain is switched, a member's vote on the old chain does not displace its vote on the new
// one. A quorum is five of seven.
func TestVoteOnTheNewChainSurvivesTheSwitch(t *testing.T) {
	r := newLone(t, 7, 6)
	own, other := r.block(0, r.root(), "own"), r.blocksAbove(r.root(), 2)
	r.receiveProposal(own)
	r.receive(1, prepareFor(0, 0, own))
	r.receiveBodies(other...)

	r.receiveFromEach(prepareFor(0, 0, other[1]), 1, 2, 3, 4, 5)
	r.finishTurn()

	require.Equal(t, []message.Point{other[1].Point}, r.votedFor(message.KindCommit))
}

// Spec N4: a second PC of the view, which takes more than f faulty members, does not displace one that is as high.
func TestCertifiedChainIsNotSwitched(t *testing.T) {
	r := newLone(t, 7, 6)
	own, other := r.block(0, r.root(), "own"), r.block(0, r.root(), "other")
	r.receiveProposal(own)
	r.receiveBodies(other)
	r.receiveFromEach(prepareFor(0, 0, own), 1, 2, 3, 4)

	r.receiveFromEach(prepareFor(0, 0, other), 1, 2, 3, 4, 5)
	r.finishTurn()

	require.Equal(t, []message.Point{own.Point}, r.votedFor(message.KindCommit))
}

// Spec N3, N4: a quorum at another base of the same seq takes the place of the replica's own base. The replica's
// PREPARE then lies off the local chain, which is no reason to ask itself for a NEW-VIEW.
func TestQuorumReplacesTheBase(t *testing.T) {
	r := newLone(t, 7, 6)
	base, other := r.block(0, r.root(), "base"), r.block(0, r.root(), "other")
	r.receiveProposal(other)
	r.receiveBodies(base)
	r.enterWithBase(1, base)
	r.finishTurn()

	r.receiveFromEach(prepareFor(1, 1, other), 0, 2, 3, 4, 5)
	r.receive(6, prepareFor(1, 1, base))
	r.finishTurn()

	require.Equal(t, []message.Point{other.Point}, r.votedFor(message.KindCommit))
	require.Zero(t, r.asked(6, message.KindFetchView))
}

// Spec N3, N8: a replica switches to the certified block, and not to a descendant that a single member has voted for,
// because that member may have invented it. Such a vote counts, and the COMMIT follows, once the primary signs its
// block.
func TestVoteForADescendantWaitsForThePrimary(t *testing.T) {
	r := newLone(t, 7, 6)
	chain := r.blocksAbove(r.root(), 2)
	r.receiveBodies(chain...)

	r.receiveFromEach(prepareFor(0, 0, chain[0]), 1, 2, 3, 4)
	r.receive(5, prepareFor(0, 0, chain[1]))
	r.finishTurn()

	require.Equal(t, 1, r.core.Footprint().Loose, "the descendant is not on the local chain")
	require.Empty(t, r.votedFor(message.KindCommit))

	r.receive(0, prepareFor(0, 0, chain[1]))
	r.finishTurn()

	require.Equal(t, []message.Point{chain[0].Point}, r.votedFor(message.KindCommit))
}

// Spec N1, N3: a vote counts for a block only at the seq that its header names.
func TestMalformedVoteCompletesNoQuorum(t *testing.T) {
	for _, name := range []string{"the block at a higher seq", "a child at a lower seq", "the zero digest"} {
		r := newLone(t, 7, 6)
		a := r.block(0, r.root(), "a")
		child := r.block(0, a, "child").body
		child.Header.Seq = 5
		r.receiveBodies(a, block{body: child})
		r.receiveFromEach(prepareFor(0, 0, a), 1, 2, 3, 4)

		r.receive(5, prepareFor(0, 0, pointAt(2, map[string]message.Digest{
			"the block at a higher seq": a.Chain,
			"a child at a lower seq":    a.Chain.Extend(child.Header.Digest()),
		}[name])))

		require.Equal(t, 2, r.core.Footprint().Loose, name)
	}
}

// Spec E1: two votes are no evidence unless known headers join them. The replica knows only the digest of its base.
func TestUnjoinedVotesAreNoEvidence(t *testing.T) {
	base := pointAt(3, message.Digest{3})
	for name, votes := range map[string][2]block{
		"across the gap":                  {pointAt(2, message.Digest{2}), base},
		"the zero digest above the chain": {pointAt(3, message.Digest{9}), pointAt(5, message.Digest{})},
	} {
		r := newLone(t, 4, 3)
		r.enterWithBase(1, base)

		r.receive(2, commitFor(1, votes[0]))
		r.receive(2, commitFor(1, votes[1]))

		require.Zero(t, r.core.Footprint().Evidence, name)
	}
}

// Spec N5, V5: a COMMIT for the zero digest does not count where the local chain has a gap.
func TestVoteInTheGapDoesNotCount(t *testing.T) {
	r := newLone(t, 4, 3)
	base := pointAt(2, message.Digest{2})
	r.enterWithBase(1, base)

	r.receiveFromEach(commitFor(1, base), 0, 1)
	r.receive(2, commitFor(1, pointAt(1, message.Digest{})))
	r.finishTurn()

	require.False(t, r.core.Marks().Settled)
}

// Spec V1: only a PREPARE that contradicts the base makes a replica ask for its signer's NEW-VIEW.
func TestContradictedBasePullsTheNewView(t *testing.T) {
	for name, c := range map[string]struct {
		vote  message.Message
		pulls int
	}{
		"another base":               {prepareFor(1, 0, pointAt(2, message.Digest{2})), 1},
		"another digest at the base": {prepareFor(1, 1, pointAt(1, message.Digest{2})), 1},
		"an unknown block above it":  {prepareFor(1, 1, pointAt(2, message.Digest{2})), 0},
		"a COMMIT":                   {commitFor(1, pointAt(2, message.Digest{2})), 0},
	} {
		r := newLone(t, 4, 3)
		r.enterWithBase(1, pointAt(1, message.Digest{1}))

		r.receive(2, c.vote)
		r.finishTurn()

		require.Equal(t, c.pulls, r.asked(2, message.KindFetchView), name)
	}
}

// Spec N5, V1: COMMITs of views that were left decide the highest block that a quorum of one view has reached. The last
// vote to arrive is that of member 5. A quorum is five of seven.
func TestPastCommitsDecideTheHighestBlock(t *testing.T) {
	for name, c := range map[string]struct {
		seqs    [6]int // by member
		views   [6]message.View
		decided message.Seq
	}{
		"the highest vote is the last":  {seqs: [6]int{1, 2, 2, 2, 2, 3}, decided: 2},
		"the highest vote is the first": {seqs: [6]int{3, 1, 2, 2, 2, 2}, decided: 2},
		"one vote of another view":      {seqs: [6]int{2, 2, 2, 2, 2, 1}, views: [6]message.View{4: 1}, decided: 1},
	} {
		r := newLone(t, 7, 6)
		chain := r.blocksAbove(r.root(), 3)
		r.receiveBodies(chain...)
		r.receive(0, prepareFor(0, 0, chain[2]))
		r.enterWithBase(2, r.root())

		for i, seq := range c.seqs {
			r.receive(i, commitFor(c.views[i], chain[seq-1]))
		}

		require.Equal(t, c.decided, r.progress().Decided.Seq, name)
	}
}

// Spec N5: a quorum of COMMITs for an unknown block decides it when its header arrives, without the primary's PREPARE.
func TestCommitsForAnUnknownBlockDecideIt(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	r.receiveFromEach(commitFor(0, a), 0, 1, 2)

	r.receiveHeadersOf(a)

	require.Equal(t, a.Point, r.progress().Decided)
}

// Spec N5: the votes in a CC lie on one chain, even if a faulty member has voted for a sibling of the others' block.
func TestCommitCertHasVotesOfOneChain(t *testing.T) {
	r := newLone(t, 7, 6)
	a := r.block(0, r.root(), "a")
	b, sibling := r.block(0, a, "b"), r.block(0, a, "sibling")
	r.receiveBodies(a, b, sibling)

	r.receive(0, commitFor(0, sibling))
	r.receive(1, commitFor(0, a))
	r.receiveFromEach(commitFor(0, b), 2, 3, 4, 5)
	r.receive(0, prepareFor(0, 0, b))
	r.finishTurn()

	require.Equal(t, a.Seq, r.progress().Applied)
	r.requireValidCommitCerts()
}
