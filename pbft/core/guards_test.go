package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec N3, N4: a replica gives up its chain only for a quorum of PREPAREs that have its base and lie on one other
// chain. A quorum is seven of ten.
func TestOtherChainNeedsAQuorumWithOneBase(t *testing.T) {
	type vote struct {
		base  message.Seq
		block string
	}
	for name, c := range map[string]struct {
		six      vote
		more     []vote
		switches bool
	}{
		"one base":                     {vote{0, "a"}, []vote{{0, "a"}}, true},
		"one vote for a descendant":    {vote{0, "a"}, []vote{{0, "child"}}, true},
		"one vote with another base":   {vote{0, "a"}, []vote{{1, "a"}}, false},
		"all votes with another base":  {vote{1, "a"}, []vote{{1, "a"}}, false},
		"one vote on a third chain":    {vote{0, "a"}, []vote{{0, "third"}}, false},
		"a third chain, and two bases": {vote{0, "a"}, []vote{{0, "third"}, {1, "a"}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLone(t, 10, 9)
			own, a := r.block(0, r.root(), "own"), r.block(0, r.root(), "a")
			blocks := map[string]block{"a": a, "child": r.block(0, a, "child"), "third": r.block(0, r.root(), "third")}
			r.receiveProposal(own)
			r.receiveBodies(a, blocks["child"], blocks["third"])
			r.finishTurn()

			for i, v := range append([]vote{c.six, c.six, c.six, c.six, c.six, c.six}, c.more...) {
				r.receive(1+i, prepareFor(0, v.base, blocks[v.block]))
			}
			next := r.block(0, own, "next")
			r.receiveProposal(next)
			r.finishTurn()

			if c.switches {
				require.Equal(t, []message.Point{own.Point}, r.votedFor(message.KindPrepare))
			} else {
				require.Equal(t, []message.Point{own.Point, next.Point}, r.votedFor(message.KindPrepare))
				require.Empty(t, r.votedFor(message.KindCommit))
			}
		})
	}
}

// Spec N1, N8: only the primary's PREPARE with the view's base chooses the local chain.
func TestOnlyThePrimarysPrepareSignsABlock(t *testing.T) {
	for name, vote := range map[string]func(r *lone, b block){
		"a backup's PREPARE":        func(r *lone, b block) { r.receive(1, prepareFor(0, 0, b)) },
		"the primary's COMMIT":      func(r *lone, b block) { r.receive(0, commitFor(0, b)) },
		"a PREPARE of another base": func(r *lone, b block) { r.receive(0, prepareFor(0, 1, b)) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newLone(t, 4, 3)
			a := r.block(0, r.root(), "a")
			r.receiveBodies(a)

			vote(r, a)
			r.finishTurn()

			require.Empty(t, r.votedFor(message.KindPrepare))
			require.Equal(t, 1, r.core.Footprint().Loose, "no signature covers the block")
		})
	}
}

// Spec N1: a block that the other backups have certified is accepted only once the primary's PREPARE covers it.
func TestCertifiedBlockWaitsForThePrimary(t *testing.T) {
	r := newLone(t, 7, 6)
	a := r.block(0, r.root(), "a")
	r.receiveBodies(a)

	for i := 1; i <= 5; i++ {
		r.receive(i, prepareFor(0, 0, a))
	}
	r.finishTurn()

	require.Empty(t, r.votedFor(message.KindPrepare))

	r.receive(0, prepareFor(0, 0, a))
	r.finishTurn()

	require.Equal(t, []message.Point{a.Point}, r.votedFor(message.KindPrepare))
}

// Spec N1: a replica accepts no block in a view that it has left.
func TestNoBlockIsAcceptedAfterLeaving(t *testing.T) {
	r := newLone(t, 4, 3)
	r.receive(1, r.leaveWith(1, 2))

	r.receiveProposal(r.block(0, r.root(), "a"))
	r.finishTurn()

	require.Zero(t, r.progress().Tip.Seq)
	require.Empty(t, r.written(core.RecordBlock))
}

