package pacemaker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// afterTurns returns member 3 as it begins its first view, after turns of the given seconds.
func afterTurns(t *testing.T, seconds ...clock.Duration) *handoverFixture {
	c := inFirstView(t, 3)
	for view, lasted := range seconds[:2] {
		c.pass(lasted * clock.Second)
		c.enter(message.View(view + 1))
	}
	c.pass(seconds[2] * clock.Second)
	c.timing.succeeded = true
	c.Actions.Leave(3, nil)
	c.replica.EnterAsPrimary(3)
	c.pass(0)
	return c
}

func TestTermFollowsTheShortTermsOfAQuorum(t *testing.T) {
	for name, tc := range map[string]struct {
		seconds []clock.Duration
		owed    Obligation
		want    clock.Duration
	}{
		"all were short":         {[]clock.Duration{2, 5, 2}, OwedProposal, 6 * clock.Second},
		"one had its whole term": {[]clock.Duration{2, 30, 2}, OwedProposal, 0},
		"one has failed at once": {[]clock.Duration{2, 1, 2}, OwedProposal, 0},
		"the cluster is idle":    {[]clock.Duration{2, 2, 2}, OwedNothing, 0},
	} {
		c := afterTurns(t, tc.seconds...)
		c.timing.owed = tc.owed

		c.pass(c.Floor)

		if tc.want == 0 {
			require.Zero(t, c.shortEnd(), name)
		} else {
			require.Equal(t, tc.want, c.shortEnd().Sub(c.short.began), name)
		}
	}
}

func TestFailedTurnIsNoShortTerm(t *testing.T) {
	c := inFirstView(t, 3)
	c.pass(4 * c.Floor)
	c.timing.suspected = true

	c.enter(1)

	require.Zero(t, c.earlier.turns[0])
}

func TestComplaintShortensAFollowingTerm(t *testing.T) {
	c := afterTurns(t, 20, 20, 20)
	c.timing.owed = OwedProposal

	require.Equal(t, 4*c.Floor, c.complainAfter(c.Floor))
}
