package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec V5: view after view fills its window and fails. The abandoned blocks of all views together stay within the byte
// limit, and the cluster continues once the network recovers.
func TestAbandonedBlocksAreBoundedOverViews(t *testing.T) {
	s := play(t, "new n=4 interval=8 bytes=1000 cap=1s", "submit 0 z", "run", "expect all decided=1",
		"submit 0 a b c d e f g h", "submit 1 a b c d e f g h")
	s.mute = append(s.mute, func(from, _ int, m message.Message) bool {
		p, ok := m.(*message.Prepare)
		return ok && from != int(p.View)%4 // only the primary's PREPARE arrives
	})
	s.runUntil(func() bool { return false }, 40*clock.Second)
	require.Greater(t, s.hosts[3].core.Status().View, message.View(8))
	logged := 0
	for _, r := range s.hosts[3].disk {
		if r.Kind == core.RecordBlock {
			logged += int(r.Block.Header.PayloadSize)
		}
	}
	require.Greater(t, logged, 2000, "the limit was not reached")
	require.LessOrEqual(t, logged, (4+1)*1000+500)
	s.play(t, "unmute", "run in=20s decided=9")
}

// Spec V1: a replica that suspects the primary broadcasts a SUSPECT and continues to vote.
func TestSuspectingReplicaVotesOn(t *testing.T) {
	s := play(t, "new n=4", "mute 3->0 REQUESTS", "mute 3->1,2 REQUESTS", "submit 3 x", "run in=600ms", "expect 3 suspects=1 target=0!",
		"submit 0 a", "run", "expect all decided=1", "expect 3 prepares=1! commits=1!")
	m := s.hosts[3].sentKind(message.KindSuspect)[0].(*message.Suspect)
	require.Zero(t, m.View)
	require.Zero(t, m.Decided)
}

// Spec V1: while its suspicion stands, a replica signs a new SUSPECT with its current decided seq, at most once per
// retransmission interval.
func TestSuspectIsSignedAnew(t *testing.T) {
	s := play(t, "new n=4 term=3s overstay=0,1,2")
	s.play(t, "load 0 every=250ms in=4250ms")
	s.hosts[3].sent = nil

	s.play(t, "submit 0 a")
	s.play(t, "run in=510ms")

	list := s.hosts[3].sentKind(message.KindSuspect)
	require.EqualValues(t, 18, list[len(list)-1].(*message.Suspect).Decided)
	require.LessOrEqual(t, len(list), 1+8, "more than one in 62.5 ms")
	require.GreaterOrEqual(t, len(list), 6)
}

// Spec V1: a SUSPECT that came directly from its signer counts for one timeout after its last arrival.
func TestSuspectLapses(t *testing.T) {
	play(t, "new n=4 byz=2,3", "byz 3 SUSPECT to=1", "run", "run in=600ms", "byz 2 SUSPECT to=1", "run", "expect 1 target=0!",
		"byz 3 SUSPECT to=1", "run", "expect 1 target=1")
}

// Spec V1: SUSPECTs in a LEAVE count regardless of their age and decided seq. Only replica 1 receives two SUSPECTs, and
// its LEAVE makes all replicas change the view.
func TestLeaveTakesAllAlong(t *testing.T) {
	play(t, "new n=4 interval=2 byz=2,3", "submit 0 a b c d e f", "run", "byz 2 SUSPECT decided=0 to=1", "byz 3 SUSPECT decided=0 to=1", "run",
		"expect all view=1!")
}

// Spec V1: a VIEW-CHANGE still counts after many timeouts.
func TestViewChangeDoesNotLapse(t *testing.T) {
	play(t, "new n=4 byz=2,3", "byz 3 VIEW-CHANGE view=1 to=1", "run", "run in=20s", "expect 1 target=0!", "byz 2 VIEW-CHANGE view=1 to=1",
		"run", "expect 1 target=1")
}

// Spec V1: a replica moves to the highest view that a weak quorum asks for. With f = 2 and requests for views 2, 6 and
// 9, that is view 2. A SUSPECT of view 2 asks for view 3.
func TestLargestViewThatWeakPowerAsksFor(t *testing.T) {
	s := play(t, "new n=7 byz=4,5,6", "byz 4 VIEW-CHANGE view=9 to=2", "byz 5 VIEW-CHANGE view=6 to=2", "run", "expect 2 target=0!",
		"byz 6 VIEW-CHANGE view=2 to=2", "deliver 6->2", "expect 2 target=2!", "byz 6 SUSPECT view=2 to=2", "deliver 6->2", "expect 2 target=3!")
	s.cut[2] = 9
}

