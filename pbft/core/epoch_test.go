package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec G7: a halted replica does not end its epoch, and a later history does not revive it.
func TestHaltedReplicaStaysInItsEpoch(t *testing.T) {
	s := changing(t, 0, "stay 3", "mute *->3 EPOCH", "change 0 2,2,2,2", "run")
	r := &lone{s.hosts[3], t, s}
	require.NotNil(t, r.core.Ended())

	r.receive(1, r.newView(1, nil, 1, 2, 3)) // it has a VIEW-CHANGE of replica 3 that is not in its log

	require.Nil(t, r.core.Ended())
	next := r.core.Next(r.now, s.hosts[0].epochs)
	require.ErrorAs(t, next.Output().Fault, new(*core.ForgottenError))
}

// Spec G7: a halted replica ignores a later history like any other input, so its clock does not move.
func TestHaltedReplicaIgnoresTheTimeOfASwitch(t *testing.T) {
	s := changing(t, 0, "stay 3", "mute *->3 EPOCH", "change 0 2,2,2,2", "run")
	r := &lone{s.hosts[3], t, s}
	r.receive(1, r.newView(1, nil, 1, 2, 3)) // it has a VIEW-CHANGE of replica 3 that is not in its log
	haltedAt := r.core.Now()

	next := r.core.Next(haltedAt.Add(clock.Second), s.hosts[0].epochs)

	require.Equal(t, haltedAt, next.Now())
}

// Spec G7: a switch logs the history once.
func TestHistoryIsLoggedOnce(t *testing.T) {
	s := changing(t, 0, "change 0 2,2,2,2", "run")

	require.Len(t, s.hosts[3].written(core.RecordEpochs), 1)
}

// Spec G7: a request that waited for its session, and was decided meanwhile, is not pending in the next epoch.
func TestDecidedRequestIsNotInherited(t *testing.T) {
	s := changing(t, 0, "busy 3", "submit 0 a", "run")
	s.play(t, "lose 0->3 BODY", "submit 0 b", "run")
	s.operate(3, "a", message.SessionID{Seq: 1}, 1)
	s.play(t, "run", "expect 3 decided=3! executed=0!")
	s.play(t, "cut 0,1,2", "change 0 2,2,2,2", "run")

	s.hosts[3].onEpochMessage(0, s.hosts[0].epochs.Announce())

	s.play(t, "expect 3 epoch=1! pending=0!")
}

// Spec G8: a change that was verified before the switch is dropped after it, although the session table of a lagging
// replica would still admit it.
func TestChangeOfAnEarlierEpochIsDropped(t *testing.T) {
	s := changing(t, 0, "cut 0,1,2", "change 0 2,2,2,2", "run")
	h := s.hosts[3]
	change := h.change("3,3,3,3")
	h.onEpochMessage(0, s.hosts[0].epochs.Announce())

	h.core.Step(h.now, change)

	s.play(t, "expect 3 epoch=1! pending=0!")
}

// Spec G11, K8: a core may start below a root for which it has no certificate, either because it has no history or
// because the cluster was restored from a backup.
func TestStartBelowARootWithoutACertificate(t *testing.T) {
	s := changing(t, 0, "change 0 2,2,2,2", "run")
	later, founders := s.hosts[0].epochs, s.founders.Members().List()
	origin := &message.Origin{Cluster: s.door.Cluster(), Block: 3, Backup: message.Digest{1}, Nonce: message.Digest{2}, Founders: founders}
	g := message.Genesis{Name: "restored", Interval: 4, Members: founders, Origin: origin}
	restored, err := g.Epochs(s.ring.Verifier(), nil)
	require.NoError(t, err)
	for name, cfg := range map[string]core.Config{
		"no history": {Interval: 4, Members: later.Members(), Root: later.Root()},
		"restored":   {Interval: 4, Epochs: restored},
	} {
		c, err := core.New(cfg, core.Restored{Now: clock.At(1), Bootstrap: true, State: core.HardState{Low: s.root}})

		require.NoError(t, err, name)
		require.Equal(t, s.root, c.Status().Stable, name)
		require.Len(t, c.Output().Persist, 1, name)
	}
}

// silentInNextEpoch returns a cluster that is about to change its members, and in which only replica 3 gets no pongs
// from one member.
func silentInNextEpoch(t *testing.T, member string) *script {
	return changing(t, 0, "mute "+member+"->3 STATUS", "run in=3s")
}

