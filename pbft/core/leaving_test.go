package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A view change counts as a resignation only if the primary's VIEW-CHANGE was its only reason.
func TestRequestOfOthersIsNoResignation(t *testing.T) {
	for name, row := range map[string]struct {
		members int
		steps   func(r *lone)
	}{
		"a backup and the primary leave": {4, func(r *lone) {
			r.receiveChanges(1, nil, 1, 0)
		}},
		"a backup suspects and the primary leaves": {4, func(r *lone) {
			r.receive(1, &message.Suspect{})
			r.receiveChanges(1, nil, 0)
		}},
		"one backup is a weak quorum": {3, func(r *lone) {
			r.receiveChanges(1, nil, 1)
		}},
	} {
		r := newLone(t, row.members, 2)

		row.steps(r)

		require.Equal(t, []core.Cause{core.CauseOthers}, r.causes(), name)
	}
}

// A primary that the others depose before it has resigned has not handed over.
func TestDeposedPrimaryHasNotHandedOver(t *testing.T) {
	r := newLone(t, 4, 0)
	r.retire()

	r.receive(1, r.leaveWith(1, 2))

	require.Equal(t, []core.Cause{core.CauseOthers}, r.causes())
}

// The primary of an entered view has timed out, and was not skipped, even if it has been silent for long.
func TestSilentPrimaryOfAnEnteredViewTimesOut(t *testing.T) {
	r := newLone(t, 4, 3)
	r.submit("a")
	r.letPass(clock.Second)
	r.receivePongs(1, 2)

	r.receive(1, &message.Suspect{})

	require.Equal(t, []core.Cause{core.CauseSilent}, r.causes())
}

// A SUSPECT counts for its receivers after the sender's reason has passed. The sender names that reason if its SUSPECT ends the view.
func TestPassedSuspicionRemainsTheCause(t *testing.T) {
	for signer, want := range map[int]core.Cause{3: core.CauseSilent, 2: core.CauseOthers} {
		r := newLone(t, 4, 3)
		r.submit("a")
		r.letPass(clock.Second)
		r.receivePongs(1, 2)
		r.decideBlocks(r.block(0, r.root(), "a"))

		r.receive(1, r.leaveWith(1, signer))

		require.Equal(t, []core.Cause{want}, r.causes())
	}
}

// The reason for a SUSPECT is not stored, so a replica that has restarted does not know it.
func TestSuspicionOfAnEarlierProcessIsNoCause(t *testing.T) {
	r := newLone(t, 4, 3)

	r.receive(1, r.leaveWith(1, 3))

	require.Equal(t, []core.Cause{core.CauseOthers}, r.causes())
}

// A primary is blamed for a missing NEW-VIEW only after this replica's timer has fired. Left describes only the last
// view change, even if this replica did not take part in it.
func TestCausesOfSuccessiveViews(t *testing.T) {
	r := newLone(t, 4, 3)

	r.receive(1, r.leaveWith(1, 2))
	r.receiveChanges(2, nil, 0, 2)
	r.receive(2, r.newView(2, nil, 0, 1, 2))
	require.Equal(t, []core.Cause{core.CauseOthers, core.CauseOthers}, r.causes())

	r.receive(0, r.newView(4, nil, 0, 1, 2))
	require.Equal(t, []core.Cause{core.CauseUnseen}, r.causes())
}

// A resignation is attributed to a mute backup only if the backup is mute in the view that ends.
func TestMuteBackupOfAnotherViewIsNoCause(t *testing.T) {
	for entered, want := range []core.Cause{core.CauseRestart, core.CauseMute} {
		r := newLone(t, 4, 3)
		r.receive(1, r.newView(1, nil, 0, 1, 2))
		r.receive(2, &message.Status{Entered: message.View(entered), Target: 1, Mute: true})
		r.letPass(6 * clock.Second)

		r.receiveChanges(2, nil, 1)

		require.Equal(t, []core.Cause{want}, r.causes())
	}
}