// Spec V1: all replicas leave the view at once on evidence that its primary has equivocated.
func TestProofEndsTheView(t *testing.T) {
	t.Run("two chains", func(t *testing.T) {
		s := play(t, "new n=4 byz=0", "byz 0 propose on=root op=a", "byz 0 propose on=root op=b", "byz 0 PREPARE at=a to=1",
			"byz 0 PREPARE at=b to=1", "run", "expect 1,2,3 view=1!")
		require.Equal(t, message.EvidencePrepareFork, s.hosts[2].written(core.RecordEvidence)[0].Evidence.Kind)
	})
	t.Run("two bases", func(t *testing.T) {
		s := play(t, "new n=4 byz=0", "crash 0", "byz 0 propose on=root op=a", "byz 0 PREPARE at=a", "run", "byz 0 PREPARE at=a base=1 to=3",
			"run", "expect 1,2,3 view=1!")
		require.Equal(t, message.EvidenceBase, s.hosts[1].written(core.RecordEvidence)[0].Evidence.Kind)
	})
	t.Run("two NEW-VIEWs", func(t *testing.T) {
		s := play(t, "new n=4 byz=0,1", "crash 0", "crash 1", "byz 0 VIEW-CHANGE view=1", "run", "byz 1 VIEW-CHANGE view=1",
			"byz 1 NEW-VIEW view=1 from=0,2,3 to=2", "run", "expect 2 view=1 target=1!", "byz 1 NEW-VIEW view=1 from=1,2,3 to=2", "run",
			"expect 2,3 target=2")
		require.Equal(t, message.EvidenceNewView, s.hosts[3].written(core.RecordEvidence)[0].Evidence.Kind)
	})
}

// Spec V1: the primary of view 1 sends replicas 2 and 3 NEW-VIEWs with different bases. Each sees a PREPARE with
// another base, asks its signer for the NEW-VIEW, and convicts the primary.
func TestTwoBasesFindTheirProof(t *testing.T) {
	s := play(t, "new n=4 byz=0,1", "mute 1,2,3->0,1,2 PREPARE", "mute 3->* COMMIT", "submit 0 a", "run", "expect 2 certified=0!", "expect 3 certified=1",
		"crash 0", "crash 1", "byz 0 VIEW-CHANGE view=1", "byz 1 VIEW-CHANGE view=1", "run", "unmute", "byz 1 NEW-VIEW view=1 from=0,1,2 to=2",
		"byz 1 NEW-VIEW view=1 from=0,1,3 to=3", "run", "run in=200ms who=2,3 target=2")
	require.Equal(t, message.EvidenceNewView, s.hosts[2].written(core.RecordEvidence)[0].Evidence.Kind)
}

// Spec V1: evidence about another view does not end the current one.
func TestProofForAnotherViewDoesNothing(t *testing.T) {
	play(t, "new n=4 byz=1", "crash 1", "submit 0 a", "run", "byz 1 PREPARE view=1 base=0 at=a", "byz 1 PREPARE view=1 base=1 at=a", "run",
		"expect 0,2,3 view=0! target=0!")
}

// Spec V1: the primary's own SUSPECT is no resignation, and counts like any other.
func TestPrimarysSuspectIsNoResignation(t *testing.T) {
	play(t, "new n=4 byz=0", "byz 0 SUSPECT", "run", "expect all view=0! target=0!")
}

// Spec V1: the primary of view 1 resigns before that view becomes the target. The replicas skip view 1 when they get
// there.
func TestEarlyResignationCounts(t *testing.T) {
	play(t, "new n=4 byz=0,1", "byz 1 VIEW-CHANGE view=2", "run", "expect 2,3 view=0! target=0!", "byz 0 VIEW-CHANGE view=1", "run",
		"expect 2,3 view=2!")
	// The same holds if SUSPECTs end view 0 and no other VIEW-CHANGE arrives.
	s := play(t, "new n=4 byz=0,1", "byz 1 VIEW-CHANGE view=2 to=2", "run", "mute *->2 VIEW-CHANGE", "mute *->2 LEAVE", "byz 0 SUSPECT to=2", "byz 1 SUSPECT to=2")
	s.deliver(0, 2, anything, false)
	s.deliver(1, 2, anything, false)
	s.play(t, "expect 2 view=0! target=2!")
}

