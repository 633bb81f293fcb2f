package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// forceView has the faulty replicas 0 and 3 ask for a view.
func (s *script) forceView(t *testing.T, view string) {
	s.play(t, "byz 0 VIEW-CHANGE view="+view)
	s.play(t, "byz 3 VIEW-CHANGE view="+view)
	s.play(t, "run")
}

// Spec T3: a view succeeds if it decides the request that was the oldest on entry, whatever else still waits.
func TestOnlyTheOldestRequestIsInherited(t *testing.T) {
	for ordered, failed := range map[string]int{"older": 0, "newer": 1} {
		s := play(t, "new n=4 byz=0,3")
		s.play(t, "mute *->* REQUESTS")
		s.play(t, "submit 2 older newer")
		s.forceView(t, "1")
		s.play(t, "submit 1 "+ordered)
		s.play(t, "run")
		s.play(t, "mute *->* NEW-VIEW")

		s.forceView(t, "2")

		require.Equal(t, failed, s.hosts[2].core.FailedPrimaries(), ordered)
	}
}

// Spec T3: a view does not succeed by deciding a part of what it has inherited.
func TestViewMustDecideItsBase(t *testing.T) {
	for decided, failed := range map[int]int{1: 1, 2: 0} {
		r := newLone(t, 4, 3)
		chain := r.blocksFromRoot("a", 2)
		r.commitBlocks(chain...)
		r.enterWithBase(1, chain[1])
		r.receive(0, r.commitCert(0, chain[decided-1], 0, 1, 2))
		r.finishTurn()

		r.receiveChanges(2, nil, 0, 1)

		require.Equal(t, failed, r.core.FailedPrimaries(), "%d decided", decided)
	}
}

// Spec T3: the backoff does not fall while an inherited request waits, however calm the period is.
func TestInheritedRequestKeepsTheBackoff(t *testing.T) {
	s := play(t, "new n=4 byz=0,3")
	s.play(t, "mute *->* REQUESTS")
	s.forceView(t, "1")
	s.forceView(t, "2")
	s.play(t, "submit 2 x")
	s.forceView(t, "5")

	s.play(t, "load 1 every=100ms in=10500ms")

	s.play(t, "expect 1 backoff=0!")
	s.play(t, "expect 2 backoff=1!")
}

// Spec T3, T8: a hand-over does not restart the calm period, so the backoff falls although terms are shorter than that.
func TestBackoffFallsAcrossTerms(t *testing.T) {
	s := play(t, "new n=4 byz=0,3 term=4s")
	s.forceView(t, "1")
	s.forceView(t, "2")
	s.forceView(t, "3")
	s.play(t, "expect all backoff=1!")

	s.play(t, "load 1 every=500ms in=10500ms")

	s.play(t, "expect all handovers=2! backoff=0!")
}

// backedOff returns a cluster in view 6, whose views 1, 2 and 5 have failed.
func backedOff(t *testing.T, settings string) *script {
	s := play(t, "new n=4 byz=0,3 "+settings)
	for _, view := range []string{"1", "2", "5", "6"} {
		s.forceView(t, view)
	}
	s.play(t, "expect all view=6! backoff=2!")
	return s
}

// Spec T3: failed views raise the backoff only once their primaries are a weak quorum, and a success starts the count
// again.
func TestOnlyAWeakQuorumOfPrimariesRaisesTheBackoff(t *testing.T) {
	s := play(t, "new n=4 byz=0,3")
	s.forceView(t, "1")
	s.forceView(t, "2")
	s.play(t, "expect 1,2 view=2! backoff=0!")

	s.play(t, "run in=1s")
	s.forceView(t, "5")
	s.forceView(t, "6")
	s.play(t, "expect 1,2 view=6! backoff=0!")

	s.forceView(t, "7")
	s.play(t, "expect 1,2 backoff=1!")
}