// Spec N1: the primary's header for another of its views is not stored.
func TestHeaderOfAnotherViewIsNotStored(t *testing.T) {
	r := newLone(t, 4, 3)

	r.receiveBodies(r.block(4, r.root(), "a"))

	require.Zero(t, r.core.BlocksKnown())
}

// Spec N8: a vote that arrives after a higher one of its signer does not replace it, even before the view is entered.
func TestLowerVoteDoesNotReplaceAHigherOne(t *testing.T) {
	for _, early := range []bool{false, true} {
		r := newLone(t, 4, 3)
		a := r.block(1, r.root(), "a")
		b := r.block(1, a, "b")
		enter := func() {
			r.receive(1, r.newView(1, nil, 0, 1, 2))
			r.receiveProposal(a)
			r.receiveProposal(b)
			r.finishTurn()
		}
		if !early {
			enter()
		}

		r.receive(2, prepareFor(1, 0, b))
		r.receive(2, prepareFor(1, 0, a))
		if early {
			enter()
		}
		r.finishTurn()

		require.Equal(t, []message.Point{b.Point}, r.votedFor(message.KindCommit), "early: %t", early)
	}
}

// Spec V4: a CC for a descendant of another block than the decided one stops the replica, which then does nothing.
func TestConflictingDecisionHalts(t *testing.T) {
	r := newLone(t, 4, 3)
	a, b := r.block(0, r.root(), "a"), r.block(0, r.root(), "b")
	c := r.block(0, b, "c")
	r.receiveBodies(a, b, c)
	r.receive(0, r.commitCert(0, a, 0, 1, 2))

	r.receive(0, r.commitCert(0, c, 0, 1, 2))
	r.receive(1, r.leaveWith(1, 2))
	r.core.Tick(r.now.Add(60 * clock.Second))
	out := r.core.Output()

	require.ErrorAs(t, out.Fault, new(*core.ForkedError))
	require.Empty(t, out.Send)
	require.Empty(t, out.Execute)
	require.Zero(t, out.Deadline)
}

// Spec V4: a NEW-VIEW whose base conflicts with a decision of the same view is stale, and is no proof of a fork.
func TestStaleNewViewIsIgnored(t *testing.T) {
	r := newLone(t, 4, 3)
	a, b := r.block(0, r.root(), "a"), r.block(0, r.root(), "b")
	r.receiveBodies(a)
	r.receive(0, r.commitCert(1, a, 0, 1, 2))

	r.receive(1, r.newView(1, r.prepareCert(0, b, 0, 1, 2), 0, 1, 2))
	r.finishTurn()

	require.NoError(t, r.fault)
	require.Zero(t, r.progress().View)
}

// Spec R2: a voter does not lead a view on a NEW-VIEW under its own key that it does not remember.
func TestOwnNewViewIsNotEntered(t *testing.T) {
	r := newLone(t, 4, 1)
	m := r.newView(1, nil, 0, 2, 3)
	r.sign(1, m)

	r.script.receive(0, 1, m)

	require.Zero(t, r.progress().View)
}

// Spec V1: a relayed SUSPECT counts only for its signer, and a replica that leaves relays the SUSPECT of each signer.
func TestRelayedSuspectsCountOnceEach(t *testing.T) {
	r := newLone(t, 4, 3)

	r.receive(1, r.leaveWith(1))

	require.Zero(t, r.progress().Target)

	r.receive(1, r.leaveWith(1, 2))
	r.finishTurn()

	require.ElementsMatch(t, r.leaveWith(1, 2).Suspects, r.sentKind(message.KindLeave)[0].(*message.Leave).Suspects)
}

// Spec V1: a delayed SUSPECT of an earlier view does not withdraw its signer's newer one.
func TestOlderSuspectWithdrawsNothing(t *testing.T) {
	r := newLone(t, 4, 3)
	r.receive(0, &message.Suspect{View: 1})

	r.receive(0, &message.Suspect{View: 0})
	r.receive(1, &message.Suspect{View: 1})

	require.EqualValues(t, 2, r.progress().Target)
}

