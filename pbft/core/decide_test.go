package core_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec N3: a replica that holds only a block below the base builds no PC for that block.
func TestNothingIsCommittedBelowTheBase(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksAbove(r.root(), 2)
	r.receiveBodies(chain[0])
	r.receiveHeadersOf(chain[1])
	r.enterWithBase(1, chain[1])

	r.receiveFromEach(prepareFor(1, 2, chain[1]), 0, 1, 2)
	r.finishTurn()

	require.Empty(t, r.written(core.RecordPrepare))

	r.receiveBodies(chain[1])
	r.finishTurn()

	require.Equal(t, []message.Point{chain[1].Point}, r.votedFor(message.KindCommit))
}

// Spec N4: a restored PC gets a COMMIT only if its block lies on the local chain and is logged.
func TestRestoredCertificateNeedsItsBlock(t *testing.T) {
	restart := func() (*lone, block) {
		r := newLone(t, 4, 3)
		a := r.block(0, r.root(), "a")
		r.disk = append(r.disk, core.Record{Kind: core.RecordPrepare, Message: r.prepareCert(0, a, 0, 1, 2)})
		r.boot(false)
		return r, a
	}
	t.Run("the body is missing", func(t *testing.T) {
		r, a := restart()

		r.receiveHeadersOf(a)
		r.receive(0, prepareFor(0, 0, a))
		r.finishTurn()

		require.Empty(t, r.votedFor(message.KindCommit))

		r.receiveBodies(a)
		r.finishTurn()

		require.Equal(t, []message.Point{a.Point}, r.votedFor(message.KindCommit))
	})
	t.Run("another block is logged", func(t *testing.T) {
		r, _ := restart()

		r.receiveProposal(r.block(0, r.root(), "other"))
		r.finishTurn()

		require.Len(t, r.written(core.RecordBlock), 1)
		require.Empty(t, r.votedFor(message.KindCommit))
	})
}

// Spec N5: the highest CC counts, in whatever order certificates and blocks arrive.
func TestHighestCommitCertCounts(t *testing.T) {
	for _, order := range [][]string{
		{"a", "b", "CC of b", "CC of a"},
		{"CC of b", "a", "CC of a", "b"},
		{"CC of b", "CC of a", "a", "b"},
		{"CC of a", "CC of b", "a", "b"},
		{"CC of b", "later checkpoint", "a", "b"},
	} {
		r := newLone(t, 4, 3)
		chain := r.blocksAbove(r.root(), 8)
		messages := map[string]message.Message{
			"a": chain[0].body, "CC of a": r.commitCert(0, chain[0], 0, 1, 2),
			"b": chain[1].body, "CC of b": r.commitCert(0, chain[1], 0, 1, 2),
			"later checkpoint": r.checkpointAfter(chain...),
		}

		for _, name := range order {
			r.receive(0, messages[name])
		}
		r.finishTurn()

		require.EqualValues(t, 2, r.progress().Applied, order)
	}
}

// Spec N5: the zero digest is not mistaken for a block of the local chain.
func TestCommitCertForTheZeroDigestDecidesNothing(t *testing.T) {
	r := newLone(t, 4, 3)

	r.receive(0, r.commitCert(0, pointAt(1, message.Digest{}), 0, 1, 2))

	require.Equal(t, r.w.root, r.progress().Decided)
}

// Spec N5, V4: a CC above a base whose headers are missing closes the gap.
func TestDecisionAboveTheBaseClosesTheGap(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksAbove(r.root(), 2)
	r.receiveBodies(chain[0])
	r.receiveProposal(chain[1])
	r.enterWithBase(1, pointAt(1, message.Digest{1}))

	r.receive(2, r.commitCert(2, chain[1], 0, 1, 2))
	r.finishTurn()

	require.EqualValues(t, 2, r.progress().Applied)
}

// Spec V5: the first decision of a view releases the abandoned blocks of earlier views. The chain of the highest PC
// stays, and so do the view's own blocks that wait for the primary's PREPARE.
func TestDecisionDropsOnlyOlderBranches(t *testing.T) {
	r := newLone(t, 4, 3)
	old := r.blocksAbove(r.root(), 2)
	r.receiveProposal(old[0])
	r.receiveFromEach(prepareFor(0, 0, old[0]), 1, 2)
	r.receiveProposal(old[1])
	r.enterWithBase(1, r.root())
	x := r.block(1, r.root(), "x")
	y := r.block(1, x, "y")
	r.receiveBodies(x, y)

	r.receive(1, r.commitCert(1, x, 0, 1, 2))
	r.receive(1, prepareFor(1, 0, y))

	require.Equal(t, y.Point, r.progress().Tip)
	require.Equal(t, 3, r.core.BlocksKnown())
	require.Equal(t, old[0].body.Raw, r.core.Kept(old[0].Chain))
}

