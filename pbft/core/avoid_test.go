package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// avoid 0,2 1 has replicas 0 and 2 list replica 1. Without the second word, it clears their lists.
func (s *script) avoid(a args) {
	var listed []message.ReplicaID
	for _, word := range a.words[1:] {
		listed = append(listed, message.ReplicaID(number(word)))
	}
	s.each(a, 1, func(h *host) {
		h.core.Avoid(listed)
		h.turn()
	})
}

// endFirstTerm runs a load until just after the first term of 3 s.
func (s *script) endFirstTerm(t *testing.T) { s.play(t, "load 0 every=100ms in=3300ms") }

// convictedSecond returns a cluster in view 0 in which all correct replicas hold evidence against replica 1.
func convictedSecond(t *testing.T, lines ...string) *script {
	s := play(t, append([]string{"new n=4 level=1 term=3s byz=1"}, lines...)...)
	s.play(t, "submit 0 a")
	s.play(t, "run")
	s.play(t, "byz 1 VIEW-CHANGE view=1")
	s.play(t, "run")
	require.Equal(t, []message.ReplicaID{1}, s.hosts[2].core.Avoided(), "it has reported less than its COMMIT")
	return s
}

// Spec V10: a member loses its turn if a weak quorum lists it, or if it lists itself. That costs no timeout.
func TestListedMemberLosesItsTurn(t *testing.T) {
	for listers, view := range map[string]string{"0,2,3": "2", "0,2": "2", "1": "2", "all": "2", "2": "1"} {
		s := play(t, "new n=4 term=3s")
		s.play(t, "avoid "+listers+" 1")

		s.endFirstTerm(t)

		s.play(t, "expect all view="+view+"! backoff=0! pending=0!")
	}
}

// Spec V10: the list also affects the current primary.
func TestListedPrimaryIsReplacedAtOnce(t *testing.T) {
	for _, listers := range []string{"1,2", "0"} {
		s := play(t, "new n=4")

		s.play(t, "avoid "+listers+" 0")
		s.play(t, "run")

		s.play(t, "expect all view=1!")
		require.Equal(t, core.CauseAvoided, s.hosts[s.list(listers)[0]].core.Left()[0].Cause, listers)
	}
}

// Spec V10: the suspicion ends when the member is taken off the list.
func TestSuspicionEndsWithTheListing(t *testing.T) {
	s := play(t, "new n=4")
	s.play(t, "avoid 1 0")
	s.play(t, "run in=1s")
	require.True(t, s.hosts[1].core.Status().Suspected)

	s.play(t, "avoid 1")
	s.play(t, "run in=1s")
	s.play(t, "avoid 2 0")
	s.play(t, "run in=1s")

	s.play(t, "expect all view=0!")
}

// Spec V10: a replica suspects a view that has not begun only once a quorum has asked for it.
func TestAvoidingWaitsForAQuorum(t *testing.T) {
	r := newLone(t, 7, 6)
	r.core.Avoid([]message.ReplicaID{1})

	r.receiveChanges(1, nil, 2, 3, 4)
	r.finishTurn()
	require.Zero(t, r.progress().Stats.Suspects)

	r.receiveChanges(1, nil, 5)
	r.finishTurn()
	require.EqualValues(t, 1, r.progress().Stats.Suspects)
}

// Spec V10: evidence ends every later turn of its culprit, also after a restart.
func TestConvictedMemberLosesItsTurns(t *testing.T) {
	s := convictedSecond(t)
	s.play(t, "stop 2,3")
	s.play(t, "restart 2,3")

	s.endFirstTerm(t)

	s.play(t, "expect 0,2,3 view=2! backoff=0! pending=0!")
}

// Spec V10: a conviction outlasts a change of members, whether or not the replica restarts.
func TestConvictionOutlastsTheEpoch(t *testing.T) {
	s := convictedSecond(t, "epochs spare=1")

	s.play(t, "change 0 1,1,1,1,0")
	s.play(t, "run in=2s")
	s.play(t, "stop 3")
	s.play(t, "restart 3")

	s.play(t, "expect 2,3 epoch=1!")
	require.Equal(t, []message.ReplicaID{1}, s.hosts[2].core.Avoided())
	require.Equal(t, []message.ReplicaID{1}, s.hosts[3].core.Avoided())
}

// Spec V10: once a weak quorum of primaries has failed, the next one leads for a whole term even if it is avoided.
func TestSomebodyLeadsIfAllAreAvoided(t *testing.T) {
	s := play(t, "new n=4 term=3s")
	s.play(t, "submit 0 a")
	s.play(t, "run")
	for _, id := range []string{"1", "2", "3", "0"} {
		s.play(t, "avoid "+id+" "+id)
	}
	s.play(t, "run")
	s.play(t, "expect all view=3!")

	s.play(t, "load 0 every=100ms in=2s")

	s.play(t, "expect all view=3! pending=0!")
}

// Spec V10: replicas that have just started count no view as failed (T3), and must not pass on their turns endlessly.
func TestSomebodyLeadsIfAllAreAvoidedAtTheStart(t *testing.T) {
	s := play(t, "new n=4 term=3s")
	s.play(t, "submit 0 a")
	s.play(t, "run")
	for _, id := range []string{"1", "2", "3", "0"} {
		s.play(t, "crash "+id)
		s.play(t, "restart "+id)
		s.play(t, "avoid "+id+" "+id)
	}

	s.play(t, "submit 0,1,2,3 b")
	s.play(t, "run in=2s")

	s.play(t, "expect all pending=0!")
	require.LessOrEqual(t, s.hosts[0].core.Progress().View, message.View(8))
}

// Spec V10: no view succeeds at a replica that stays far behind. It goes on avoiding, because the views last.
func TestLaggingReplicaGoesOnAvoiding(t *testing.T) {
	s := play(t, "new n=4 term=3s interval=4")
	s.play(t, "avoid 0,2 1")
	s.play(t, "submit 0 a")
	s.play(t, "run")
	s.play(t, "busy 2")

	for s.hosts[0].core.Progress().View < 10 {
		s.play(t, "load 0 every=100ms in=500ms")
		view := s.hosts[0].core.Progress().View
		require.NotEqualValues(t, 1, view%4, "the avoided member leads view %d", view)
	}
}

// Spec V10: f faulty members that suspect every view have nobody avoided.
func TestSuspicionsOfFaultyMembersAvoidNobody(t *testing.T) {
	s := play(t, "new n=4 term=3s byz=3")
	s.play(t, "byz 3 SUSPECT view=1")
	s.play(t, "byz 3 VIEW-CHANGE view=2")

	s.endFirstTerm(t)

	s.play(t, "expect 0,1,2 view=1!")
	require.NotContains(t, s.hosts[2].core.Avoided(), message.ReplicaID(1))
}

// Spec V10: a sole voter leads even if it still lists itself.
func TestListedSoleVoterRestarts(t *testing.T) {
	s := play(t, "new n=4 level=1", "epochs spare=0")
	s.play(t, "change 0 0,1,0,0")
	s.play(t, "run in=2s")
	s.play(t, "crash 1 keep=all")
	s.play(t, "restart 1")
	h := s.hosts[1]
	s.play(t, "avoid 1 1")

	for range 50 {
		s.round()
	}

	require.Less(t, int(h.core.Progress().Target), 5)
}