// Spec V1: a replica's own SUSPECT no longer counts once its obligation is met.
func TestOwnSuspicionEndsWithTheObligation(t *testing.T) {
	r := newLone(t, 4, 3)
	r.submit("a")
	r.letPass(500 * clock.Millisecond)
	require.NotEmpty(t, r.sentKind(message.KindSuspect))
	r.decideBlocks(r.block(0, r.root(), "a"))

	r.receive(1, &message.Suspect{})

	require.Zero(t, r.progress().Target)
}

// Spec V1: a LEAVE relays the SUSPECTs that justify its view, and not older ones of the same members.
func TestLeaveRelaysNoOlderSuspects(t *testing.T) {
	r := newLone(t, 4, 3)
	old := &message.Suspect{}
	newer := []message.Suspect{{View: 1}, {View: 1}}
	r.sign(1, &newer[0])
	r.sign(2, &newer[1])
	r.receive(1, old)

	r.receive(1, &message.Leave{View: 2, Suspects: append([]message.Suspect{*old}, newer...)})
	r.finishTurn()

	require.ElementsMatch(t, newer, r.sentKind(message.KindLeave)[0].(*message.Leave).Suspects)
}

// Spec R1, V1: the logged LEAVE keeps the evidence against a later primary beside the resignation of an earlier one.
func TestLoggedLeaveKeepsNewEvidence(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	proof := &message.Evidence{Kind: message.EvidenceBase, Culprit: 1, First: prepareFor(1, 0, a), Second: prepareFor(1, 1, a)}
	r.sign(1, proof.First)
	r.sign(1, proof.Second)

	r.receiveChanges(1, nil, 0)
	r.receive(2, &message.Leave{View: 2, Proof: proof})
	r.finishTurn()

	logged := core.Assemble(r.disk, r.w.root).Leave
	require.Equal(t, proof, logged.Proof)
	require.Len(t, logged.Changes, 1)
}

// Spec R1, V1: the logged LEAVE has each member's VIEW-CHANGE once, even if it was a reason for leaving two views.
func TestLoggedLeaveNamesEachMemberOnce(t *testing.T) {
	r := newLone(t, 4, 3)

	r.receiveChanges(2, nil, 1)
	r.receiveChanges(1, nil, 2)
	r.finishTurn()

	require.EqualValues(t, 2, r.progress().Target)
	require.Len(t, core.Assemble(r.disk, r.w.root).Leave.Changes, 2)
}

// Spec R4: a learner does not take a VIEW-CHANGE that it signed as a voter for a resignation.
func TestOwnViewChangeIsNoResignation(t *testing.T) {
	r := newLone(t, 4, 0)
	r.startOnNewLog(true)

	r.receive(1, &message.Leave{View: 1, Changes: []message.ViewChange{*r.viewChange(0, 1, nil)}})

	require.Empty(t, r.causes())
}

// Spec V2: a member's second VIEW-CHANGE for a view is dropped if it reports another rank.
func TestConflictingViewChangeIsDropped(t *testing.T) {
	r := newLone(t, 4, 3)
	r.receiveChanges(1, nil, 2, 2)
	require.Zero(t, r.progress().Stats.Drops[core.DropOldView])

	r.receiveChanges(1, r.prepareCert(0, r.block(0, r.root(), "a"), 0, 1, 2), 2)

	require.EqualValues(t, 1, r.progress().Stats.Drops[core.DropOldView])
}

// Spec V6: a VIEW-CHANGE beyond the quorum does not postpone the NEW-VIEW timer.
func TestLateViewChangePostponesNothing(t *testing.T) {
	r := newLone(t, 4, 3)
	r.receiveChanges(1, nil, 0, 2)
	r.letPass(300 * clock.Millisecond)

	r.receiveChanges(1, nil, 1)
	r.letPass(200 * clock.Millisecond)

	require.Len(t, r.sentKind(message.KindSuspect), 1)
}