// Spec V2: a VIEW-CHANGE reports at least what its signer has committed, and the PC is sent only to the next primary.
func TestReportOfWhatIsHeld(t *testing.T) {
	s := play(t, "new n=4", "mute *->* COMMIT", "submit 0 a b", "run", "crash 0", "run in=510ms")
	vc := s.hosts[3].sentKind(message.KindViewChange)[0].(*message.ViewChange)
	require.Equal(t, message.Rank{Seq: 2}, vc.Rank)
	require.Equal(t, s.at("b").Chain, vc.Chain)
	for _, o := range s.hosts[3].sent {
		if o.Msg.Kind() == message.KindPrepareCert {
			require.False(t, o.All)
			require.EqualValues(t, 1, o.To)
		}
	}
	require.NotEmpty(t, s.hosts[3].sentKind(message.KindPrepareCert))
}

// Spec V2: a replica without a PC reports the epoch's root.
func TestReportOfTheRoot(t *testing.T) {
	s := play(t, "new n=4", "crash 0", "submit 1 a", "submit 2 a", "run in=510ms")
	vc := s.hosts[3].sentKind(message.KindViewChange)[0].(*message.ViewChange)
	require.Equal(t, message.Rank{}, vc.Rank)
	require.Equal(t, s.root.Chain, vc.Chain)
}

// Spec V2: a VIEW-CHANGE that claims a rank without sending its PC does not delay the view change.
func TestRankWithoutCertificateHoldsNobodyUp(t *testing.T) {
	play(t, "new n=4 byz=3", "crash 3", "submit 0 a", "run", "byz 3 VIEW-CHANGE view=1 rank=0 at=a", "mute 3->*", "crash 0", "submit 1 b",
		"submit 2 b", "restart 0", "run in=2s who=0,1,2 view=1", "run in=2s who=0,1,2 decided=2")
}

// Spec V2, D1: only the highest VIEW-CHANGE of each peer is kept, and an older one is dropped.
func TestOldViewChangeIsDropped(t *testing.T) {
	s := play(t, "new n=4 byz=2,3", "byz 3 VIEW-CHANGE view=5 to=1", "byz 3 VIEW-CHANGE view=2 to=1", "run")
	require.EqualValues(t, 1, s.hosts[1].core.Status().Stats.Drops[core.DropOldView])
}

// Spec V3: the new primary sends a NEW-VIEW only after it has left the old view itself. Its own VIEW-CHANGE is logged
// first, and is part of the NEW-VIEW.
func TestPrimaryIsAmongThoseThatAsk(t *testing.T) {
	s := play(t, "new n=7 byz=0,5,6", "crash 0", "crash 5", "crash 6", "byz 5 VIEW-CHANGE view=1 to=1", "byz 6 VIEW-CHANGE view=1 to=1", "run",
		"expect 1 target=0!")
	require.Empty(t, s.hosts[1].sentKind(message.KindNewView))
	s.play(t, "byz 0 VIEW-CHANGE view=1 to=1", "run", "expect 1,2,3,4 view=1")
	nv := s.hosts[1].sentKind(message.KindNewView)[0].(*message.NewView)
	require.Contains(t, signers(nv.Changes), "1")
	require.Less(t, slices.IndexFunc(s.hosts[1].disk, func(r core.Record) bool { return r.Kind == core.RecordChange }),
		slices.IndexFunc(s.hosts[1].disk, func(r core.Record) bool { return r.Kind == core.RecordNewView }))
}

// Spec V3: replicas 0 and 1 vote for block a and lose it in a power failure, and a faulty replica builds a PC from
// their votes. The new primary cannot get the block, waits for the VIEW-CHANGE of replica 2, and starts view 1 without
// a.
func TestNewViewNeedsItsBlocks(t *testing.T) {
	s := play(t, "new n=4 byz=3", "submit 0 a", "turn 0", "deliver 0->1", "turn 1", "byz 3 PREPARE at=a", "byz 3 PC at=a from=0,1,3", "drop *->*",
		"crash 0 keep=none", "crash 1 keep=none", "restart 1", "mute 2->* VIEW-CHANGE", "mute 3->* BLOCKS", "restart 0",
		"byz 3 PC at=a from=0,1,3 to=1", "byz 3 VIEW-CHANGE view=1 at=a", "run in=300ms", "expect 1 target=1! view=0!")
	require.NotZero(t, s.hosts[1].core.Status().Stats.Fetches, "the liar is asked")
	s.play(t, "unmute", "run in=300ms", "expect 0,1,2 view=1!")
	require.Zero(t, s.hosts[1].core.Status().Base.Seq)
}

