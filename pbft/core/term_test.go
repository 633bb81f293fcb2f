package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// In these tests the timeout is 500 ms, and a replica examines its term at least every 250 ms.

// Spec T8: under load the members lead in turn. No request is lost, nobody is suspected and no timeout grows.
func TestLoadRotatesThePrimary(t *testing.T) {
	s := play(t, "new n=4 term=3s")

	s.play(t, "load 2 every=250ms in=13s")

	s.play(t, "expect all view=4! handovers=4! decided=52!")
	s.play(t, "expect all suspects=0! slow=0! backoff=0!")
	for _, h := range s.hosts {
		require.Equal(t, []core.Cause{core.CauseTerm}, h.causes())
	}
}

// Spec T8: a term has the configured length, by default 60 floors, and at least four timeouts.
func TestLengthOfATerm(t *testing.T) {
	for setting, almost := range map[string]string{"term=3s": "2750ms", "floor=100ms": "5750ms", "term=1s": "1750ms"} {
		s := play(t, "new n=4 "+setting)

		s.play(t, "load 0 every=250ms in="+almost)
		s.play(t, "expect all target=0!")

		s.play(t, "load 0 every=250ms in=500ms")
		s.play(t, "expect all view=1!")
	}
}

// Spec T8: an idle cluster keeps its primary.
func TestIdleClusterKeepsItsPrimary(t *testing.T) {
	s := play(t, "new n=4 term=3s")
	s.play(t, "submit 0 a")

	s.play(t, "run in=10s")

	s.play(t, "expect all target=0! suspects=0!")
}

// Spec T8: an isolated decision uses a third of a term, and idle time gives nothing back.
func TestTermRunsForAThirdAfterADecision(t *testing.T) {
	s := play(t, "new n=4 term=3s")
	s.play(t, "load 0 every=3s in=6s")

	s.play(t, "submit 0 a")
	s.play(t, "run in=900ms")
	s.play(t, "expect all target=0!")

	s.play(t, "run in=400ms")
	s.play(t, "expect all view=1! handovers=1!")
}

// Spec T8: backups suspect a primary two timeouts after its term. It gains no time by pausing between blocks, although
// they see no request wait.
func TestOverstayingPrimaryIsReplaced(t *testing.T) {
	s := play(t, "new n=4 term=3s overstay=0")

	s.play(t, "load 0 every=975ms in=3900ms")
	s.play(t, "expect all suspects=0!")

	s.play(t, "submit 0 a")
	s.play(t, "run in=350ms")
	s.play(t, "expect all view=1! handovers=0!")
	s.play(t, "expect 1,2,3 slow=1!")
	require.Equal(t, []core.Cause{core.CauseSlow}, s.hosts[2].causes())
}

// Spec T8: the term runs for an obligation although nothing is decided, and a hold-up does not excuse the primary.
func TestHoldUpExtendsNoTerm(t *testing.T) {
	s := play(t, "new n=4 term=3s overstay=0")
	s.play(t, "busy all")
	s.play(t, "mute *->0 REQUESTS")
	s.play(t, "submit 0 a")
	s.play(t, "submit 1,2 x")

	s.play(t, "run in=3900ms")
	s.play(t, "expect all suspects=0!")

	s.play(t, "run in=350ms")
	s.play(t, "expect all view=1! decided=2!")
}

// Spec T8, V1: a backup with a shorter term ends no view alone. It counts its suspicion once, and drops it when the
// term pauses.
func TestSuspicionPausesWithTheTerm(t *testing.T) {
	s := play(t, "new n=4 term=3s overstay=0,1,2")
	s.play(t, "load 0 every=500ms in=5s")
	s.play(t, "run in=5s")
	s.play(t, "expect 3 suspects=2 slow=1!")
	s.hosts[3].sent = nil

	s.play(t, "run in=2s")
	require.Empty(t, s.hosts[3].sentKind(message.KindSuspect))

	s.play(t, "submit 0 a")
	s.play(t, "run")
	require.NotEmpty(t, s.hosts[3].sentKind(message.KindSuspect))
	s.play(t, "expect all target=0!")
}

// endingTerm returns a cluster whose primary has just reached the end of its term, and has not committed block 12.
func endingTerm(t *testing.T) *script {
	s := play(t, "new n=4 term=3s")
	s.play(t, "load 0 every=250ms in=2750ms")
	s.play(t, "run in=200ms")
	s.play(t, "mute *->0 PREPARE,COMMIT,BLOCKS")
	s.play(t, "submit 0 a")
	s.play(t, "run in=50ms")
	return s
}

