package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// changing returns four voters and some spare hosts, with a checkpoint every four blocks. A change in the first four
// blocks ends epoch 0 at block 8.
func changing(t *testing.T, spare int, lines ...string) *script {
	s := play(t, "new n=4 level=1 interval=4", fmt.Sprint("epochs spare=", spare))
	s.play(t, lines...)
	return s
}

// order has a replica get one request after another, each in a block of its own.
func (s *script) order(to, blocks int) {
	for range blocks {
		s.loads++
		s.hosts[to].submit(fmt.Sprint("load", s.loads))
		s.settle()
	}
}

// loseCheckpoints discards the CHECKPOINTs for a block.
func (s *script) loseCheckpoints(seq message.Seq) {
	s.mute = append(s.mute, func(_, _ int, m message.Message) bool {
		c, ok := m.(*message.Checkpoint)
		return ok && c.Seq == seq
	})
}

// An observer executes everything and signs nothing. The views skip it, and the voters need none of it (spec G2).
func TestObserverOnlyFollows(t *testing.T) {
	s := changing(t, 1, "change 0 1,1,1,1,0", "run", "join 4 from=0", "change 0 0,1,1,1,1", "run in=2s", "expect all epoch=2!")
	s.order(2, 4)
	s.play(t, "expect all view=0! executed=20! stable=20!")
	require.EqualValues(t, 1, s.hosts[0].core.Status().Primary)

	s.play(t, "crash 1", "submit 0,2,3,4 a", "run in=5s executed=21", "expect 0,2,3,4 view=1!")

	require.Empty(t, s.hosts[4].signedIn(1))
	require.Empty(t, s.hosts[0].signedIn(2))
}

// The term of an idle primary runs for a voter that is mute, but not for an observer that says so (spec G2, T8).
func TestMuteObserverDeposesNobody(t *testing.T) {
	for from, view := range map[int]string{3: "1", 4: "0"} {
		s := changing(t, 1, "change 0 1,1,1,1,0", "run", "submit 0 a", "run")
		s.play(t, fmt.Sprintf("mute %d->0 STATUS", from))

		s.receive(from, 0, &message.Status{Epoch: 1, Decided: 9, Mute: true})
		s.play(t, "run in=31s")

		s.play(t, "expect 0 view="+view+"!")
	}
}

// Two changes are in one block, and a third follows. Only the first has an effect (spec G3).
func TestFirstChangeOfAnEpochCounts(t *testing.T) {
	s := play(t, "new n=4 level=1 interval=4 batch=8", "epochs")
	for i, powers := range []string{"2,2,2,2", "3,3,3,3"} {
		s.hosts[0].core.Step(s.hosts[0].now, s.hosts[i].change(powers))
	}
	s.play(t, "stay all", "run", "change 3 4,4,4,4", "run in=2s", "stay all", "run")

	s.play(t, "expect all epoch=1! decided=8! suspects=0! pending=0!")
	require.EqualValues(t, 8, s.hosts[3].core.Members().Quorums().Total())
}

// An idle primary fills the epoch up to the second checkpoint after the change. The certificate of that checkpoint
// proves the next members to anyone who knows the founders, and no other checkpoint names them (spec G5, G6).
func TestEpochEndsAtTheSecondCheckpoint(t *testing.T) {
	for before, end := range map[int]message.Seq{0: 8, 3: 8, 4: 12} {
		s := changing(t, 0)
		s.order(0, before)

		s.play(t, "change 1 2,1,1,1", "run", fmt.Sprintf("expect all epoch=1! stable=%d! decided=%d!", end, end))

		history, err := s.founders.Extend(s.ring.Verifier(), s.hosts[2].durableEpochs().Certs()...)
		require.NoError(t, err)
		require.Equal(t, end, history.Root().Seq)
		for _, m := range s.hosts[2].sentKind(message.KindCheckpoint) {
			c := m.(*message.Checkpoint)
			require.Equal(t, c.Seq == end, c.Members == history.Members().Digest())
		}
		s.play(t, "submit 2 a", "run", fmt.Sprintf("expect all view=0! executed=%d!", end+1))
	}
}