// Spec V2, E1: two VIEW-CHANGEs of one view convict their signer even if only the rank or only the digest differs.
func TestTwoReportsConvict(t *testing.T) {
	for name, second := range map[string]*message.ViewChange{
		"rank":   {View: 1, Rank: message.Rank{Seq: 2}, Chain: message.Digest{1}},
		"digest": {View: 1, Rank: message.Rank{Seq: 1}, Chain: message.Digest{2}},
	} {
		r := newLone(t, 4, 3)
		r.receive(2, &message.ViewChange{View: 1, Rank: message.Rank{Seq: 1}, Chain: message.Digest{1}})

		r.receive(2, second)
		r.finishTurn()

		require.Len(t, r.written(core.RecordEvidence), 1, name)
	}
}

// Spec R2: after a graceful stop, a replica goes on from its undecided tip once it has durably revoked that record.
func TestGracefulRestartPreparesAgain(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	b := r.block(0, a, "b")
	r.receiveProposal(a)
	r.finishTurn()
	r.stop()

	r.boot(false)
	r.receiveProposal(b)
	r.turn()

	require.NotContains(t, r.votedFor(message.KindPrepare), b.Point, "the log still claims a graceful stop")

	r.finishTurn()

	require.Contains(t, r.votedFor(message.KindPrepare), b.Point)
}

// Spec N7: the only member of a cluster sends nothing before the sync.
func TestOnlyMemberSendsNothingEarly(t *testing.T) {
	r := newLone(t, 1, 0)

	r.submit("a")
	out := r.core.Output()

	require.NotEmpty(t, out.Sign)
	require.Empty(t, out.Early)
}

// Spec R6: a certificate with this replica's COMMIT above its highest PC stops it, also in later starts.
func TestForgottenCommitHaltsPermanently(t *testing.T) {
	r := newLone(t, 4, 3)
	r.w.cfg.Recall, r.w.cfg.Self = true, 3
	r.boot(true)
	a := r.block(0, r.root(), "a")
	r.receiveProposal(a)
	r.receive(1, prepareFor(0, 0, a))
	r.finishTurn()

	r.receive(1, r.commitCert(0, r.block(0, a, "b"), 0, 1, 3))
	r.finishTurn()
	_, err := core.New(r.w.cfg, core.Assemble(r.disk, r.w.root))

	require.ErrorAs(t, r.fault, new(*core.ForgottenError))
	require.ErrorAs(t, err, new(*core.ForgottenError))
}

// Spec G8: a replica does not start with the members of an earlier epoch than its hard state's.
func TestHardStateOfALaterEpochIsRefused(t *testing.T) {
	r := newLone(t, 4, 0)

	_, err := core.New(r.w.cfg, core.Restored{State: core.HardState{Epoch: 1}})

	require.ErrorIs(t, err, core.ErrRestored)
}

// Spec R7: a start from a snapshot neither lowers a vote nor invents a COMMIT.
func TestStartAtKeepsHigherVotes(t *testing.T) {
	high := message.Point{Seq: 9, Chain: message.Digest{9}}
	for _, commit := range []message.Point{{}, high} {
		r := core.Restored{State: core.HardState{Tip: high, Commit: commit}}
		snapshot := message.Point{Seq: 8, Chain: message.Digest{8}}

		r.StartAt(snapshot, nil)

		require.Equal(t, core.HardState{Tip: high, Commit: commit, Low: snapshot}, r.State)
	}
}

// Spec N7: drivers skip empty outputs, so any single duty must make an output count.
func TestOutputWithOneDutyIsNotEmpty(t *testing.T) {
	for _, o := range []core.Output{
		{Sign: make([]message.Signed, 1)},
		{Early: make([]core.Outgoing, 1)},
		{Execute: make([]core.Decided, 1)},
		{Answer: make([]message.Request, 1)},
		{Busy: make([]message.Request, 1)},
		{Evidence: make([]*message.Evidence, 1)},
	} {
		require.False(t, o.Empty(), "%+v", o)
	}
}