// Spec N8, V5: a replica that has a CC of a view needs no more COMMITs at its base. Neither the COMMITs of an earlier
// view nor a checkpoint makes it forget that.
func TestViewStaysSettled(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksAbove(r.root(), 8)
	r.receiveBodies(chain...)
	r.receive(0, prepareFor(0, 0, chain[7]))
	r.receiveFromEach(commitFor(0, chain[0]), 0, 1, 2)
	r.receive(1, r.commitCert(1, chain[1], 0, 1, 2))

	r.enterWithBase(1, chain[7])
	r.receive(1, r.checkpointAfter(chain...))

	require.EqualValues(t, 8, r.progress().Decided.Seq)
	require.True(t, r.core.Marks().Settled)
}

// Spec C1, N3, N5: votes and certificates that a checkpoint overtakes within one turn are not logged.
func TestNothingIsLoggedBelowLow(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksAbove(r.root(), 8)
	r.receiveBodies(chain...)
	r.receive(0, r.checkpointAfter(chain...))
	r.turn()
	r.sync()

	r.receiveFromEach(prepareFor(0, 0, chain[0]), 0, 1, 2)
	r.receive(0, r.commitCert(0, chain[0], 0, 1, 2))
	r.execute()
	r.finishTurn()

	require.EqualValues(t, 8, r.progress().Stable.Seq)
	require.Empty(t, r.written(core.RecordPrepare))
	require.Empty(t, r.written(core.RecordCommit))
}

// Spec N5: a CC that has the largest number of links cannot be truncated, so its blocks wait until all are here.
func TestLongestCommitCertIsNotTruncated(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksAbove(r.root(), 2+4*8)
	cc := r.commitCert(0, chain[len(chain)-1], 0, 1, 2)
	cc.Seq, cc.Chain = chain[1].Seq, chain[1].Chain
	for _, b := range chain[2:] {
		cc.Links = append(cc.Links, b.body.Header.Digest())
	}
	r.receiveBodies(chain[0])
	r.receiveHeadersOf(chain[1])

	r.receive(0, cc)
	r.finishTurn()

	require.Zero(t, r.progress().Applied)

	r.receiveBodies(chain[1])
	r.finishTurn()

	require.EqualValues(t, 2, r.progress().Applied)
	r.requireValidCommitCerts()
}

// Spec N5, N6: with an interval above 1,024, the votes in one window can lie further apart than the limit on links. The
// CC that a replica builds from them still lets it execute.
func TestOwnCommitCertMayExceedTheLinkLimit(t *testing.T) {
	r := newLone(t, 4, 3)
	r.w.cfg.Interval = 1025
	r.boot(true)
	a := r.block(0, r.root(), "a")
	r.receiveBodies(a)
	last := a
	for h := a.body.Header; h.Seq < 2050; {
		h.Seq++
		r.receive(0, &message.PrePrepare{Parent: last.Chain, Header: h})
		last = pointAt(h.Seq, last.Chain.Extend(h.Digest()))
	}

	r.receiveFromEach(commitFor(0, last), 0, 1)
	r.receive(2, commitFor(0, a))
	r.finishTurn()

	require.Equal(t, a.Seq, r.progress().Applied)
}

// Spec X7: the highest checkpoint certificate whose blocks are logged proves them, and is logged before they execute.
func TestHighestHeldCheckpointProvesBlocks(t *testing.T) {
	// The certificates are kept in a map, so each order of arrival is tried several times.
	for _, order := range slices.Repeat([][]int{{8, 16}, {16, 8}}, 4) {
		for _, bodies := range []int{8, 16} {
			r := newLone(t, 4, 3)
			chain := r.blocksAbove(r.root(), 16)
			r.receiveHeadersOf(chain...)
			r.receiveBodies(chain[:bodies]...)

			for _, seq := range order {
				r.receive(0, r.checkpointAfter(chain[:seq]...))
			}
			out := r.core.Output()

			require.Len(t, out.Execute, bodies)
			require.Equal(t, chain[bodies-1].Point, core.Assemble(out.Persist, r.w.root).Stable.Point())
		}
	}
}

// Spec C1, V4: a checkpoint certificate of another chain is not logged as the proof of the decided blocks.
func TestCheckpointOfAnotherChainProvesNothing(t *testing.T) {
	r := newLone(t, 4, 3)
	chain, x := r.blocksAbove(r.root(), 8), r.block(0, r.root(), "x")
	r.receive(0, r.checkpointAfter(append([]block{x}, r.blocksAbove(x, 7)...)...))

	r.receiveBodies(chain...)
	r.receive(0, r.commitCert(0, chain[7], 0, 1, 2))
	r.finishTurn()

	require.ErrorAs(t, r.fault, new(*core.ForkedError))
	require.Empty(t, r.written(core.RecordStable))
}