// Spec V3: replica 2 is the only correct replica that has block a, and the faulty one is silent. The new primary pulls
// the block before it sends the NEW-VIEW.
func TestBlocksForANewViewArePulled(t *testing.T) {
	s := play(t, "new n=4 byz=3", "mute *->1 PRE-PREPARE,BODY,BLOCKS", "byz 3 PREPARE at=a", "submit 0 a", "turn 0", "deliver 0->2", "turn 2", "deliver *->2",
		"byz 3 PREPARE at=a to=2", "mute 3->*", "deliver 3->2", "turn 2", "sync 2", "drop *->*", "mute *->* PREPARE,COMMIT",
		"crash 0 keep=none", "restart 0", "run in=300ms")
	require.EqualValues(t, 1, s.hosts[2].core.Status().Prepare.Seq)
	require.EqualValues(t, 1, s.hosts[1].core.Status().Target)
	require.Zero(t, s.hosts[1].core.Status().View)
	s.play(t, "unmute", "mute 3->*", "run in=300ms who=0,1,2 view=1", "run in=300ms who=0,1,2 decided=1")
	require.Equal(t, s.at("a"), s.hosts[1].core.Status().Base)
}

// Spec V3: if a weak quorum reports a PC, a correct replica has its blocks. The new primary starts the view without
// waiting for them.
func TestWeakPowerVouchesForBlocks(t *testing.T) {
	s := play(t, "new n=4", "mute *->1 PRE-PREPARE,BODY,BLOCKS", "mute *->* COMMIT", "submit 0 a", "run in=100ms", "expect 2,3 certified=1",
		"crash 0", "restart 0", "run in=300ms", "expect 1 view=1!")
	require.Equal(t, s.at("a"), s.hosts[1].core.Status().Base)
}

// Spec V3: a NEW-VIEW holds one PC, however many blocks are inherited.
func TestNewViewHoldsOneCertificate(t *testing.T) {
	s := play(t, "new n=4 interval=16", "mute *->* COMMIT", "submit 0 a b c d e f g h", "run", "crash 0", "run in=600ms who=1,2,3 view=1")
	nv := s.hosts[1].sentKind(message.KindNewView)[0].(*message.NewView)
	require.Len(t, nv.Changes, 3)
	require.Equal(t, s.at("h"), nv.Cert.Point())
	require.LessOrEqual(t, len(nv.Cert.Votes), 3)
}

// Spec V1: f faulty replicas cannot cause a view change.
func TestLiarsReplaceNoPrimary(t *testing.T) {
	s := play(t, "new n=7 byz=5,6", "byz 5 SUSPECT", "byz 6 VIEW-CHANGE view=9", "run")
	require.Zero(t, s.hosts[0].core.Status().Target, "they have replaced it")
	s.play(t, "submit 0 a", "run", "expect all view=0! target=0! decided=1")
}

// Spec V1, V4: a partition isolates the primary with one backup, and the others change the view. The old primary
// decides nothing meanwhile, and proposes nothing in its old view after the partition heals.
func TestPrimaryThatWasCutOff(t *testing.T) {
	s := play(t, "new n=7", "submit 0 a", "run", "cut 0,1|2,3,4,5,6", "submit 0 b", "submit 2 c", "run in=5s who=2,3,4,5,6 decided=2 view=2",
		"expect 0,1 view=0! decided=1!")
	before := len(s.hosts[0].sentKind(message.KindPrePrepare))
	s.play(t, "heal", "run in=1s", "submit 0 d", "run in=1s")
	for _, m := range s.hosts[0].sentKind(message.KindPrePrepare)[before:] {
		require.NotZero(t, m.(*message.PrePrepare).Header.View, "it goes on in its old view")
	}
	s.play(t, "expect all view=2 decided=4")
}

