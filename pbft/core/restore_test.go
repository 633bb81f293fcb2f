package core_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec S1, R4: a restarted replica still shows the NEW-VIEW of its view to peers, even as a learner. It does not
// process that NEW-VIEW again.
func TestNewViewSurvivesARestart(t *testing.T) {
	for _, learner := range []bool{false, true} {
		r := newLone(t, 4, 3)
		m := r.newView(1, nil, 0, 1, 2)
		r.receive(1, m)
		r.finishTurn()
		r.crash(0)
		r.learner = learner
		r.startAgain()

		r.receive(2, &message.FetchView{View: 1})
		r.finishTurn()

		require.Equal(t, []message.Message{m}, r.sentKind(message.KindNewView), "learner: %v", learner)
		require.Zero(t, r.progress().Stats.Drops[core.DropOldView])
	}
}

// Spec R2, V4: a primary crashes after its NEW-VIEW has reached the log, and before its hard state has. After the
// restart it sends that NEW-VIEW, unless the records behind it rule the view out.
func TestOwnNewViewWithoutItsHardState(t *testing.T) {
	for name, row := range map[string]struct {
		base     string
		entered  bool
		thenGets func(r *lone, a block)
	}{
		"nothing else":                {"a", true, func(*lone, block) {}},
		"a later target":              {"a", false, func(r *lone, _ block) { r.receiveChanges(2, nil, 0, 2) }},
		"a decision in a later view":  {"a", false, func(r *lone, a block) { r.receive(0, r.commitCert(2, a, 0, 2, 3)) }},
		"a decision on another chain": {"b", false, func(r *lone, a block) { r.receive(0, r.commitCert(1, a, 0, 2, 3)) }},
	} {
		r := newLone(t, 4, 1)
		a := r.block(0, r.root(), "a")
		pc := r.prepareCert(0, r.block(0, r.root(), row.base), 0, 2, 3)
		r.receiveProposal(a)
		r.receive(2, pc)
		r.receiveChanges(1, pc, 0, 2)
		r.turn()
		r.sync()
		row.thenGets(r, a)
		r.turn()
		require.Equal(t, core.RecordNewView, r.unsynced[0].Kind, name)
		r.crash(len(r.unsynced) - 1)

		r.startAgain()
		r.receive(2, &message.FetchView{})
		r.finishTurn()

		require.Equal(t, row.entered, r.progress().View == 1, name)
		require.Equal(t, row.entered, len(r.sentKind(message.KindNewView)) > 0, name)
	}
}

// Spec R1: a logged VIEW-CHANGE below the entered view does not set the target.
func TestOldViewChangeIsIgnoredAtARestart(t *testing.T) {
	r := newLone(t, 4, 3)
	r.receive(1, r.leaveWith(1, 2))
	r.receive(2, r.newView(2, nil, 0, 1, 2))
	r.finishTurn()

	r.crash(0)
	r.startAgain()

	require.EqualValues(t, 2, r.progress().Target)
}

// Spec R1, V1: a restarted replica does not repeat the LEAVE of an earlier view change.
func TestOldLeaveIsIgnoredAtARestart(t *testing.T) {
	r := newLone(t, 4, 1)
	r.receiveChanges(1, nil, 0, 2)
	r.finishTurn()
	r.retire()
	r.finishTurn()

	r.crash(0)
	r.startAgain()

	require.EqualValues(t, 2, r.progress().Target)
	require.Empty(t, r.sentKind(message.KindLeave))
}

// Spec N4, R2: a restart does not return the local chain to a tip that it has moved away from.
func TestAbandonedTipStaysOffTheLocalChain(t *testing.T) {
	r := newLone(t, 4, 3)
	a, b := r.block(0, r.root(), "a"), r.block(0, r.root(), "b")
	r.receiveProposal(a)
	r.receiveBodies(b)
	for _, i := range r.otherMembers() {
		r.receive(i, prepareFor(0, 0, b))
	}
	r.finishTurn()
	require.True(t, r.loggedState().Over)

	r.stop()
	r.startAgain()

	require.Equal(t, a.Point, r.progress().Tip)
	require.Zero(t, r.core.Marks().Held)
}

// checkpointed returns a replica that has stopped gracefully with a stable checkpoint at block 8, and nine blocks.
func checkpointed(t *testing.T) (*lone, []block) {
	r := newLone(t, 4, 3)
	chain := r.blocksFromRoot("a", 9)
	r.decideBlocks(chain[:8]...)
	r.receive(0, r.stableAt(chain[7], 0))
	r.finishTurn()
	r.stop()
	return r, chain
}

