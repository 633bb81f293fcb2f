package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec T1: any decision restarts the timer, although it leaves a request waiting.
func TestAnyDecisionRestartsTheTimer(t *testing.T) {
	s := play(t, "new n=4")
	s.play(t, "mute 1->* REQUESTS")
	s.play(t, "relay 1 x")

	s.play(t, "load 0 every=490ms in=1960ms")
	s.play(t, "expect 1 pending=1! suspects=0!")

	s.play(t, "run in=20ms")
	s.play(t, "expect 1 suspects=1!")
}

// Spec T1: a suspicion ends with the next decision, and is then no longer repeated.
func TestDecisionEndsTheSuspicion(t *testing.T) {
	s := play(t, "new n=4")
	s.play(t, "mute 1->* REQUESTS")
	s.play(t, "submit 1 x")
	s.play(t, "run in=510ms")
	s.play(t, "expect 1 suspects=1!")

	s.play(t, "submit 0 a")
	s.play(t, "run in=490ms")

	s.play(t, "expect 1 pending=1! suspects=1!")
}

// Spec T1: the timer starts with the obligation, however long ago the last decision was.
func TestIdleTimeDoesNotCount(t *testing.T) {
	s := play(t, "new n=4")
	s.play(t, "submit 0 a")
	s.play(t, "run in=2s")
	s.play(t, "mute 1->* REQUESTS")

	s.play(t, "submit 1 x")
	s.play(t, "run in=490ms")
	s.play(t, "expect 1 suspects=0!")

	s.play(t, "run in=20ms")
	s.play(t, "expect 1 suspects=1!")
}

// Spec T1, V6: an undecided base is an obligation, and its timer starts when the view is entered.
func TestUndecidedBaseIsAnObligation(t *testing.T) {
	r := newLone(t, 4, 2)
	r.letPass(clock.Second)
	r.enterWithBase(1, r.block(0, r.root(), "a"))

	r.letPass(490 * clock.Millisecond)
	require.Zero(t, r.progress().Stats.Suspects)

	r.letPass(20 * clock.Millisecond)
	require.EqualValues(t, 1, r.progress().Stats.Suspects)
}

// holdUps has the ways in which replica 1 can be held up: a step that causes each, and one that ends it.
var holdUps = map[string]struct{ begin, end string }{
	"execution": {"busy 1", "busy 1"},
	"window":    {"mute *->* CHECKPOINT", "unmute"},
	"lag":       {"mute *->1 COMMIT,BLOCKS", "unmute"},
}

// heldUp returns a cluster in which replica 1 has been held up for two seconds, with a request that only it knows.
func heldUp(t *testing.T, how string) *script {
	s := play(t, "new n=4 interval=2")
	s.play(t, holdUps[how].begin)
	s.play(t, "submit 0 a")
	if how == "window" {
		s.play(t, "submit 0 b c d")
	}
	s.play(t, "mute 1->* REQUESTS")
	s.play(t, "submit 1 x")
	s.play(t, "run in=2s")
	return s
}

// Spec T1: the timeout counts from when the replica was last held up.
func TestTimeoutCountsFromTheEndOfAHoldUp(t *testing.T) {
	for how, steps := range holdUps {
		t.Run(how, func(t *testing.T) {
			s := heldUp(t, how)

			s.play(t, steps.end)
			s.play(t, "mute 1->* REQUESTS")
			s.play(t, "run in=490ms")
			s.play(t, "expect 1 suspects=0!")

			s.play(t, "run in=400ms")
			s.play(t, "expect 1 suspects=1")
		})
	}
}

// Spec T1, V9: no hold-up excuses a primary that is silent.
func TestHoldUpExcusesNoSilentPrimary(t *testing.T) {
	for how := range holdUps {
		t.Run(how, func(t *testing.T) {
			s := heldUp(t, how)

			s.play(t, "crash 0")
			s.play(t, "run in=510ms")

			s.play(t, "expect 1 suspects=1")
		})
	}
}

// Spec T1: a primary cannot hold a backup up by claiming to have decided more.
func TestOneClaimHoldsNobodyUp(t *testing.T) {
	r := newLone(t, 4, 1)
	r.submit("x")

	for range 6 {
		r.receive(0, &message.Status{Echo: 1, Decided: 5})
		r.letPass(90 * clock.Millisecond)
	}

	require.EqualValues(t, 1, r.progress().Stats.Suspects)
}