// The last checkpoint is late, and the window would have room. Requests wait, and the next epoch takes them over
// without a view change (spec G5, G7).
func TestNoBlockAboveTheEnd(t *testing.T) {
	s := changing(t, 0)
	s.loseCheckpoints(8)
	s.play(t, "change 0 2,1,1,1", "run", "submit 1 a b", "run in=300ms", "expect all epoch=0! stable=4! tip=8!")

	s.play(t, "unmute", "run in=1s", "expect all epoch=1! view=0! executed=10! suspects=0!")
}

// A replica starts from a snapshot of block 5 and executes nothing. Block 6 might hold a change, so its window ends at
// block 12 and not at 13 (spec G5).
func TestWindowAllowsForAnUnexecutedChange(t *testing.T) {
	s := changing(t, 0)
	s.order(0, 5)
	h := s.hosts[3]
	h.saved = h.replay(h.core.Status().Decided)
	s.play(t, "stop 3", "restart 3", "busy 3")

	s.order(0, 10)

	s.play(t, "run in=1s", "expect 3 stable=5! decided=12!")
}

// The primary fails after the change, and no request is pending. The others replace it and end the epoch (spec G5).
func TestFillerBlocksAreObligations(t *testing.T) {
	s := changing(t, 0, "busy 0", "change 0 0,1,1,1", "run", "crash 0", "expect 1,2,3 executed=1!")
	s.play(t, "run in=5s epoch=1", "expect 1,2,3 decided=8!")
}

// The first primary of an epoch is down, so every VIEW-CHANGE reports the root (spec G7).
func TestViewBeginsAtTheRoot(t *testing.T) {
	s := changing(t, 0, "change 0 2,2,2,2", "run", "crash 0")
	s.play(t, "submit 1,2,3 a", "run in=5s executed=9", "expect 1,2,3 epoch=1! view=1!")
}

// The primary has a request when it switches. Its proposal waits for the certificate and the hard state, in this order.
// Otherwise it could crash and propose another block in the same view (spec G7).
func TestNothingLeavesBeforeTheEpochIsDurable(t *testing.T) {
	s := changing(t, 0, "stay all", "change 0 2,2,2,2", "run", "submit 0 a", "run")
	h := s.hosts[0]
	before := len(h.sent)

	s.play(t, "stay 0", "turn 0", "turn 0", "expect 0 epoch=1! tip=9!")

	require.Len(t, h.sent, before)
	require.Equal(t, core.RecordEpochs, h.unsynced[0].Kind)
	require.EqualValues(t, 1, h.unsynced[1].State.Epoch)
	s.play(t, "sync 0")
	require.Equal(t, message.KindEpoch, h.sent[before].Msg.Kind())
	require.NotEmpty(t, h.signedIn(1))
}

// The primary crashes while it switches. It leads view 0 only if it has written no hard state of the epoch (spec G7).
func TestOnlyTheFirstProcessLeadsAnEpoch(t *testing.T) {
	for keep, view := range []int{0, 0, 1} {
		s := changing(t, 0, "stay all", "change 0 2,2,2,2", "run", "stay 0", "turn 0")
		s.play(t, fmt.Sprint("crash 0 keep=", keep), "restart 0", "stay 1,2,3", "submit 1 a", "run in=5s epoch=1 executed=9")
		if keep > 0 { // without any record it resigns in epoch 0, which has no effect on epoch 1
			s.play(t, fmt.Sprintf("expect all view=%d!", view))
		}
	}
}

// A replica sleeps through three epochs. It signs nothing for the blocks of those, and then votes again (spec G7, G9).
func TestSleeperCatchesUp(t *testing.T) {
	s := changing(t, 0, "crash 3")
	for power := range 3 {
		s.play(t, fmt.Sprintf("change 0 %d,5,5,5", 4+power), "run")
	}

	s.play(t, "restart 3", "run in=5s epoch=3 stable=24", "crash 2", "submit 0 a", "run in=200ms executed=25")

	for epoch := range message.Epoch(4) {
		for _, m := range s.hosts[3].signedIn(epoch) {
			require.NotEqual(t, message.KindCheckpoint, m.Kind())
		}
	}
}

