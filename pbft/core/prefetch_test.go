package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pulled returns the start of each range of blocks that replica i has pulled, by member.
func (s *script) pulled(i int) map[message.ReplicaID][]message.Seq {
	list := map[message.ReplicaID][]message.Seq{}
	for _, o := range s.hosts[i].sent {
		if m, ok := o.Msg.(*message.Fetch); ok {
			list[o.To] = append(list[o.To], m.From.Seq)
		}
	}
	return list
}

// Spec N9: replica 3 was offline for 15 checkpoint intervals. It pulls different ranges from all backups in parallel.
func TestAwayAsksAllAtOneTime(t *testing.T) {
	s := play(t, "new n=4 interval=2", "cut 0,1,2|3", "load 0 every=10ms in=300ms", "expect 0,1,2 decided=30", "heal", "mute *->3 BLOCKS",
		"run in=1s who=3 fetches=6")
	require.Equal(t, map[message.ReplicaID][]message.Seq{1: {0, 2, 4, 6, 8}, 2: {1, 3, 5, 7}}, s.pulled(3),
		"single blocks until their size is known, and none from the primary")
	s.play(t, "unmute", "run in=2s who=3 executed=30")
}

// Spec N9: a pull may name its start by the seq alone. A lagging replica therefore prefetches the blocks above the
// stable checkpoint too, and pulls each block once.
func TestAwayAsksForTheNewestToo(t *testing.T) {
	s := play(t, "new n=4 interval=8", "cut 0,1,2|3", "load 0 every=10ms in=200ms", "expect 0,1,2 decided=20! stable=16!", "heal",
		"run in=1s who=3 executed=20")
	require.Equal(t, map[message.ReplicaID][]message.Seq{1: {0, 2, 4, 6, 8}, 2: {1, 3, 5, 7, 16}}, s.pulled(3))

	s = play(t, "new n=4 interval=2", "cut 0,1,2|3", "load 0 every=10ms in=300ms", "heal", "run in=1s who=3 executed=30")
	require.EqualValues(t, 9+10, s.hosts[3].core.Status().Stats.Fetches, "nine single blocks, and then each interval once")
}

// Spec N9: a member that answers no pull is asked less and less often, and does not delay catching up.
func TestAwayAmongSilence(t *testing.T) {
	s := play(t, "new n=4 interval=2", "cut 0,1,2|3", "load 0 every=10ms in=800ms", "heal", "mute 1->3 BLOCKS", "run in=3s who=3 executed=80")
	n := s.pulled(3)
	require.Less(t, 3*len(n[1]), len(n[0])+len(n[2]))
}

// A member that answers at once, but without a proof, is asked no more often than a silent one (spec N9).
func TestAnswersWithoutProofDoNotCount(t *testing.T) {
	s := play(t, "new n=4 interval=2", "cut 0,1,2|3", "load 0 every=10ms in=800ms", "heal")
	s.mute = append(s.mute, func(from, to int, m message.Message) bool {
		if b, ok := m.(*message.Blocks); ok && from == 1 && len(s.pulled(3)[1]) < 200 {
			b.Stable, b.Commit, b.Links = nil, nil, nil
		}
		return false
	})
	s.play(t, "run in=3s who=3 executed=80")
	n := s.pulled(3)
	require.Less(t, 3*len(n[1]), len(n[0])+len(n[2]))
}
