package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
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
		"deposed during the hand-over": {term: term{endedAt: second(1)}, why: suspicions, want: CauseOthers},
		"in time":                      {term: term{used: 30 * clock.Second}, why: both, want: CauseTerm},
		"too late":                     {term: term{used: 31 * clock.Second, overstayed: true}, why: both, want: CauseSlow},
	} {
		c := rated(t, 4, 3)
		c.term = tc.term
		c.target = tc.target
		for _, i := range tc.mute {
			c.onStatus(i, &message.Status{Mute: true})
		}

		c.recordCause(tc.why)

		require.Equal(t, tc.want, c.Left()[0].Cause, name)
	}
}

// Spec T8, R2: a claim to be mute does not start a backup's term. A faulty member could otherwise make it to the
// backups alone, and have them suspect an idle primary.
func TestMuteClaimStartsOnlyThePrimarysTerm(t *testing.T) {
	for self, loaded := range []bool{true, false} {
		c := rated(t, 4, self)

		c.onStatus(3, &message.Status{Mute: true})

		c.runForMuteVoter()

		require.Equal(t, loaded, c.term.runsTo.After(c.now), "replica %d", self)
	}
}

// Spec V8: a replica pings sooner only while it waits to stop, and after it has resigned.
func TestRetiredPrimaryPingsSooner(t *testing.T) {
	backup := rated(t, 4, 3)
	usual := backup.timing.statusAt
	backup.handOver()
	require.Equal(t, usual, backup.timing.statusAt)

	c := rated(t, 4, 0)
	usual = c.timing.statusAt
	c.Retire(c.now)
	c.handOver()
	require.Equal(t, usual, c.timing.statusAt)

	c.handOver()
	require.True(t, c.timing.statusAt.Before(usual))
}

// Spec C8: a primary that has halted proposes no filler.
func TestHaltedPrimaryFillsNothing(t *testing.T) {
	c := rated(t, 4, 0)
	c.halt(ErrRemoved)

	c.Fill(1, operationOf(1, 1, 0))

	require.Zero(t, c.top)
}

// Spec V6: only an answering primary that has reported a lower rank for the target view gets more time for its
// NEW-VIEW.
func TestWhoMayBorrowFromItsTerm(t *testing.T) {
	lower := &message.ViewChange{View: 1}
	higher := &message.ViewChange{View: 1, Rank: message.Rank{Seq: 5}}
	for name, tc := range map[string]struct {
		primary, other *message.ViewChange
		silence        clock.Duration
		borrows        bool
	}{
		"a lower rank":                 {lower, higher, 0, true},
		"the same rank":                {higher, higher, 0, false},
		"it is silent":                 {lower, higher, clock.Second, false},
		"it has not reported":          {nil, higher, 0, false},
		"its report is old":            {&message.ViewChange{}, higher, 0, false},
		"the other is of another view": {lower, &message.ViewChange{View: 2, Rank: higher.Rank}, 0, false},
	} {
		c := rated(t, 4, 3)
		c.leave(1, nil)
		c.changes.newest[1] = tc.primary
		c.changes.newest[2] = tc.other
		c.now = c.now.Add(tc.silence)

		require.Equal(t, tc.borrows, c.borrowTimeout(), name)
	}
}

// Spec T8: a primary cannot overstay a view that has not begun.
func TestNoTermDuringAViewChange(t *testing.T) {
	c := rated(t, 4, 3)
	c.term.runsTo = second(60)
	c.leave(1, nil)
	c.now = second(40)

	c.checkTerm()

	require.False(t, c.suspects())
}

// Spec V8: entering a view does not show that a replica which has just started is level with the others.
func TestEntryDoesNotEndALag(t *testing.T) {
	c := rated(t, 4, 3)
	c.enter(&message.NewView{View: 2})

	othersDecided(c, 1000)

	require.True(t, c.declines())
}

// Spec T8: a claim to be mute does not cut short the time for which the primary's term runs on after load. Its backups
// would otherwise find the term exceeded.
func TestMuteClaimKeepsThePeriodOfLoad(t *testing.T) {
	c := rated(t, 4, 0)
	c.noteLoad()
	before := c.term
	c.onStatus(3, &message.Status{Mute: true})

	c.runForMuteVoter()

	require.Equal(t, before, c.term)
}

// Spec T1: a replica that pulls inherited blocks is held up, although all its peers have them. Its timeout counts from
// the turn in which they are complete.
func TestPullingTheBaseHoldsUpTheTimer(t *testing.T) {
	c := rated(t, 4, 3)
	c.base.Seq = 2
	for i := range 3 {
		c.peers[i].status.Tip = 2
	}

	c.noteHeldUp()
	require.Equal(t, c.now, c.timing.heldUpTo)

	c.now = c.now.Add(c.timing.floor)
	c.held = 2
	c.noteHeldUp()
	require.Equal(t, c.now, c.timing.heldUpTo)
}
