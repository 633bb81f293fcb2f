package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec V4: a base above the decided chain that does not extend it proves a fork.
func TestBaseOffTheDecidedChainHalts(t *testing.T) {
	r := newLone(t, 4, 3)
	a, b := r.block(0, r.root(), "a"), r.block(0, r.root(), "b")
	c := r.block(0, b, "c")
	r.receiveBodies(a, b, c)
	r.receive(0, r.commitCert(0, a, 0, 1, 2))

	r.receive(1, r.newView(1, r.prepareCert(0, c, 0, 1, 2), 0, 1, 2))
	r.finishTurn()

	require.ErrorAs(t, r.fault, new(*core.ForkedError))
}

// Spec V3: a PC that one member reports is used only once its blocks are here. Their headers are not enough.
func TestNewViewWaitsForBodies(t *testing.T) {
	r := newLone(t, 4, 1)
	a := r.block(0, r.root(), "a")
	pc := r.prepareCert(0, a, 0, 2, 3)
	r.receive(0, &message.PrePrepare{Parent: a.body.Parent, Header: a.body.Header})

	r.receive(2, pc)
	r.receive(2, r.viewChange(2, 1, pc))
	r.receive(0, r.viewChange(0, 1, nil))
	r.finishTurn()

	require.Empty(t, r.sentKind(message.KindNewView))

	r.receiveBodies(a)
	r.finishTurn()

	require.Len(t, r.sentKind(message.KindNewView), 1)
}

// Spec V3: a report of another view's PC does not show that the blocks of a PC are available.
func TestReportOfAnotherViewVouchesForNothing(t *testing.T) {
	r := newLone(t, 4, 1)
	older := r.prepareCert(0, r.block(0, r.root(), "a"), 0, 2, 3)
	newer := r.prepareCert(2, r.block(2, r.root(), "b"), 0, 2, 3)

	r.receive(2, newer)
	r.receive(2, r.viewChange(2, 5, newer))
	r.receive(0, r.viewChange(0, 5, older))
	r.finishTurn()

	require.EqualValues(t, 5, r.progress().Target)
	require.Empty(t, r.sentKind(message.KindNewView))
}

// Spec V2: the next primary keeps the highest PC of each member, in whatever order they arrive.
func TestHighestReportedCertificateIsKept(t *testing.T) {
	for first := range 2 {
		r := newLone(t, 4, 1)
		a := r.block(0, r.root(), "a")
		b := r.block(0, a, "b")
		certs := []*message.PrepareCert{r.prepareCert(0, a, 0, 2, 3), r.prepareCert(0, b, 0, 2, 3)}
		r.receiveBodies(a, b)

		r.receive(2, certs[first])
		r.receive(2, certs[1-first])
		r.receive(2, r.viewChange(2, 1, certs[1]))
		r.receive(0, r.viewChange(0, 1, nil))
		r.finishTurn()

		require.Equal(t, b.Point, r.progress().Base)
	}
}

// Spec V4: a primary signs no NEW-VIEW if a later view has a decision, or if the base conflicts with a decided block.
func TestStaleNewViewIsNotSigned(t *testing.T) {
	for base, decidedIn := range map[string]message.View{"a": 2, "b": 1} {
		r := newLone(t, 4, 1)
		a := r.block(0, r.root(), "a")
		pc := r.prepareCert(0, r.block(0, r.root(), base), 0, 2, 3)
		r.receiveBodies(a)
		r.receive(0, r.commitCert(decidedIn, a, 0, 2, 3))

		r.receive(2, pc)
		r.receive(2, r.viewChange(2, 1, pc))
		r.receive(0, r.viewChange(0, 1, pc))
		r.finishTurn()

		require.EqualValues(t, 1, r.progress().Target)
		require.Empty(t, r.sentKind(message.KindNewView), "base %s", base)
	}
}

// Spec V8: a primary has handed over only when a quorum of the others reports the next view.
func TestHandoverEndsWhenAQuorumHasEntered(t *testing.T) {
	r := newLone(t, 4, 0)

	r.core.Retire(r.now)
	require.False(t, r.core.Retired(), "it still leads")

	r.finishTurn()
	require.False(t, r.core.Retired(), "it has only resigned")

	r.receive(1, r.newView(1, nil, 1, 2, 3))
	require.False(t, r.core.Retired(), "the others have reported nothing")

	for i := 1; i <= 3; i++ {
		r.receive(i, &message.Status{Entered: 1, Target: 1})
	}
	require.True(t, r.core.Retired())
}

// Spec V8: a primary that hands over proposes nothing, even while it waits for a block in flight.
func TestNothingIsProposedDuringAHandover(t *testing.T) {
	r := newLone(t, 4, 0)
	r.submit("a")
	r.finishTurn()

	r.core.Retire(r.now)
	r.submit("b")
	r.finishTurn()

	require.Len(t, r.sentKind(message.KindBody), 1)
}

// Spec V8: a backup has nothing to hand over, even during a view change.
func TestBackupRetiresAtOnce(t *testing.T) {
	r := newLone(t, 4, 3)
	r.receive(1, r.leaveWith(1, 2))

	r.core.Retire(r.now)

	require.True(t, r.core.Retired())
}

// startOnNewLog replaces the replica's core by one with an empty log.
func (r *lone) startOnNewLog(learner bool) {
	cfg := r.w.cfg
	cfg.Self, cfg.Learner = message.ReplicaID(r.id), learner
	var err error
	r.core, err = core.New(cfg, core.Restored{Now: r.now, Bootstrap: true, Newcomer: true})
	require.NoError(r.t, err)
}

// Spec R6: a replica with a new log takes in requests and HELLOs, but no proposals or votes.
func TestNewLogDropsVotes(t *testing.T) {
	r := newLone(t, 4, 3)
	r.startOnNewLog(false)

	r.receiveProposal(r.block(0, r.root(), "a"))

	require.EqualValues(t, 2, r.progress().Stats.Drops[core.DropEarly])
	require.True(t, core.Greets(message.KindHello))
	require.True(t, core.Greets(message.KindRequests))
}

// Spec R4, R6: a learner and the only member of a cluster wait for nobody.
func TestNewLogNeedNotAlwaysWait(t *testing.T) {
	for members, learner := range map[int]bool{4: true, 1: false} {
		r := newLone(t, members, 0)

		r.startOnNewLog(learner)

		require.False(t, r.core.Newcomer(), "%d members", members)
	}
}

// Spec R6: a replica with a new log is mute if a weak quorum has decided something or has left view 0.
func TestNewLogIsMuteInARunningCluster(t *testing.T) {
	for status, prepares := range map[message.Status]int{
		{}:                      1,
		{Decided: 1}:            0,
		{Entered: 1, Target: 1}: 0,
	} {
		r := newLone(t, 4, 3)
		r.startOnNewLog(false)
		r.core.Tick(r.now)
		r.finishTurn()
		status.Echo = r.sentKind(message.KindStatus)[0].(*message.Status).Nonce

		r.receive(1, &status)
		r.receive(2, &status)
		r.receiveProposal(r.block(0, r.root(), "a"))
		r.finishTurn()

		require.False(t, r.core.Newcomer())
		require.Len(t, r.votedFor(message.KindPrepare), prepares, "%+v", status)
	}
}