// Spec T8: at the end of its term the primary stops proposing, and waits for its blocks.
func TestPrimaryFinishesItsBlocks(t *testing.T) {
	s := endingTerm(t)

	s.play(t, "submit 0 b")
	s.play(t, "run in=100ms")
	s.play(t, "expect all tip=12! target=0!")

	s.play(t, "unmute")
	s.play(t, "run in=200ms")
	s.play(t, "expect all view=1! decided=13! suspects=0!")
}

// Spec T8: the primary resigns as soon as it has signed the COMMIT for its last block. It forwards the requests that it
// has not proposed with its VIEW-CHANGE, so that they are in its successor's first block.
func TestPrimaryResignsWithItsLastCommit(t *testing.T) {
	s := endingTerm(t)
	s.play(t, "submit 0 b")
	s.play(t, "run")
	s.play(t, "expect 1 pending=0!")
	s.play(t, "unmute")
	s.play(t, "mute *->0 COMMIT,BLOCKS,NEW-VIEW")
	s.play(t, "mute 0->2 REQUESTS")

	s.receive(1, 0, s.hosts[1].core.LastPrepare())
	s.receive(2, 0, s.hosts[2].core.LastPrepare())
	s.play(t, "run")

	s.play(t, "expect 0 view=0! target=1!")
	s.play(t, "expect 1,2,3 view=1! decided=13!")
}

// Spec T8: the primary waits for its blocks for at most a timeout.
func TestPrimaryWaitsOneTimeoutForItsBlocks(t *testing.T) {
	s := endingTerm(t)

	s.play(t, "run in=490ms")
	s.play(t, "expect all target=0!")

	s.play(t, "run in=100ms")
	s.play(t, "expect all view=1! handovers=1! slow=0!")
}

// Spec T8: a sole voter has nobody to hand over to.
func TestSoleVoterHasNoTerm(t *testing.T) {
	s := play(t, "new n=1 term=3s")

	s.play(t, "load 0 every=500ms in=5s")

	s.play(t, "expect 0 target=0! decided=10!")
}

// Spec T8, V9: a successor that is down costs no timeout, and the view change counts as one hand-over.
func TestHandoverSkipsADownSuccessor(t *testing.T) {
	s := play(t, "new n=4 term=3s")
	s.play(t, "crash 1")

	s.play(t, "load 2 every=250ms in=3250ms")

	s.play(t, "expect 0,2,3 view=2! decided=13! handovers=1!")
	require.Equal(t, []core.Cause{core.CauseTerm, core.CauseDown}, s.hosts[3].causes())
}

// withLearner returns seven members with a term of 3 s, of which replica 6 is a learner.
func withLearner(t *testing.T, settings string) *script {
	s := play(t, "new n=7 term=3s "+settings)
	s.play(t, "crash 6")
	s.play(t, "wipe 6")
	s.play(t, "learn 6")
	s.play(t, "restart 6")
	return s
}

// Spec T8, R4: a learner counts each hand-over too, whether or not a successor is skipped.
func TestLearnerCountsHandovers(t *testing.T) {
	for down, view := range map[string]string{"5": "2", "1": "3"} {
		s := withLearner(t, "")
		s.play(t, "crash "+down)

		s.play(t, "load 2 every=250ms in=7750ms")

		s.play(t, "expect 6 handovers=2! view="+view+"!")
	}
}

// Spec T8, R4: a learner suspects nobody, and does not take a deposition for a hand-over.
func TestLearnerDoesNotJudgeTheTerm(t *testing.T) {
	s := withLearner(t, "overstay=0")

	s.play(t, "load 2 every=250ms in=4500ms")

	s.play(t, "expect 6 view=1! slow=0! suspects=0! handovers=0!")
}

// Spec T8: a resignation long before the end of the term is no planned hand-over.
func TestEarlyResignationIsNotCounted(t *testing.T) {
	s := play(t, "new n=4 term=3s")
	s.play(t, "load 0 every=250ms in=1s")

	s.play(t, "retire 0")
	s.play(t, "run")

	s.play(t, "expect all view=1! handovers=0!")
}

// Spec T8: a replica that misses a view change does not count the previous hand-over again.
func TestMissedViewChangeIsNotCounted(t *testing.T) {
	s := play(t, "new n=4 term=3s")
	s.play(t, "load 0 every=250ms in=3250ms")
	s.play(t, "cut 0,1,2|3")
	s.play(t, "retire 1")
	s.play(t, "run")

	s.play(t, "heal")
	s.play(t, "run in=500ms")

	s.play(t, "expect 3 view=2! handovers=1!")
}

