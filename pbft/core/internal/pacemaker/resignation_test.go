package pacemaker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A resignation is attributed to the term or to a mute backup only if that explains it (spec T8, R2).
func TestCauseOfAResignation(t *testing.T) {
	resignation := &message.Leave{Changes: []message.ViewChange{{Signer: 0}}}
	suspicions := &message.Leave{Suspects: []message.Suspect{{Signer: 1}, {Signer: 2}}}
	both := &message.Leave{Changes: resignation.Changes, Suspects: suspicions.Suspects[:1]}
	for name, tc := range map[string]struct {
		term   term
		mute   []int
		target message.View
		why    *message.Leave
		want   Cause
	}{
		"a backup is mute":             {mute: []int{2}, why: resignation, want: CauseMute},
		"the primary is mute":          {mute: []int{0}, why: resignation, want: CauseRestart},
		"a later turn is declined":     {mute: []int{2}, target: 4, why: resignation, want: CauseRestart},
		"nobody has resigned":          {mute: []int{2}, why: suspicions, want: CauseOthers},
		"deposed during the hand-over": {term: term{endedAt: clock.At(int64(clock.Second))}, why: suspicions, want: CauseOthers},
		"in time":                      {term: term{used: 30 * clock.Second}, why: both, want: CauseTerm},
		"too late":                     {term: term{used: 31 * clock.Second, overstayed: true}, why: both, want: CauseSlow},
	} {
		c := newHandoverFixture(t, 3)
		c.replica.Hook.Policy = parttest.Silent{} // only the call below records a cause
		c.Actions.Leave(tc.target, nil)
		c.term = tc.term
		for _, i := range tc.mute {
			c.receiveStatus(i, &message.Status{Mute: true})
		}

		c.recordCause(tc.why)

		require.Equal(t, tc.want, c.Left()[0].Cause, name)
	}
}

// Spec T8, R2: a claim to be mute does not start a backup's term. A faulty member could otherwise make it to the
// backups alone, and have them suspect an idle primary.
func TestMuteClaimStartsOnlyThePrimarysTerm(t *testing.T) {
	for self, loaded := range []bool{true, false} {
		c := newHandoverFixture(t, self)

		c.receiveStatus(3, &message.Status{Mute: true})

		c.runForMuteVoter()

		require.Equal(t, loaded, c.term.runsTo.After(c.Now), "replica %d", self)
	}
}

// Spec V6: only an answering primary that has reported a lower rank for the target view gets more time for its
// NEW-VIEW.
func TestWhoMayBorrowFromItsTerm(t *testing.T) {
	const target = 5 // member 1 leads it
	lower := &message.ViewChange{View: target}
	higher := &message.ViewChange{View: target, Rank: message.Rank{Seq: 5}}
	for name, tc := range map[string]struct {
		primary, other *message.ViewChange
		silence        clock.Duration
		borrows        bool
	}{
		"a lower rank":                 {lower, higher, 0, true},
		"the same rank":                {higher, higher, 0, false},
		"it is silent":                 {lower, higher, clock.Second, false},
		"it has not reported":          {nil, higher, 0, false},
		"its report is old":            {&message.ViewChange{View: target - 1}, higher, 0, false},
		"the other is of another view": {lower, &message.ViewChange{View: target + 1, Rank: higher.Rank}, 0, false},
	} {
		c := newHandoverFixture(t, 3)
		c.Actions.Leave(target, nil)
		c.receiveChange(1, tc.primary)
		c.receiveChange(2, tc.other)
		c.Now = c.Now.Add(tc.silence)

		require.Equal(t, tc.borrows, c.borrowTimeout(), name)
	}
}

// Spec T8: a primary cannot overstay a view that has not begun.
func TestNoTermDuringAViewChange(t *testing.T) {
	c := newHandoverFixture(t, 3)
	c.term.runsTo = c.Now.Add(59 * clock.Second)
	c.Actions.Leave(1, nil)
	c.Now = c.Now.Add(39 * clock.Second)

	c.checkTerm()

	require.False(t, c.suspects())
}

// Spec V8: entering a view does not show that a replica which has just started is level with the others.
func TestEntryDoesNotEndALag(t *testing.T) {
	c := newHandoverFixture(t, 3)
	c.replica.Enter(2)

	c.receiveStatus(1, &message.Status{Decided: 1000})
	c.receiveStatus(2, &message.Status{Decided: 1000})

	require.True(t, c.Declines())
}

// Spec T8: a claim to be mute does not cut short the time for which the primary's term runs on after load. Its backups
// would otherwise find the term exceeded.
func TestMuteClaimKeepsThePeriodOfLoad(t *testing.T) {
	c := newHandoverFixture(t, 0)
	c.noteLoad()
	before := c.term
	c.receiveStatus(3, &message.Status{Mute: true})

	c.runForMuteVoter()

	require.Equal(t, before, c.term)
}

// Spec T1: a replica that pulls inherited blocks is held up, although all its peers have them. Its timeout counts from
// the turn in which they are complete.
func TestPullingTheBaseHoldsUpTheTimer(t *testing.T) {
	c := newHandoverFixture(t, 3)
	first, parent := c.replica.Body(c.Root, parttest.Operation(1, 1, 0))
	last, base := c.replica.Body(parent, parttest.Operation(1, 2, 0))
	c.replica.EnterAt(1, c.replica.FirstViewCert(base))
	for i := range 3 {
		c.receiveStatus(i, &message.Status{Tip: 2})
	}

	c.noteHeldUp()
	require.Equal(t, c.Now, c.timing.heldUpTo)

	c.Now = c.Now.Add(c.Floor)
	c.pullBodies(first, last)
	c.noteHeldUp()
	require.False(t, c.timing.heldUp)
	require.Equal(t, c.Now, c.timing.heldUpTo)
}

// Spec T9: a replica that suspects the primary reports its oldest request to all members.
func TestSuspicionNeedsWitnesses(t *testing.T) {
	c := newHandoverFixture(t, 1)
	require.False(t, c.needsWitnesses())

	c.timing.suspected = true

	require.True(t, c.needsWitnesses())
}