// Spec N6, G8: a block does not skip the sync because of a COMMIT of another epoch, or of another replica.
func TestForeignCommitReleasesNoBlock(t *testing.T) {
	for commit, released := range map[*message.Commit]int{
		{Epoch: 1, Seq: 9, Signer: 3}: 1,
		{Epoch: 0, Seq: 9, Signer: 3}: 0,
		{Epoch: 1, Seq: 9, Signer: 2}: 0,
	} {
		release := core.NewRelease(3, false, &core.Restored{})
		release.Take(core.Output{Send: []core.Outgoing{{All: true, Msg: commit}}})
		release.Write()
		release.Written(true)

		now := release.Take(core.Output{
			Persist: []core.Record{{Kind: core.RecordCommit, Message: &message.CommitCert{Epoch: 1, Seq: 9}}},
			Execute: []core.Decided{{Point: message.Point{Seq: 9}}},
		})

		require.Len(t, now.Execute, released, "%+v", commit)
	}
}

// Spec N4: a quorum of PREPAREs yields no PC while the replica holds none of the blocks.
func TestNoCertificateWithoutAHeldBlock(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	r.receiveHeadersOf(a)

	r.receiveFromEach(prepareFor(0, 0, a), 0, 1, 2)
	r.finishTurn()

	require.Empty(t, r.written(core.RecordPrepare))
}

// Spec D1: a backup may supply a body only once a signature covers its header. Nothing else would bound such bodies.
func TestBackupSuppliesOnlyCoveredBodies(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	r.receiveHeadersOf(a)

	r.receive(1, a.body)
	require.Zero(t, r.core.Footprint().Bytes)

	r.receive(0, prepareFor(0, 0, a))
	r.receive(1, a.body)
	require.Positive(t, r.core.Footprint().Bytes)
}

// Spec D1: the limit on uncovered blocks counts each of them once, and no covered one. A count that is too high would
// drop correct proposals, and one that is too low would let a faulty primary use up memory.
func TestUncoveredBlocksAreCountedExactly(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksFromRoot("a", 9)
	requireLoose := func(blocks, bytes int) {
		t.Helper()
		_, loose, looseBytes := r.core.Footing()
		require.Equal(t, []int{blocks, bytes}, []int{loose, looseBytes})
	}
	r.receiveBodies(chain[8])
	bytes := r.core.Footprint().Bytes

	r.receiveBodies(chain[8])
	requireLoose(1, bytes)

	r.receiveHeadersOf(chain[:8]...)
	r.receive(0, prepareFor(0, 0, chain[7]))
	r.decideBlocks(chain[:8]...)
	requireLoose(1, bytes)

	r.receive(0, r.stableAt(chain[7], 0))
	requireLoose(1, bytes)
}

// Spec N7: a CC that follows another record does not free a message from waiting for that record.
func TestCommitCertHidesNoEarlierRecord(t *testing.T) {
	release := core.NewRelease(3, false, &core.Restored{})
	release.Take(core.Output{
		Persist: []core.Record{{Kind: core.RecordState}, {Kind: core.RecordCommit, Message: &message.CommitCert{}}},
		Send:    []core.Outgoing{{All: true, Msg: &message.Commit{}}},
	})

	_, sync := release.Write()

	require.True(t, sync)
}

// Spec V4, V5: a base replaces the replica's block of the same height, so a proposal that extends that block gets no
// vote.
func TestBaseReplacesABlockOfItsHeight(t *testing.T) {
	r := newLone(t, 4, 3)
	abandoned, base := r.block(0, r.root(), "a"), r.block(0, r.root(), "b")
	r.receiveProposal(abandoned)
	r.finishTurn()
	r.enterWithBase(1, base)
	child := r.block(1, abandoned, "c")

	r.receiveBodies(child)
	r.receive(1, prepareFor(1, base.Seq, child))
	r.finishTurn()

	require.Equal(t, []message.Point{abandoned.Point, base.Point}, r.votedFor(message.KindPrepare))
}