// Spec T3: the views that a replica passes after a failed one count as failed. Its backoff thus grows even if it only
// ever sees the views of one primary.
func TestPassedViewsCountAsFailed(t *testing.T) {
	r := newLone(t, 4, 3)

	for _, view := range []message.View{1, 5, 9} {
		r.receiveChanges(view, nil, 0, 2)
	}

	require.Equal(t, 2, r.progress().Backoff)
}

// Spec T3: an idle view succeeds once it has lasted for a timeout. Otherwise a faulty member could make the views of
// correct primaries fail in an idle cluster, by claiming to be mute.
func TestIdleViewSucceedsAfterATimeout(t *testing.T) {
	for idle, failed := range map[string]int{"200ms": 1, "800ms": 0} {
		s := play(t, "new n=4 byz=0,3")
		s.forceView(t, "1")
		s.play(t, "run in="+idle)

		s.forceView(t, "2")

		require.Equal(t, failed, s.hosts[2].core.FailedPrimaries(), idle)
	}
}

// Spec T3: from then on the backoff grows by one for each view that is left without success, up to its bound. Passing
// further views adds nothing.
func TestBackoffCountsViews(t *testing.T) {
	s := backedOff(t, "cap=8s")

	s.forceView(t, "90")
	s.play(t, "expect 1 backoff=3!")

	s.forceView(t, "91")
	s.forceView(t, "92")
	s.play(t, "expect 1 backoff=4!")
	require.Equal(t, 4, s.hosts[1].core.Status().BackoffMax)
	require.Equal(t, 8*clock.Second, s.hosts[1].core.Status().Timeout)
}

// Spec T3: the backoff decreases by one after 10 s. Decisions alone do not lower it.
func TestBackoffFallsSlowly(t *testing.T) {
	s := backedOff(t, "interval=64")

	s.play(t, "load 3 blocks=10 every=1s in=9s")
	s.play(t, "expect 1 backoff=2!")

	s.play(t, "load 3 blocks=10 every=1s in=2s")
	s.play(t, "expect 1 backoff=1!")
}

// Spec T3: the backoff also decreases in an idle cluster, so a later failure of the primary costs the shortest timeout.
func TestBackoffFallsInAnIdleCluster(t *testing.T) {
	s := backedOff(t, "")

	s.play(t, "run in=9s")
	s.play(t, "expect 1 backoff=2!")
	s.play(t, "run in=2s")
	s.play(t, "expect 1 backoff=1!")
	s.play(t, "run in=10s")
	s.play(t, "expect 1 backoff=0!")

	s.play(t, "crash 2")
	s.play(t, "submit 0,1,3 a")
	s.play(t, "run in=550ms")
	s.play(t, "expect 1 view=7! backoff=0!")
}

// Spec T3: a period is not calm if the progress timer has run for long at its end.
func TestLateObligationKeepsTheBackoff(t *testing.T) {
	s := backedOff(t, "")
	s.play(t, "run in=9s")
	s.play(t, "mute *->* PREPARE")

	s.play(t, "submit 1 a")
	s.play(t, "run in=1500ms")

	s.play(t, "expect 1 view=6! suspects=0! backoff=2!")
}

// Spec T3: a replica that is far behind cannot tell whether a view has succeeded, and keeps its backoff.
func TestLaggingReplicaKeepsItsBackoff(t *testing.T) {
	for decided, failed := range map[message.Seq]int{8: 1, 9: 0} {
		r := newLone(t, 4, 3)
		r.enterWithBase(1, r.root())
		r.receiveFromEach(&message.Status{Decided: decided}, 0, 1)

		r.receiveChanges(2, nil, 0, 1)

		require.Equal(t, failed, r.core.FailedPrimaries(), "%d behind", decided)
	}
}

// Spec T3: a late decision of the previous view is no success of a view that never begins.
func TestLateDecisionIsNoSuccess(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	r.commitBlocks(a)
	r.receiveChanges(1, nil, 0, 2)
	r.decideBlocks(a)

	r.receiveChanges(2, nil, 0, 2)

	require.Equal(t, 1, r.core.FailedPrimaries())
}