// Spec V1, V6: a VIEW-CHANGE does not start the NEW-VIEW timer again after it has fired.
func TestNewViewTimerFiresOnce(t *testing.T) {
	r := newLone(t, 7, 6)
	r.letPass(clock.Second)
	r.receivePongs(r.otherMembers(1)...)
	r.receiveChanges(1, nil, 0, 2, 3, 4)
	r.finishTurn()
	require.Len(t, r.sentKind(message.KindSuspect), 1, "replica 1 is skipped")

	r.receiveChanges(1, nil, 5)
	r.finishTurn()

	require.Len(t, r.sentKind(message.KindSuspect), 1)
}

// Spec V9: a silent primary is not skipped if it has sent a VIEW-CHANGE for its view.
func TestViewChangeShowsThatThePrimaryIsUp(t *testing.T) {
	for view, suspects := range map[message.View]int{1: 1, 2: 0} {
		r := newLone(t, 4, 3)
		r.letPass(2 * clock.Second)
		r.receivePongs(0, 1)

		r.receiveChanges(view, nil, 2)
		r.receiveChanges(2, nil, 0, 1)
		r.finishTurn()

		require.Len(t, r.sentKind(message.KindSuspect), suspects, "VIEW-CHANGE for view %d", view)
	}
}

// Spec V9: a primary never takes itself for down, although it answers none of its own pings.
func TestPrimaryDoesNotSkipItself(t *testing.T) {
	r := newLone(t, 4, 1)
	r.letPass(clock.Second)
	r.receivePongs(0, 2, 3)

	r.receiveChanges(1, nil, 0, 2, 3)
	r.finishTurn()

	require.Empty(t, r.sentKind(message.KindSuspect))
}

// Spec V8: a second call of Retire does not extend the time that a block in flight gets.
func TestRetireTwice(t *testing.T) {
	r := newLone(t, 4, 0)
	r.submit("a")
	r.finishTurn()
	r.retire()
	r.letPass(40 * clock.Millisecond)

	r.retire()
	r.letPass(40 * clock.Millisecond)

	require.EqualValues(t, 1, r.progress().Target)
}

// Spec V8: a handover ends when the others have fallen silent.
func TestHandoverEndsWithoutAQuorum(t *testing.T) {
	r := newLone(t, 4, 0)
	r.retire()

	r.letPass(clock.Second)

	require.True(t, r.core.Retired())
}

// Spec V8: a learner or a replica with a new log has nothing to hand over, even if the view is its turn.
func TestNonVoterRetiresAtOnce(t *testing.T) {
	for _, learner := range []bool{false, true} {
		r := newLone(t, 4, 0)
		r.startOnNewLog(learner)
		r.submit("a")

		r.retire()
		r.finishTurn()

		require.True(t, r.core.Retired(), "learner: %v", learner)
	}
}

// Spec V8: a former primary waits for the base and for the requests that it held on entry, but not for later ones.
func TestHandoverWaitsForWhatItHeldOnEntry(t *testing.T) {
	for _, waitsFor := range []string{"base", "request"} {
		r := newLone(t, 4, 0)
		a := r.block(1, r.root(), "a")
		var pc *message.PrepareCert
		r.retire()
		if waitsFor == "base" {
			a = r.block(0, r.root(), "a")
			pc = r.prepareCert(0, a, 1, 2, 3)
			r.receiveBodies(a)
		} else {
			r.submit("a")
		}
		r.finishTurn()
		r.receive(1, r.newView(1, pc, 1, 2, 3))
		for _, i := range r.otherMembers() {
			r.receive(i, &message.Status{Entered: 1, Target: 1, Decided: 1})
		}
		require.False(t, r.core.Retired(), waitsFor)

		r.receiveBodies(a)
		r.receive(1, r.commitCert(1, a, 1, 2, 3))
		r.letPass(10 * clock.Millisecond)
		r.submit("b")

		require.True(t, r.core.Retired(), waitsFor)
	}
}

// Spec V8: a replica that is handing over declines when its turn comes again.
func TestRetiringReplicaDeclinesItsTurn(t *testing.T) {
	r := newLone(t, 4, 0)
	r.retire()
	r.finishTurn()

	r.receiveChanges(4, nil, 2, 3)
	r.finishTurn()

	require.EqualValues(t, 5, r.progress().Target)
	require.Empty(t, r.sentKind(message.KindNewView))
}
