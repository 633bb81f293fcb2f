package core_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec R4: a voter restarts as a learner among faulty peers. Whatever they send, and across further restarts, it signs
// nothing and repeats none of the votes in its log.
func TestLearnerNeverVotes(t *testing.T) {
	for world := range longtest.Pick[uint64](4, 20) {
		rnd := rand.New(rand.NewPCG(world, 4))
		c := newChaos(rnd.Uint64N)
		for range 300 {
			require.NoError(t, c.step())
		}
		c.h.crash(-1)
		c.h.learner = true
		c.h.boot(false)
		c.mute = append(c.mute, func(from, _ int, m message.Message) bool {
			if s, ok := m.(message.Signed); ok && from == c.h.id && m.Kind() != message.KindNewView { // a learner relays NEW-VIEWs
				signer, _ := s.Author()
				require.NotEqual(t, message.ReplicaID(c.h.id), signer, "%v", m.Kind())
			}
			require.False(t, from == c.h.id && m.Kind() == message.KindPrePrepare)
			return false
		})
		for range 1000 {
			require.NoError(t, c.step())
		}
	}
}

// Spec R4: the primary loses its log and restarts as a learner. It receives its own old NEW-VIEW, enters that view, and
// follows the others without proposing.
func TestLearnerMeetsItsOldVotes(t *testing.T) {
	s := play(t, "new n=4", "submit 0 a", "run", "crash 0", "restart 0", "run in=1s", "submit 0 b", "run", "expect all view=1! decided=2")
	proposed := len(s.hosts[1].sentKind(message.KindPrePrepare))
	s.play(t, "crash 1", "wipe 1", "learn 1", "restart 1", "run in=2s", "expect all view=1! executed=2",
		"submit 2 c", "run in=3s", "expect all view=2! executed=3", "expect 1 prepares=0! commits=0!")
	require.Len(t, s.hosts[1].sentKind(message.KindPrePrepare), proposed)
}

// Spec R4, T2: a learner answers no ping. Every quorum needs the other members, so the timeouts must follow the slowest
// of them.
func TestLearnerAnswersNoPing(t *testing.T) {
	s := play(t, "new n=4", "crash 3", "wipe 3", "learn 3", "restart 3", "submit 0 a", "run in=2s")
	list := s.hosts[3].sentKind(message.KindStatus)
	require.NotEmpty(t, list)
	for _, m := range list {
		require.Zero(t, m.(*message.Status).Echo)
		require.False(t, m.(*message.Status).Mute, "no primary need resign for it")
	}
}

// Spec C2: a learner with a wrong state detects the divergence like a voter.
func TestLearnerThatDiverges(t *testing.T) {
	play(t, "new n=4 interval=2 byz=3", "crash 3", "wipe 3", "learn 3", "restart 3", "rot 3", "submit 0 a b c", "run in=1s", "stops 3 diverged")
}