// Spec V9: the silent first primary of an epoch is skipped only by a replica that has the blocks up to the root and
// knows of no later one.
func TestFirstPrimaryIsSkippedOnlyAtTheRoot(t *testing.T) {
	const change = "change 0 2,2,2,2"
	for name, row := range map[string]struct {
		suspects uint64
		steps    []string
	}{
		"no block":             {1, []string{change, "run"}},
		"an accepted block":    {0, []string{change, "run", "mute *->* COMMIT", "submit 0 a", "run"}},
		"a reported block":     {0, []string{change, "run", "mute *->3 PREPARE,COMMIT,BLOCKS", "submit 0 a", "run in=300ms"}},
		"it is below the root": {0, []string{"mute 0->3 PRE-PREPARE,BODY", change, "run"}},
	} {
		s := silentInNextEpoch(t, "0")
		s.play(t, row.steps...)

		s.play(t, "submit 3 b", "turn 3", "expect 3 epoch=1!")

		require.Equal(t, row.suspects, s.hosts[3].core.Status().Stats.Suspects, name)
	}
}

// Spec V9: a later primary is skipped as in epoch 0, even before the epoch's first block.
func TestSecondPrimaryOfAnEpochIsSkipped(t *testing.T) {
	s := silentInNextEpoch(t, "1")
	s.play(t, "change 0 2,2,2,2", "run", "mute 1->3 VIEW-CHANGE")

	s.play(t, "retire 0", "run")

	s.play(t, "expect 3 epoch=1! suspects=1!")
}

// Spec V9: a primary that was skipped, and has met the obligation all the same, is not reported as down later.
func TestSkippedPrimaryThatDecidesIsNotDown(t *testing.T) {
	s := silentInNextEpoch(t, "0")
	r := &lone{s.hosts[3], t, s}
	s.play(t, "change 0 2,2,2,2", "run", "submit 3 a", "turn 3", "tick 3 +1ms", "run", "expect 3 suspects=1! decided=9!")

	r.receive(1, &message.Suspect{Epoch: 1})
	r.receive(2, &message.Suspect{Epoch: 1})

	require.Equal(t, []core.Cause{core.CauseOthers}, r.causes())
}

// Spec G7, N7: a block that was never logged does not pass for a logged one in the next epoch.
func TestUnloggedBlockIsNotInherited(t *testing.T) {
	s := changing(t, 0, "cut 0,1,2", "change 0 2,2,2,2", "run")
	r := &lone{s.hosts[3], t, s}
	r.receiveHeadersOf(r.block(0, r.root(), "a"))
	require.Equal(t, 1, r.core.BlocksKnown())

	r.onEpochMessage(0, s.hosts[0].epochs.Announce())

	require.Zero(t, r.core.BlocksKnown())
}

// Spec Q2: a replica that knows the end of its epoch answers linearizable reads until it has executed the last block.
func TestReadsGoOnUntilTheEpochEnds(t *testing.T) {
	s := changing(t, 0, "change 0 2,2,2,2", "busy 3", "mute *->3 EPOCH", "run")
	h := s.hosts[3]
	h.busy, h.run = false, h.run[:1]

	h.execute()

	require.NotZero(t, h.core.End())
	require.False(t, h.core.ReadPoint().Abstains)
}

// Spec V4: a conflict with the root halts a replica but is not logged, because retired keys may have made it.
func TestForkAtTheRootIsNotLogged(t *testing.T) {
	r := newLone(t, 4, 3)
	m := headerOnly(r.block(0, r.root(), "a"))
	m.Parent = message.Digest{1}
	r.receive(0, m)

	r.receive(0, r.commitCert(0, block{Point: m.Point()}, 0, 1, 2))
	out := r.core.Output()

	require.ErrorAs(t, out.Fault, new(*core.ForkedError))
	require.Zero(t, forksLogged(out))
}

// Spec V4: a fork that was logged in an earlier epoch does not prevent a start, for the same reason.
func TestForkOfAnEarlierEpochIsForgotten(t *testing.T) {
	s := changing(t, 0, "change 0 2,2,2,2", "run", "stop 3")
	h := s.hosts[3]
	h.disk = append(h.disk, core.Record{Kind: core.RecordForked, Forked: &core.ForkedError{Epoch: 0}})

	s.play(t, "restart 3")

	s.play(t, "expect 3 epoch=1!")
}
