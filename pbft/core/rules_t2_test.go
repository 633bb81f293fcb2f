package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// Spec T2: the timeout follows the round trip to the nearest quorum. Replica 3 never answers, and has no effect on it.
func TestUnitFollowsTheQuorum(t *testing.T) {
	s := play(t, "new n=4 floor=40ms cap=8s")
	for range 50 {
		for _, h := range s.hosts {
			h.tick(max(h.deadline.Sub(h.now), 0))
			h.turn()
			h.sync()
		}
		for _, h := range s.hosts {
			h.now = h.now.Add(20 * clock.Millisecond) // the delay between replicas 0, 1 and 2
		}
		for i := range 9 {
			s.deliver(i/3, i%3, anything, false)
		}
	}
	st := s.hosts[1].core.Status()
	require.GreaterOrEqual(t, st.Timeout, 80*clock.Millisecond, "4 times 20 ms at least")
	require.Less(t, st.Timeout.Seconds(), 2.0)
	require.Equal(t, 0, st.Backoff)
}

// Spec T2: the primary answers pings late and the backups at once. The timeout does not follow the primary.
func TestUnitIgnoresThePrimary(t *testing.T) {
	s := play(t, "new n=4 floor=40ms cap=8s")
	for i := range 50 {
		for _, h := range s.hosts {
			h.tick(max(h.deadline.Sub(h.now), 0))
			h.turn()
			h.sync()
		}
		for _, h := range s.hosts {
			h.now = h.now.Add(clock.Millisecond)
		}
		for j := range 16 {
			if late := j/4 == 0 || j%4 == 0; !late || i%10 == 9 {
				s.deliver(j/4, j%4, anything, false)
			}
		}
	}
	require.Less(t, s.hosts[1].core.Status().Timeout, 200*clock.Millisecond)
}

// Spec T2: the first round trips take 400 ms, and later ones no time. Running progress and NEW-VIEW timers become
// shorter with the timeout.
func TestTimersFollowShorterTimeouts(t *testing.T) {
	for _, lines := range [][]string{
		{"mute *->0 REQUESTS", "submit 1 x", "run in=3s", "expect 1 suspects=1"},
		{"mute 1->* NEW-VIEW", "crash 0 keep=all", "restart 0", "run", "expect 2,3 target=1! suspects=0!", "run in=3s", "expect 2,3 target=2"},
	} {
		s := play(t, "new n=4 byz=0 floor=100ms cap=8s")
		for range 3 {
			for _, h := range s.hosts {
				h.tick(max(h.deadline.Sub(h.now), 0))
				h.turn()
				h.sync()
			}
			for _, h := range s.hosts {
				h.now = h.now.Add(200 * clock.Millisecond)
			}
			for i := range 16 {
				s.deliver(i/4, i%4, anything, false)
			}
		}
		require.Greater(t, s.hosts[1].core.Status().Timeout, 3*clock.Second)
		s.play(t, lines...)
	}
}

// Spec T5: a pause of the process postpones the timer at most twice, and each time is counted.
func TestPausesPutOffTwice(t *testing.T) {
	s := play(t, "new n=4", "mute *->1", "submit 1 x", "turn 1", "tick 1 +3s", "turn 1", "tick 1 +3s", "turn 1", "expect 1 suspects=0!",
		"tick 1 +3s", "turn 1", "expect 1 suspects=1!")
	require.EqualValues(t, 2, s.hosts[1].core.Status().Stats.Pauses)
}

// Spec T1: a replica does not suspect the primary if the obligation was decided earlier in the turn in which the timer
// fires.
func TestDecidedInTheTurnOfTheTimer(t *testing.T) {
	prepared := []string{"new n=4 byz=3", "crash 3", "mute 2->*", "submit 0 a", "run in=20ms", "byz 3 PREPARE at=a", "run in=380ms", "expect 1 certified=1 decided=0! suspects=0!"}
	play(t, append(prepared, "tick 1 +200ms", "expect 1 suspects=1!")...)
	play(t, append(prepared, "byz 3 COMMIT at=a", "deliver 3->1 COMMIT", "expect 1 decided=1", "tick 1 +200ms", "expect 1 suspects=0!")...)
}