// Spec T8: a member that suspects the primary and claims to be mute neither shortens the term, nor makes the hand-over
// look like a failure.
func TestFaultyBackupShortensNoTerm(t *testing.T) {
	s := play(t, "new n=4 term=3s byz=3")
	s.play(t, "crash 3")

	for range 12 {
		s.play(t, "expect 0,1,2 target=0!")
		s.play(t, "byz 3 SUSPECT")
		s.receive(3, 0, &message.Status{Mute: true, Behind: true, Decided: 1000})
		s.play(t, "load 0 every=250ms in=250ms")
	}

	s.play(t, "expect 0,1,2 view=1! handovers=1! suspects=0!")
}

// Spec T8: each replica counts from its own entry, so a primary has a whole term after one that overstayed.
func TestSuccessorGetsAWholeTerm(t *testing.T) {
	s := play(t, "new n=4 term=3s overstay=0")
	s.play(t, "load 2 every=250ms in=4s")
	s.play(t, "run in=250ms view=1")

	s.play(t, "load 2 every=250ms in=2750ms")

	s.play(t, "expect all target=1!")
}

// Spec T8, T3: terms run on for as long as the load has lasted, but for at most two terms. The idle views that end as
// planned raise no backoff.
func TestTermsRunOnAfterALastingLoad(t *testing.T) {
	for lasted, views := range map[string]string{"1500ms": "0", "2500ms": "1", "4500ms": "2", "14500ms": "6"} {
		s := play(t, "new n=4 term=3s")

		s.play(t, "load 0 every=500ms in="+lasted)
		s.play(t, "run in=9s")

		s.play(t, "expect all view="+views+"! handovers="+views+"! backoff=0!")
	}
}

// Spec T8: after a lasting load, a primary cannot stop the backups' terms by proposing nothing.
func TestHiddenLoadStopsNoTerm(t *testing.T) {
	s := play(t, "new n=4 term=3s overstay=2")
	s.play(t, "load 0 every=500ms in=6s")

	s.play(t, "run in=5s")

	s.play(t, "expect all view=3! decided=12!")
}

// Spec T1: after a term, a successor that answers pings gets a sixth of a term beyond the timeout, but at most ten
// floors.
func TestSuccessorMayWarmUp(t *testing.T) {
	for term, almost := range map[string]string{"12s": "2200ms", "60s": "5200ms"} {
		s := play(t, "new n=4 term="+term)
		s.play(t, "load 0 every=3s in="+term)
		s.play(t, "run in=250ms")
		s.play(t, "mute *->1 REQUESTS")
		s.play(t, "relay 2,3 x")

		s.play(t, "run in="+almost)
		s.play(t, "expect all view=1! suspects=0!")

		s.play(t, "run in=500ms")
		s.play(t, "expect all view=2!")
	}
}

// Spec T1: a successor that crashes while it warms up costs only a timeout.
func TestSilentSuccessorGetsNoWarmUp(t *testing.T) {
	s := play(t, "new n=4 term=12s")
	s.play(t, "load 0 every=3s in=12s")
	s.play(t, "run in=250ms")
	s.play(t, "expect all view=1!")

	s.play(t, "crash 1 keep=all")
	s.play(t, "submit 2,3 x")
	s.play(t, "run in=600ms")

	s.play(t, "expect 0,2,3 view=2!")
}

// Spec T8, R2: only the primary counts the time for a mute voter. It must not carry that into an idle view, where it
// alone would find the term exceeded.
func TestMuteVoterUsesNoLaterTerm(t *testing.T) {
	s := play(t, "new n=4 term=12s")
	s.play(t, "submit 0 a")
	s.play(t, "run")
	s.play(t, "crash 2 keep=all")
	s.play(t, "restart 2")
	s.play(t, "run in=30s")
	s.play(t, "expect all view=1!")

	s.play(t, "submit 1 b")
	s.play(t, "run in=10s")

	s.play(t, "expect all view=1! slow=0!")
}

// Spec R2: a mute backup of an idle cluster reaches a new view even if the primary is down or ignores its claim.
func TestMuteBackupOutlastsAnIdleFaultyPrimary(t *testing.T) {
	for name, fault := range map[string]string{"down": "crash 0", "deaf": "mute 2->0 STATUS"} {
		t.Run(name, func(t *testing.T) {
			s := play(t, "new n=4 term=3s")
			s.play(t, "crash 2 keep=all")
			s.play(t, fault)
			s.play(t, "restart 2")

			s.play(t, "run in=5s")

			require.False(t, s.hosts[2].core.Progress().Mute)
			require.Equal(t, core.CauseMute, s.hosts[1].core.Left()[0].Cause)
			s.play(t, "expect 1 view=1! slow=0! backoff=0!")
		})
	}
}