// Spec R1: a logged CC at the stable checkpoint needs no blocks.
func TestCommitCertAtLowIsNotPulled(t *testing.T) {
	r, _ := checkpointed(t)

	r.startAgain()
	r.letPass(200 * clock.Millisecond)

	require.Empty(t, r.sentKind(message.KindFetch))
}

// Spec R2: the root lies on every chain, so a tip that is still there ends no PREPAREs, however far low has moved.
func TestTipAtTheRootExtendsToAnyChain(t *testing.T) {
	r, chain := checkpointed(t)
	r.disk[len(r.disk)-1].State.Tip = r.w.root
	r.startAgain()

	r.receiveProposal(chain[8])
	r.finishTurn()

	require.Equal(t, []message.Point{chain[8].Point}, r.votedFor(message.KindPrepare))
}

// startFrom calls core.New for the replica with a stable checkpoint, a CC that may be nil, and logged blocks.
func (r *lone) startFrom(low block, cc *message.CommitCert, blocks ...block) (*core.Core, error) {
	cfg := r.w.cfg
	cfg.Self = message.ReplicaID(r.id)
	log := core.Restored{Now: r.now, State: core.HardState{Low: low.Point}, Executed: core.Executed{Seq: low.Seq}, Commit: cc}
	for _, b := range blocks {
		payload, err := message.ParseBatch(b.body.Raw)
		require.NoError(r.t, err)
		log.Blocks = append(log.Blocks, core.RestoredBlock{Parent: b.body.Parent, Block: message.Block{Header: b.body.Header, Payload: payload}})
	}
	return core.New(cfg, log)
}

// Spec D1: a restart loads no blocks up to the stable checkpoint.
func TestBlocksUpToLowAreNotRestored(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksFromRoot("a", 9)

	c, err := r.startFrom(chain[7], nil, chain...)

	require.NoError(t, err)
	require.Equal(t, 1, c.BlocksKnown())
}

// New accepts a block of which its caller has restored only the header.
func TestBlockWithoutPayloadIsRestored(t *testing.T) {
	r := newLone(t, 4, 3)
	body := r.block(0, r.root(), "a").body
	blocks := []core.RestoredBlock{{Parent: body.Parent, Block: message.Block{Header: body.Header}}}

	c, err := core.New(r.w.cfg, core.Restored{Now: r.now, Blocks: blocks})

	require.NoError(t, err)
	require.Equal(t, 1, c.BlocksKnown())
}

// Spec R2: a replica does not start from a log whose CC does not extend its stable checkpoint.
func TestCommitCertOffTheStableChainIsRefused(t *testing.T) {
	r := newLone(t, 4, 3)
	low, other := r.blocksFromRoot("a", 8)[7], r.blocksFromRoot("b", 9)[8]

	_, err := r.startFrom(low, r.commitCert(0, other, 0, 1, 2), other)

	require.ErrorIs(t, err, core.ErrRestored)
}

// Spec N4, R2: a restarted replica repeats its last COMMIT only if its log has the PC of that view.
func TestCommitIsNotRepeatedWithoutItsCertificate(t *testing.T) {
	for lostFrom, commits := range []int{0, 0, 1} {
		r := newLone(t, 4, 3)
		a := r.block(0, r.root(), "a")
		r.commitBlocks(a)
		r.receive(1, r.newView(1, r.prepareCert(0, a, 0, 1, 2), 0, 1, 2))
		r.receive(1, prepareFor(1, 1, a))
		r.receive(2, prepareFor(1, 1, a))
		r.finishTurn()
		r.crash(0)
		r.disk = slices.DeleteFunc(r.disk, func(rec core.Record) bool {
			pc, ok := rec.Message.(*message.PrepareCert)
			return ok && int(pc.View) >= lostFrom
		})

		r.startAgain()

		require.Len(t, r.sentKind(message.KindCommit), commits, "without the PCs from view %d on", lostFrom)
	}
}

// Spec R6: a replica with a new log sends no PREPARE before its first hard state is durable.
func TestFirstPrepareOfANewLogWaitsForTheDisk(t *testing.T) {
	r := newLone(t, 4, 3)
	r.startOnNewLog(false)
	r.core.Tick(r.now)
	r.finishTurn()
	r.receivePongs(1, 2)
	r.receiveProposal(r.block(0, r.root(), "a"))

	r.turn()
	require.Empty(t, r.sentKind(message.KindPrepare))

	r.sync()
	require.Len(t, r.sentKind(message.KindPrepare), 1)
}