// A lagging replica signs no CHECKPOINT below its root, but still notices that its state differs (spec G9).
func TestStateBelowTheRootIsCompared(t *testing.T) {
	s := changing(t, 0, "crash 3", "change 0 2,2,2,2", "run")
	s.hosts[3].wrong = true
	s.play(t, "rot 3", "restart 3", "run in=2s", "stops 3 diverged")
}

// All power passes to observers that have none of the blocks. They get them from the former voters, which are then
// removed and stop (spec G2, G7, G9).
func TestAllVotersAreReplacedAtOnce(t *testing.T) {
	s := changing(t, 4, "change 0 1,1,1,1,0,0,0,0", "run", "busy 4,5,6,7", "join 4,5,6,7 from=0", "run in=300ms", "cut 0,1,2,3|4,5,6,7")
	s.play(t, "change 0 0,0,0,0,1,1,1,1", "run", "expect 0,1,2,3 epoch=2!", "expect 4,5,6,7 epoch=1! executed=0!")

	s.play(t, "heal", "busy 4,5,6,7", "submit 5 a", "run in=10s epoch=2 executed=17")
	s.play(t, "change 4 -,-,-,-,1,1,1,1", "run in=1s", "stops 0,1,2,3 removed", "submit 5 b", "run", "expect 4,5,6,7 epoch=3! executed=25!")

	require.EqualValues(t, 3, s.hosts[0].durableEpochs().Epoch(), "later starts must find that it was removed")
}

// Messages of epoch 0 were verified before the switch and are stepped after it. Only ordinary requests count (spec G8).
func TestMessagesOfAnEarlierEpochDoNotCount(t *testing.T) {
	s := changing(t, 0, "crash 0", "change 1,2,3 2,2,2,2")
	h := s.hosts[3]
	inbox := []message.Verified{h.change("3,3,3,3")}
	s.play(t, "run in=5s epoch=1")
	for _, m := range s.seen {
		id, _ := m.Author()
		if v, err := s.door.Verify(id, m); err == nil && id != 3 {
			inbox = append(inbox, v)
		}
	}
	require.True(t, slices.ContainsFunc(s.seen, func(m message.Signed) bool { return m.Kind() == message.KindNewView }))
	before := h.core.Fingerprint()

	for _, v := range inbox {
		h.core.Step(h.now, v)
	}

	require.Equal(t, before, h.core.Fingerprint())
	s.play(t, "submit 3 a", "expect 3 pending=1!") // it is verified for epoch 0
}

// A lagging replica has a change pending when it learns that the epoch has ended. A block with it would be invalid now,
// so only the ordinary request stays (spec G8).
func TestPendingChangeIsDroppedAtTheSwitch(t *testing.T) {
	s := changing(t, 0, "cut 0,1,2", "change 3 3,3,3,3", "submit 3 a", "change 0 2,2,2,2", "run", "expect 3 pending=2!")
	s.hosts[3].onEpochMessage(0, s.hosts[0].epochs.Announce())
	s.play(t, "expect 3 epoch=1! pending=1!")
}

// endedInView returns a cluster that is about to leave epoch 0 from a later view.
func endedInView(t *testing.T, view int) *script {
	s := changing(t, 0, "stay all")
	for v := range view {
		s.play(t, fmt.Sprint("stop ", v), fmt.Sprint("restart ", v), "run")
	}
	s.play(t, fmt.Sprintf("expect all view=%d!", view))
	return s
}

// The log still has the view change of epoch 0, and perhaps its hard state. A restart ignores both (spec G8).
func TestRestartIgnoresEarlierEpochs(t *testing.T) {
	for keep := 1; keep <= 2; keep++ {
		s := endedInView(t, 2)
		s.play(t, "change 2 2,2,2,2", "run", "stay all", "turn 3", fmt.Sprint("crash 3 keep=", keep), "restart 3")

		s.play(t, "expect 3 epoch=1! view=0! target=0!", "submit 0 a", "run", "expect all view=0! executed=9!")
		require.Equal(t, message.Rank{Epoch: 1, Seq: 9}, s.hosts[3].core.Status().Prepare)
	}
}

