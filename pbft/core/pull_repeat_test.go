package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// slowSource is a cluster in which replica 3 has missed ten intervals, and reaches only replica 0.
type slowSource struct {
	*script

	delay   clock.Duration // of each answer
	transit []lateAnswer
	copies  map[message.Seq]int // how many answers have begun above each block
}

type lateAnswer struct {
	*message.Blocks

	at clock.Instant
}

func newSlowSource(t *testing.T, delay clock.Duration) *slowSource {
	s := &slowSource{delay: delay, copies: make(map[message.Seq]int)}
	s.script = play(t, "new n=4 interval=2", "cut 0,1,2|3", "load 0 every=1ms in=20ms", "cut 0,3|1,2")
	s.mute = append(s.mute, func(from, _ int, m message.Message) bool {
		answer, ok := m.(*message.Blocks)
		if !ok || from != 0 {
			return false
		}
		s.copies[answer.From.Seq]++
		s.transit = append(s.transit, lateAnswer{answer, s.hosts[3].now.Add(s.delay)})
		return true
	})
	return s
}

// catchUpTo runs until replica 3 has decided a block.
func (s *slowSource) catchUpTo(t *testing.T, seq message.Seq) {
	h := s.hosts[3]
	for step := 0; h.core.Status().Decided.Seq < seq; step++ {
		require.Less(t, step, 2000)
		for len(s.transit) > 0 && !h.now.Before(s.transit[0].at) {
			s.receive(0, 3, s.transit[0].Blocks)
			s.transit = s.transit[1:]
		}
		s.play(t, "run in=20ms")
	}
}

// Spec N9: once a replica knows how long its only peer takes, it gets each block once, and so stays within its ration.
func TestOnlyPeerSendsEachBlockOnce(t *testing.T) {
	for _, delay := range []clock.Duration{80 * clock.Millisecond, 600 * clock.Millisecond, 2 * clock.Second} {
		s := newSlowSource(t, delay)

		s.catchUpTo(t, 20)

		require.LessOrEqual(t, s.copies[0], 8, delay)
		for from := message.Seq(2); from < 20; from += 2 {
			require.Equal(t, 1, s.copies[from], "above block %d, with a delay of %v", from, delay)
		}
	}
}

// Spec N9: a slow peer is asked again if its answer is lost.
func TestLostAnswerOfTheOnlyPeer(t *testing.T) {
	s := newSlowSource(t, 600*clock.Millisecond)
	s.catchUpTo(t, 4)

	s.transit = nil
	s.catchUpTo(t, 8)

	require.Equal(t, 2, s.copies[4])
}

// Spec N9: a peer that answers slowly and then falls silent does not delay the pulls to others, even if it is the only one
// that claims to have the blocks.
func TestSlowPeerDelaysNoOtherPull(t *testing.T) {
	s := newSlowSource(t, 4*clock.Second)
	s.catchUpTo(t, 2)

	s.play(t, "mute 1,2->3 STATUS", "heal")

	s.play(t, "run in=1s who=3 decided=4")
}

// Spec N9: after a congestion, a replica that hears the others repeats a lost pull within a timeout.
func TestCongestionDelaysNoLaterPull(t *testing.T) {
	s := newSlowSource(t, 4*clock.Second)
	s.catchUpTo(t, 18)

	s.mute = nil
	s.play(t, "mute 1,2->3 BLOCKS", "heal")

	s.play(t, "run in=1s who=3 decided=20")
}

// Spec N9: neither an outage nor the wait for a lost answer lengthens the next wait for the only peer.
func TestLossesDoNotSlowTheOnlyPeer(t *testing.T) {
	s := newSlowSource(t, 300*clock.Millisecond)
	s.play(t, "run in=300ms", "cut 0,1,2|3", "run in=20s", "cut 0,3|1,2")
	s.transit = nil
	s.catchUpTo(t, 2)

	for seq := message.Seq(4); seq <= 12; seq += 2 {
		lost := s.hosts[3].now
		s.transit = nil

		s.catchUpTo(t, seq)

		require.Less(t, s.hosts[3].now.Sub(lost), 2*clock.Second)
	}
}
