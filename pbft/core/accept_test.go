package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/memsize"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec D1: a backup cannot make a replica store the payload of a block that no signature covers.
func TestBackupSuppliesOnlyMissingBodiesOfSignedBlocks(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	r.receiveHeadersOf(a)

	r.receive(1, a.body)

	require.Zero(t, r.core.Footprint().Bytes)

	r.receive(0, prepareFor(0, 0, a))
	r.receive(1, a.body)
	r.receive(2, a.body)

	require.Equal(t, memsize.Message(a.body), r.core.Footprint().Bytes)
	require.Equal(t, [core.DropCount]uint64{core.DropNotPrimary: 2}, r.progress().Stats.Drops)
}

// Spec D1: an invalid payload counts toward the memory limit once, however often it arrives.
func TestInvalidBodyIsStoredOnce(t *testing.T) {
	r := newLone(t, 4, 3)
	body := r.block(0, r.root(), "a").body
	body.Raw = []byte("no batch")
	body.Header.SetPayload(body.Raw)

	r.receive(0, body)
	r.receive(0, body)

	require.Equal(t, len(body.Raw), r.core.Footprint().LooseBytes)
}

// Spec N1, N2: a replica accepts nothing above a decided block whose body it lacks.
func TestProposalWaitsForDecidedBodies(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	b := r.block(0, a, "b")
	r.receiveHeadersOf(a)
	r.receive(0, r.commitCert(0, a, 0, 1, 2))

	r.receiveProposal(b)

	require.Equal(t, r.w.root, r.progress().Tip)

	r.receiveBodies(a)

	require.Equal(t, b.Point, r.progress().Tip)
}

// Spec N1: the primary cannot have a block of an earlier view accepted above the base.
func TestBlockOfAnEarlierViewIsNotAccepted(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	r.receiveProposal(a)
	r.enterWithBase(1, r.root())

	r.receive(1, prepareFor(1, 0, a))

	require.Equal(t, r.w.root, r.progress().Tip)
}

// Spec N1: the primary cannot have a block accepted whose parent is a sibling of the base.
func TestBlockBesideTheBaseIsNotAccepted(t *testing.T) {
	r := newLone(t, 4, 3)
	a, x := r.block(0, r.root(), "a"), r.block(0, r.root(), "x")
	y := r.block(1, x, "y")
	r.receiveProposal(a)
	r.enterWithBase(1, a)

	r.receiveBodies(y)
	r.receive(1, prepareFor(1, a.Seq, y))

	require.Equal(t, a.Point, r.progress().Tip)
}

// Spec V5: abandoned blocks at the byte limit keep a replica from accepting, until a CC of the view releases them. The
// limit does not apply while the base is the root.
func TestAbandonedBlocksAreLimited(t *testing.T) {
	abandon := func() (*lone, block) {
		r := newLone(t, 4, 3)
		old := r.blocksAbove(r.root(), 5)
		r.w.cfg.WindowBytes = len(old[0].body.Raw)
		r.boot(true)
		for _, b := range old {
			r.receiveProposal(b)
		}
		return r, old[0]
	}
	t.Run("above a block", func(t *testing.T) {
		r, base := abandon()
		next := r.block(1, base, "next")
		r.enterWithBase(1, base)

		r.receiveBodies(next)
		r.receive(1, prepareFor(1, base.Seq, next))

		require.Equal(t, base.Point, r.progress().Tip)

		r.receive(1, r.commitCert(1, base, 0, 1, 2))

		require.Equal(t, next.Point, r.progress().Tip)
	})
	t.Run("above the root", func(t *testing.T) {
		r, _ := abandon()
		next := r.block(1, r.root(), "next")
		r.enterWithBase(1, r.root())

		r.receiveProposal(next)

		require.Equal(t, next.Point, r.progress().Tip)
	})
}

// startAbove replaces the replica's core by one that stopped gracefully with the given low, tip and logged blocks.
func (r *lone) startAbove(low, tip block, logged ...block) {
	log := core.Restored{
		Now: r.now, State: core.HardState{Low: low.Point, Tip: tip.Point, Stopped: true}, Executed: core.Executed{Seq: low.Seq},
	}
	for _, b := range logged {
		log.Blocks = append(log.Blocks, core.RestoredBlock{Parent: b.body.Parent, Block: r.parsed(b)})
	}
	cfg := r.w.cfg
	cfg.Self = message.ReplicaID(r.id)
	var err error
	r.core, err = core.New(cfg, log)
	require.NoError(r.t, err)
}

// Spec N1, G5: after a start from a snapshot of block 1, the log may have block 17. The window ends at block 16,
// because a change of members in block 2 would end the epoch there.
func TestLoggedBlockAboveTheWindowIsNotAccepted(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksAbove(r.root(), 17)
	r.startAbove(chain[0], chain[0], chain[1:]...)

	r.receive(0, prepareFor(0, 0, chain[16]))

	require.EqualValues(t, 1, r.progress().Tip.Seq)

	r.receiveFromEach(prepareFor(0, 0, chain[16]), 1, 2)

	require.EqualValues(t, 16, r.progress().Tip.Seq)
}

// Spec N1: a tip at the root is decided even if the local chain no longer reaches down to it.
func TestTipAtTheRootContinuesAboveLow(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksAbove(r.root(), 9)
	r.startAbove(chain[7], r.root())

	r.receiveProposal(chain[8])

	require.Equal(t, chain[8].Point, r.progress().Tip)
}

// Spec N1, N4: once a later view has decided against the base, the tip stays, whichever chain the primary extends.
func TestNothingIsAcceptedAfterADecisionAgainstTheBase(t *testing.T) {
	for _, parent := range []string{"base", "decided"} {
		r := newLone(t, 4, 3)
		chain := r.blocksAbove(r.root(), 2)
		base, decided := chain[1], r.block(0, r.root(), "x")
		r.receiveProposal(decided)
		r.receiveBodies(chain...)
		r.enterWithBase(1, base)
		r.receive(2, r.commitCert(2, decided, 0, 1, 2))

		y := r.block(1, map[string]block{"base": base, "decided": decided}[parent], "y")
		z := r.block(1, y, "z")
		r.receiveBodies(y, z)
		r.receive(1, prepareFor(1, base.Seq, z))

		require.Equal(t, base.Point, r.progress().Tip, parent)
	}
}

// Spec V4: a new primary proposes nothing while the headers below its base are missing.
func TestPrimaryWithAGapDoesNotPropose(t *testing.T) {
	r := newLone(t, 4, 1)
	pc := r.prepareCert(0, r.block(0, r.root(), "a"), 0, 2, 3)
	r.receive(0, pc)
	r.receive(0, r.viewChange(0, 1, pc))
	r.receive(2, r.viewChange(2, 1, pc))
	r.finishTurn()

	r.submit("b")
	r.finishTurn()

	require.EqualValues(t, 1, r.progress().View)
	require.Empty(t, r.sentKind(message.KindPrePrepare))
}

// Spec N4: a primary proposes nothing more once another chain than its own is decided.
func TestOvertakenPrimaryDoesNotPropose(t *testing.T) {
	r := newLone(t, 4, 1)
	x := r.block(0, r.root(), "x")
	r.receiveProposal(x)
	r.receive(0, r.viewChange(0, 1, nil))
	r.receive(2, r.viewChange(2, 1, nil))
	r.finishTurn()
	r.submit("a")
	r.finishTurn()

	r.receive(2, r.commitCert(2, x, 0, 2, 3))
	r.submit("b")
	r.finishTurn()

	require.Len(t, r.sentKind(message.KindPrePrepare), 1)
}
