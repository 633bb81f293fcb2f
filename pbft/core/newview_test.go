package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec V3: a NEW-VIEW includes its primary's VIEW-CHANGE, even if a quorum of others arrives before that is signed.
func TestNewViewIncludesItsPrimarysViewChange(t *testing.T) {
	r := newLone(t, 4, 1)
	r.receive(2, r.leaveWith(2, 3))
	r.finishTurn()

	r.receiveChanges(5, nil, 0, 2, 3)
	r.finishTurn()

	require.Len(t, r.sentKind(message.KindNewView)[0].(*message.NewView).Changes, 4)
}

// Spec V3: a primary that cannot use its own PC does not begin its view with the lower reports of the others.
func TestNewViewIsNeverBelowItsPrimarysReport(t *testing.T) {
	r := newLone(t, 4, 1)
	chain := r.blocksFromRoot("a", 2)
	r.commitBlocks(chain...)
	r.crashAndLose(2, 2)
	r.receive(0, r.commitCert(1, chain[0], 0, 2, 3))

	r.receiveChanges(5, nil, 0, 2, 3)
	r.finishTurn()

	require.Len(t, r.sentKind(message.KindViewChange), 1)
	require.Empty(t, r.sentKind(message.KindNewView))
}

// Spec V3: only VIEW-CHANGEs for the target view show that the blocks of a PC are available.
func TestReportForAnotherTargetVouchesForNothing(t *testing.T) {
	r := newLone(t, 4, 1)
	pc := r.prepareCert(0, r.block(0, r.root(), "a"), 0, 2, 3)
	r.receive(2, pc)

	r.receiveChanges(1, pc, 3)
	r.receiveChanges(5, pc, 2)
	r.receiveChanges(5, nil, 0)
	r.finishTurn()

	require.EqualValues(t, 5, r.progress().Target)
	require.Empty(t, r.sentKind(message.KindNewView))
}

// Spec V3: only a primary that is building its NEW-VIEW pulls the blocks of a reported PC, and only if it lacks them
// and the PC outranks its own.
func TestReportedBlocksArePulledOnlyIfNeeded(t *testing.T) {
	leave := func(r *lone, _ block) { r.receive(2, r.leaveWith(0, 2)) }
	for name, row := range map[string]struct {
		self, pulls int
		steps       func(r *lone, reported block)
	}{
		"the next primary":    {1, 1, leave},
		"a backup":            {3, 0, leave},
		"the current primary": {0, 0, func(*lone, block) {}},
		"it has the blocks": {1, 0, func(r *lone, reported block) {
			r.receiveBodies(reported)
			leave(r, reported)
		}},
		"its own PC is higher": {1, 0, func(r *lone, reported block) {
			r.commitBlocks(r.blocksFromRoot("b", 2)...)
			leave(r, reported)
		}},
	} {
		r := newLone(t, 4, row.self)
		a := r.block(0, r.root(), "a")
		row.steps(r, a)

		r.receive(2, r.prepareCert(0, a, r.otherMembers()...))
		r.letPass(10 * clock.Millisecond)

		require.Len(t, r.sentKind(message.KindFetch), row.pulls, name)
	}
}

// Spec V3: the members that show a PC are asked for its blocks in turn. A member is asked twice in a row only after its
// answer has made progress.
func TestReportedBlocksArePulledInTurn(t *testing.T) {
	for name, row := range map[string]struct {
		asked []int
		step  func(r *lone, chain []block)
	}{
		"a partial answer": {[]int{2, 2, 3}, func(r *lone, chain []block) {
			first := message.BlockData{Header: chain[0].body.Header, Raw: chain[0].body.Raw}
			r.receive(2, &message.Blocks{From: r.w.root, Blocks: []message.BlockData{first}, Links: []message.Digest{chain[1].body.Header.Digest()}})
		}},
		"no answer, but a decision": {[]int{2, 3, 2}, func(r *lone, chain []block) {
			r.decideBlocks(chain[0])
		}},
	} {
		r := newLone(t, 4, 1)
		chain := r.blocksFromRoot("a", 2)
		pc := r.prepareCert(0, chain[1], 0, 2, 3)
		r.receive(2, pc)
		r.receive(3, pc)
		r.receive(2, r.leaveWith(2, 3))
		r.letPass(10 * clock.Millisecond)

		row.step(r, chain)
		r.letPass(200 * clock.Millisecond)

		_, asked := r.pullsSent()
		require.Equal(t, row.asked, asked[:3], name)
	}
}

// Spec V4: a base that conflicts with a block above the highest CC proves no fork, because the view that decided the
// block is unknown.
func TestConflictAboveTheCommitCertIsNoFork(t *testing.T) {
	r := newLone(t, 4, 3)
	r.busy = true
	chain := r.blocksFromRoot("a", 8)
	r.decideBlocks(chain[0])
	r.receiveBodies(chain[1:]...)
	r.receive(0, r.stableAt(chain[7], 0))

	r.receive(1, r.newView(1, r.prepareCert(0, r.block(0, chain[0], "b"), 0, 1, 2), 0, 1, 2))
	r.finishTurn()

	require.NoError(t, r.fault)
	require.Zero(t, r.progress().View)
}

// Spec V5: only logged blocks off the local chain count toward the limit of four windows of abandoned blocks.
func TestOnlyAbandonedBlocksCountTowardTheirLimit(t *testing.T) {
	for abandoned, accepts := range map[int]bool{3: true, 4: false} {
		r := newLone(t, 4, 3)
		chain := r.blocksFromRoot("a", 1+abandoned)
		next := r.block(1, chain[0], "b")
		r.w.cfg.WindowBytes = len(next.body.Raw)
		r.stop()
		r.startAgain()
		r.commitBlocks(chain...)
		r.receiveBodies(r.block(0, r.root(), "unsigned"))

		r.receive(1, r.newView(1, r.prepareCert(0, chain[0], 0, 1, 2), 0, 1, 2))
		r.receiveBodies(next)
		r.receive(1, prepareFor(1, 1, next))

		require.Equal(t, accepts, r.progress().Tip == next.Point, "%d abandoned blocks", abandoned)
	}
}