// Spec V4: a replica ignores a NEW-VIEW below its target view.
func TestNewViewBelowTheTargetIsIgnored(t *testing.T) {
	s := play(t, "new n=4 byz=2,3", "mute *->1 NEW-VIEW", "byz 2 VIEW-CHANGE view=2", "byz 3 VIEW-CHANGE view=2", "run", "expect 0 view=2!",
		"expect 1 view=0! target=2!", "byz 2 VIEW-CHANGE view=4 to=1", "byz 3 VIEW-CHANGE view=4 to=1", "run", "expect 1 target=4!")
	s.transmit(0, 1, s.hosts[2].sentKind(message.KindNewView)[0])
	s.play(t, "run", "expect 1 view=0!")
}

// Spec V4, S1: a replica that has missed the NEW-VIEW gets it from a backup that has entered the view.
func TestNewViewIsPassedOn(t *testing.T) {
	s := play(t, "new n=4 byz=0", "crash 0", "mute 1->3 NEW-VIEW", "submit 2 a", "submit 3 a", "run in=900ms who=1,2,3 view=1", "run in=300ms who=3 decided=1")
	require.NotEmpty(t, s.hosts[2].sentKind(message.KindNewView))
}

// Spec V4: a PREPARE needs only the bodies above the base. Replica 3 lacks the inherited blocks a and b, and votes for
// c.
func TestPrepareAboveTheBaseNeedsNoBodiesBelow(t *testing.T) {
	s := play(t, "new n=4 byz=0", "mute *->3 PRE-PREPARE,BODY,BLOCKS", "mute *->* COMMIT", "submit 0 a b", "run", "unmute", "mute *->3 BLOCKS",
		"mute *->* COMMIT", "crash 0", "submit 1 c", "run in=2s who=1,2,3 view=1", "run", "expect 3 tip=3 executed=0! commits=0!")
	require.EqualValues(t, 3, s.hosts[3].sentKind(message.KindPrepare)[len(s.hosts[3].sentKind(message.KindPrepare))-1].(*message.Prepare).Seq)
}

// Spec V4, R2: replica 3 enters a view late, when its base is already below low. It does not vote for the base and
// continues from low. After a crash it sends no PREPAREs, but still accepts blocks.
func TestBaseBelowTheOwnLow(t *testing.T) {
	play(t, "new n=4 interval=2", "submit 0 a", "run", "mute *->3 NEW-VIEW", "crash 0 keep=all", "restart 0", "run in=100ms who=0,1,2 view=1",
		"submit 1 b c d e", "run in=500ms", "expect 3 view=0! decided=5! stable=4!", "unmute", "run in=500ms", "expect 3 view=1! prepares=1!",
		"crash 3 keep=all", "restart 3", "run", "submit 1 f", "run", "expect 3 tip=6! prepares=0!")
}

// Spec V4: three faulty replicas justify a base that conflicts with a decision of the previous view. The correct
// replica halts and keeps both certificates.
func TestForkedBaseStops(t *testing.T) {
	s := play(t, "new n=4 byz=1,2,3", "submit 0 a", "run", "crash 1", "crash 2", "crash 3", "byz 1 propose view=0 on=root op=b", "byz 1 PREPARE at=b",
		"byz 2 PREPARE at=b", "byz 3 PREPARE at=b", "byz 1 PC view=0 base=0 at=b from=1,2,3")
	for _, i := range []string{"1", "2", "3"} {
		s.play(t, "byz "+i+" VIEW-CHANGE view=1 rank=0 at=b")
	}
	s.play(t, "drop *->* PREPARE,PRE-PREPARE,BODY", "byz 1 NEW-VIEW view=1 from=1,2,3", "run")
	var forked *core.ForkedError
	require.ErrorAs(t, s.hosts[0].fault, &forked)
	require.NotNil(t, forked.Commit)
	require.NotNil(t, forked.Prepare)
	s.violations = nil
}

// Spec V4: two conflicting CCs halt the replica, whatever their views.
func TestForkedDecisionStops(t *testing.T) {
	s := play(t, "new n=4 byz=1,2,3", "submit 0 a", "run", "crash 1", "crash 2", "crash 3", "byz 1 propose view=0 on=root op=b")
	cc := &message.CommitCert{View: 3, Seq: 1, Chain: s.at("b").Chain}
	for i := 1; i < 4; i++ {
		m := &message.Commit{View: 3, Seq: 1, Chain: cc.Chain}
		_, err := s.door.Sign(s.hosts[i].signer, message.ReplicaID(i), m)
		require.NoError(t, err)
		cc.Votes = append(cc.Votes, message.CertVote{Signer: m.Signer, Seq: 1, Sig: m.Sig})
	}
	s.transmit(2, 0, cc)
	s.play(t, "run")
	var forked *core.ForkedError
	require.ErrorAs(t, s.hosts[0].fault, &forked)
	require.Same(t, cc, forked.Conflict)
	s.violations = nil
}