// A replica restarts in epoch 1 with a CC of view 2 of epoch 0 above its stable checkpoint. That CC does not overtake
// view 1 of the new epoch (spec G8).
func TestEarlierCommitCertHasNoView(t *testing.T) {
	s := endedInView(t, 2)
	s.play(t, "busy 3", "change 2 2,2,2,2", "mute *->3 CHECKPOINT", "run", "stay all", "turn 0", "sync 0", "deliver 0->3 EPOCH", "turn 3", "sync 3")
	s.play(t, "expect 3 epoch=1! stable=0!", "crash 0")
	h := s.hosts[3]
	h.disk = slices.DeleteFunc(h.disk, func(r core.Record) bool { return r.Kind == core.RecordStable })

	s.play(t, "stop 3", "restart 3", "expect 3 decided=8!", "submit 1,2 a", "run in=5s epoch=1 view=1 who=1,2", "expect 1,2,3 view=1!")
}

// A replica signed a CHECKPOINT and fell behind. The certificate that it pulls in the next epoch has that vote, which
// is no sign of a lost log (spec G10).
func TestOwnVotesOfEarlierEpochsHaltNobody(t *testing.T) {
	s := changing(t, 0, "mute *->3 CHECKPOINT", "mute 2->* CHECKPOINT", "mute 1->2 CHECKPOINT")
	s.order(0, 4)
	s.play(t, "cut 0,1,2", "unmute")
	s.order(0, 4)
	s.play(t, "change 0 2,2,2,2", "run in=1s", "expect 0,1,2 epoch=1! stable=16!", "expect 3 stable=0!")

	s.play(t, "heal", "run in=5s stable=16", "expect 3 epoch=1!")
}

// A founder starts for the first time after a switch. It stays a newcomer until a quorum of the new epoch has answered.
// Nothing is decided above the root, so it may send PREPAREs in view 0 (spec G10).
func TestNewLogStaysNewAcrossASwitch(t *testing.T) {
	s := changing(t, 0, "crash 3", "change 0 2,2,2,2", "run", "join 3", "mute 1,2->3 STATUS", "run in=1s", "expect 3 epoch=1!")
	require.True(t, s.hosts[3].core.Newcomer())
	require.Zero(t, core.Assemble(s.hosts[3].disk, s.root).State.Epoch)

	s.play(t, "unmute", "run in=2s stable=8", "crash 2", "submit 0 a", "run", "expect 0,1,3 view=0! executed=9!")
}

// A newcomer logs the certificate of a switch, and nothing else. It announces it before its first ping of the epoch,
// which a member that is still behind would otherwise not answer (spec G10, G11).
func TestNewcomerLogsAndAnnouncesTheEpoch(t *testing.T) {
	s := changing(t, 0, "crash 3", "change 0 2,2,2,2", "run", "join 3", "mute 1,2->3 STATUS", "run in=1s", "expect 3 epoch=1!")
	h := s.hosts[3]
	require.Len(t, h.disk, 1)
	require.Equal(t, message.Epoch(1), h.disk[0].Epochs.Epoch())
	announced := slices.IndexFunc(h.sent, func(o core.Outgoing) bool { return o.All && o.Msg.Kind() == message.KindEpoch })
	pinged := slices.IndexFunc(h.sent, func(o core.Outgoing) bool {
		m, ok := o.Msg.(*message.Status)
		return ok && m.Epoch == 1 && m.Nonce != 0
	})
	require.NotEqual(t, -1, announced)
	require.Less(t, announced, pinged)
}

// A voter of the current epoch has lost its log and starts as a new member. Its own votes halt it (spec G10, R6).
func TestWipedMemberIsHaltedInALaterEpoch(t *testing.T) {
	s := changing(t, 0, "change 0 2,2,2,2", "run", "submit 0 a", "run")
	h := s.hosts[3]
	hello := &message.Hello{Cluster: s.door.Cluster()}
	for _, m := range h.signedIn(1) {
		hello.Keep(m)
	}
	h.wrong = true
	s.play(t, "crash 3", "join 3 from=0")

	s.receive(0, 3, hello)

	s.play(t, "turn 3", "stops 3 forgotten")
}