// Spec R6: a new log explains no vote, not even a PREPARE of view 0. The error names the first one.
func TestNewLogExplainsNoVote(t *testing.T) {
	r := newLone(t, 4, 3)
	r.startOnNewLog(false)
	cc := &message.CommitCert{Votes: []message.CertVote{{Signer: 3, Seq: 2}}}

	shown, e := r.core.Recall(&message.Blocks{Prepare: &message.Prepare{Seq: 1, Signer: 3}, Commit: cc})

	require.Equal(t, 2, shown)
	require.Equal(t, &core.ForgottenError{Kind: message.KindPrepare, Seq: 1}, e)
}

// lostOneBlock returns a replica that has sent a COMMIT for the first of two blocks, and has restarted without it.
func lostOneBlock(t *testing.T) (*lone, []block) {
	r := newLone(t, 4, 3)
	chain := r.blocksFromRoot("a", 2)
	r.commitBlocks(chain[0])
	r.crashAndLose(1, 1)
	return r, chain
}

// Spec R2: when lost blocks are back, the withheld COMMIT is not sent if they are decided, or if a higher one is sent.
func TestWithheldCommitMayBeObsolete(t *testing.T) {
	r, chain := lostOneBlock(t)
	r.decideBlocks(chain[0])
	require.Empty(t, r.votedFor(message.KindCommit))

	r, chain = lostOneBlock(t)
	r.commitBlocks(chain...)
	require.Equal(t, []message.Point{chain[1].Point}, r.votedFor(message.KindCommit))
}

// Spec R2, V2: if the target view has risen while blocks were lost, the replica signs a VIEW-CHANGE for the new target.
func TestWithheldViewChangeIsForTheTarget(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	r.commitBlocks(a)
	r.receive(1, r.leaveWith(1, 2))
	r.finishTurn()
	r.crashAndLose(1, 1)
	r.receiveChanges(2, nil, 1, 2)

	r.receiveBodies(a)
	r.finishTurn()

	require.EqualValues(t, 2, r.sentKind(message.KindViewChange)[0].(*message.ViewChange).View)
}

// Spec R2: a primary with lost blocks builds no NEW-VIEW, even if a peer returns its earlier VIEW-CHANGE.
func TestReturnedViewChangeVouchesForNoLostBlocks(t *testing.T) {
	r := newLone(t, 4, 1)
	a := r.block(0, r.root(), "a")
	pc := r.prepareCert(0, a, 0, 2, 3)
	r.commitBlocks(a)
	r.receive(2, r.leaveWith(2, 3))
	r.finishTurn()
	r.crashAndLose(1, 1)

	r.receive(2, &message.Leave{View: 1, Changes: []message.ViewChange{*r.viewChange(1, 1, pc)}})
	r.receiveChanges(1, pc, 0, 2)
	r.finishTurn()

	require.Empty(t, r.sentKind(message.KindNewView))
}

// Spec R2, V5: after a decision in a later view, a lost block whose body has not come back is not logged.
func TestHeaderOfALostBlockIsNotLogged(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksFromRoot("a", 2)
	r.commitBlocks(chain...)
	r.crashAndLose(2, 2)
	r.receive(0, headerOnly(chain[1]))

	r.receive(0, r.commitCert(1, chain[0], 0, 1, 2))
	r.finishTurn()

	require.Len(t, r.written(core.RecordBlock), 1)
}

// Spec R2, N9: lost blocks that are decided come by the ordinary pull of bodies, which starts below them.
func TestLostDecidedBlocksNeedNoPullOfTheirOwn(t *testing.T) {
	r, chain := lostOneBlock(t)
	r.receive(0, headerOnly(chain[0]))
	r.receive(0, r.commitCert(0, chain[0], 0, 1, 2))

	r.letPass(100 * clock.Millisecond)

	pulls, _ := r.pullsSent()
	require.Equal(t, []*message.Fetch{{From: r.w.root, Want: chain[0].Point, Bodies: true}}, pulls)
}

// Spec R2, N9: a PC above the window is not pulled before the window has moved.
func TestLostBlocksAboveTheWindowWait(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksFromRoot("a", 17)
	r.decideBlocks(chain[:8]...)
	r.receive(0, r.stableAt(chain[7], 0))
	r.commitBlocks(chain[8:]...)
	r.crashAndLose(1, 17)

	r.letPass(100 * clock.Millisecond)

	pulls, _ := r.pullsSent()
	require.Equal(t, []*message.Fetch{{From: r.w.root, Want: chain[7].Point, Bodies: true}}, pulls)
}

// Spec R4: a learner reports no PC, so it does not pull the lost blocks of one.
func TestLearnerPullsNoLostBlocks(t *testing.T) {
	r := newLone(t, 4, 3)
	r.commitBlocks(r.block(0, r.root(), "a"))
	r.learner = true

	r.crashAndLose(1, 1)
	r.letPass(100 * clock.Millisecond)

	require.Empty(t, r.sentKind(message.KindFetch))
}
