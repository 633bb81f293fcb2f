package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// forceView has the faulty replicas 0 and 3 ask for a view.
func (s *script) forceView(t *testing.T, view string) {
	s.play(t, "byz 0 VIEW-CHANGE view="+view)
	s.play(t, "byz 3 VIEW-CHANGE view="+view)
	s.play(t, "run")
}

// Spec T3: a view succeeds if it decides the request that was the oldest on entry, whatever else still waits.
func TestOnlyTheOldestRequestIsInherited(t *testing.T) {
	for ordered, backoff := range map[string]string{"older": "0", "newer": "1"} {
		s := play(t, "new n=4 byz=0,3")
		s.play(t, "mute *->* REQUESTS")
		s.play(t, "submit 2 older newer")
		s.forceView(t, "1")
		s.play(t, "submit 1 "+ordered)
		s.play(t, "run")

		s.forceView(t, "2")

		s.play(t, "expect 2 backoff="+backoff+"!")
	}
}

// Spec T3: a view does not succeed by deciding a part of what it has inherited.
func TestViewMustDecideItsBase(t *testing.T) {
	for decided, backoff := range map[int]int{1: 1, 2: 0} {
		r := newLone(t, 4, 3)
		chain := r.blocksFromRoot("a", 2)
		r.commitBlocks(chain...)
		r.enterWithBase(1, chain[1])
		r.receive(0, r.commitCert(0, chain[decided-1], 0, 1, 2))
		r.finishTurn()

		r.receiveChanges(2, nil, 0, 1)

		require.Equal(t, backoff, r.progress().Backoff, "%d decided", decided)
	}
}

// Spec T3: the backoff does not fall while an inherited request waits, however calm the period is.
func TestInheritedRequestKeepsTheBackoff(t *testing.T) {
	s := play(t, "new n=4 byz=0,3")
	s.play(t, "mute *->* REQUESTS")
	s.play(t, "submit 2 x")
	s.forceView(t, "5")

	s.play(t, "load 1 every=500ms in=11s")

	s.play(t, "expect 1 backoff=3!")
	s.play(t, "expect 2 backoff=4!")
}

// Spec T3, T8: a hand-over does not restart the calm period, so the backoff falls although terms are shorter than that.
func TestBackoffFallsAcrossTerms(t *testing.T) {
	s := play(t, "new n=4 byz=0,3 term=4s")
	s.forceView(t, "2")
	s.play(t, "expect all backoff=1!")

	s.play(t, "load 1 every=500ms in=10500ms")

	s.play(t, "expect all handovers=2! backoff=0!")
}