// Spec V5: blocks that a view change abandons stay in memory until the replica has a CC of a later view. They remain in
// the log.
func TestAbandonedBlocksStayUntilALaterCertificate(t *testing.T) {
	s := play(t, "new n=4 interval=8", "submit 0 z", "run", "mute 1,2,3->* PREPARE", "submit 0 a b", "run", "expect all tip=3 certified=1!", "crash 0",
		"mute *->* PREPARE", "run in=510ms who=1,2,3 view=1")
	require.Equal(t, 3, s.hosts[2].core.Footprint().Blocks, "z, a, b")
	s.play(t, "unmute", "run in=1s who=1,2,3 decided=1", "submit 1 y", "run in=1s who=1,2,3 decided=2")
	require.Equal(t, 2, s.hosts[2].core.Footprint().Blocks, "z, y")
	require.Len(t, s.hosts[2].written(core.RecordBlock), 4, "the log keeps them")
}

// Spec V6: the NEW-VIEW timer starts only when a quorum has sent VIEW-CHANGEs for the target view or a later one. When
// it fires, the replica suspects the target view.
func TestNewViewTimerStartsAtQuorum(t *testing.T) {
	s := play(t, "new n=4 byz=2,3", "mute 1->*", "byz 2 VIEW-CHANGE view=4 to=1", "byz 3 SUSPECT view=3 to=1", "run", "expect 1 target=4!",
		"run in=20s", "expect 1 suspects=0!", "byz 3 VIEW-CHANGE view=5 to=1", "run", "run in=9s", "expect 1 suspects=1")
	require.EqualValues(t, 4, s.hosts[1].sentKind(message.KindSuspect)[0].(*message.Suspect).View)
}

// Spec V6: entering a view starts the progress timer at its full length.
func TestEntryArmsAFullTimeout(t *testing.T) {
	play(t, "new n=4 byz=0", "crash 0", "mute 1->* PRE-PREPARE,BODY,PREPARE", "submit 2 a", "run in=400ms", "byz 0 VIEW-CHANGE view=1", "run",
		"expect 1,2,3 view=1", "run in=490ms", "expect 2 suspects=0!", "run in=20ms", "expect 2 suspects=1!")
}

// Spec V7: the primary rotates round-robin over the members.
func TestPrimariesTakeTurns(t *testing.T) {
	s := play(t, "new n=4 byz=2,3")
	for v := 1; v < 6; v++ {
		s.play(t, fmt.Sprintf("byz 2 VIEW-CHANGE view=%d", v), fmt.Sprintf("byz 3 VIEW-CHANGE view=%d", v), "run", fmt.Sprintf("expect 0,1 view=%d", v))
		require.EqualValues(t, v%4, s.hosts[0].core.Status().Primary)
	}
}

// lives maps the two ways in which a process can end to their script verbs.
var lives = map[string]string{"crashed": "crash", "stopped": "stop"}

// Spec V1: only replica 1 receives the primary's resignation, and then restarts. It still passes the resignation on.
func TestReasonsToLeaveAreDurable(t *testing.T) {
	for name, end := range lives {
		t.Run(name, func(t *testing.T) {
			play(t, "new n=4 byz=0", "mute 1->*", "byz 0 VIEW-CHANGE view=1 to=1", "run", "expect 1 target=1! view=0!", "expect 2,3 target=0!",
				end+" 1", "restart 1", "unmute", "mute 1->0 LEAVE,VIEW-CHANGE", "run in=1s", "expect 1,2,3 view=1!")
		})
	}
}

// Spec V1: replica 1 crashes after each record of leaving in turn. After the restart it either knows why it left, or
// has not left.
func TestReasonsToLeaveAreDurableFirst(t *testing.T) {
	for keep := range 6 {
		s := play(t, "new n=4 byz=0", "run", "byz 0 VIEW-CHANGE view=1 to=1", "deliver 0->1", "turn 1", fmt.Sprint("crash 1 keep=", keep), "restart 1",
			"mute 1->0 LEAVE,VIEW-CHANGE", "run in=1s")
		if s.hosts[1].core.Status().Target == 1 {
			s.play(t, "expect 1,2,3 view=1!")
		}
	}
}

// Spec V1: the primaries of two views send their resignations only to replica 2, which restarts. It passes both on.
func TestAllReasonsToLeaveAreDurable(t *testing.T) {
	for name, end := range lives {
		t.Run(name, func(t *testing.T) {
			play(t, "new n=7 byz=0,1", "mute 2->*", "byz 0 VIEW-CHANGE view=1 to=2", "run", "byz 1 VIEW-CHANGE view=2 to=2", "run", "expect 2 target=2! view=0!", "expect 3,4,5,6 target=0!",
				end+" 2", "restart 2", "unmute", "run in=1s", "expect 2,3,4,5,6 view=2!")
		})
	}
}

// Spec V4, E1: a primary signs no NEW-VIEW once a later view has a decision. It would refuse that NEW-VIEW itself, and
// a second one with more reports would convict it. The VIEW-CHANGEs for view 2, some of which report a, reach replica 2
// after view 3 has decided b.
func TestOvertakenPrimarySignsNothing(t *testing.T) {
	s := play(t, "new n=4 byz=1", "mute 1,2,3->1,2,3 PREPARE", "submit 0 a", "run", "expect 0 certified=1!", "expect 1,2,3 certified=0!", "unmute")
	late := func(_, _ int, m message.Message) bool { // only the PREPAREs of the primary of view 1 arrive
		p, ok := m.(*message.Prepare)
		return ok && (p.View == 0 || p.Signer != 1)
	}
	s.mute = append(s.mute, late)
	s.play(t, "mute 0->1 VIEW-CHANGE,PC", "run in=2s who=0,1,2,3 view=1", "run in=20ms", "expect all view=1! tip=1",
		"mute *->2 VIEW-CHANGE,NEW-VIEW,PC", "run in=5s who=0,1,2,3 target=2", "unmute", "mute *->2 VIEW-CHANGE,NEW-VIEW,LEAVE,SUSPECT,PC", "mute 2->* SUSPECT",
		"run in=40s who=0,1,3 view=3 decided=1", "run in=2s who=2 decided=1", "expect 2 target=2! view=1!")
	for _, from := range []int{0, 1, 3} {
		for _, o := range s.hosts[from].sent {
			vc, change := o.Msg.(*message.ViewChange)
			pc, cert := o.Msg.(*message.PrepareCert)
			if change && vc.View == 2 || cert && o.To == 2 && pc.View == 0 {
				s.links[from][2] = append(s.links[from][2], o.Msg)
			}
		}
	}
	s.violations = nil // the oracle mistakes a muted vote for one that was sent
	s.play(t, "deliver 0->2", "deliver 3->2", "turn 2", "sync 2", "deliver 1->2", "turn 2", "sync 2")
	require.Empty(t, s.hosts[2].sentKind(message.KindNewView))
}

// Spec N7, E1: a primary crashes after it has logged its NEW-VIEW and before it has logged the hard state. Its peers
// must never see two different NEW-VIEWs from it.
func TestTornNewViewIsNotShown(t *testing.T) {
	s := play(t, "new n=4 byz=0", "mute 0->*", "submit 1 a", "submit 2 b", "mute *->1 VIEW-CHANGE", "run in=550ms",
		"unmute", "mute 0->*", "tick 2", "tick 3", "turn 2,3", "sync 2,3", "deliver 2,3->1", "turn 1", "crash 1 keep=1", "restart 1")
	s.receive(3, 1, &message.FetchView{})
	s.play(t, "turn 1", "sync 1", "drop 1->3", "unmute", "mute 2->*", "mute *->2", "run in=1s who=1,3 view=1")
}

// Spec V2: a VIEW-CHANGE with a lower rank than the best one needs no PC. The PC of replica 2 never arrives, as if it
// were filtered as stale, and its VIEW-CHANGE is needed for a quorum.
func TestSummaryBelowTheBestNeedsNoCertificate(t *testing.T) {
	s := play(t, "new n=4 byz=3", "mute 3->*", "submit 0 a", "run", "expect 0,1,2 decided=1", "mute 1->2 PREPARE", "submit 0 b", "run", "expect 0,1 certified=2",
		"expect 2 certified=1!", "mute 2->* PC", "mute *->0 REQUESTS", "submit 1 c")
	s.play(t, "run in=900ms who=0,1,2 view=1")
}
