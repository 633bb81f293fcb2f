package pacemaker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var complainant = message.PublicKey{7}

// inFirstView returns a member whose first term has just begun.
func inFirstView(t *testing.T, self int) *handoverFixture {
	c := newHandoverFixture(t, self)
	c.BeginTurn()
	return c
}

// pass takes a turn after some time.
func (c *handoverFixture) pass(d clock.Duration) {
	c.Now = c.Now.Add(d)
	c.BeginTurn()
}

// complainAfter returns how long after the beginning of its term the replica acts on a complaint, or 0 for never.
func (c *handoverFixture) complainAfter(d clock.Duration) clock.Duration {
	c.pass(d)
	c.OnComplaint(complainant)
	if c.shortDeadline().IsZero() {
		return 0
	}
	return c.shortDeadline().Sub(c.short.began)
}

func TestLengthOfAShortTerm(t *testing.T) {
	const floor = 500 * clock.Millisecond
	for name, tc := range map[string]struct {
		self, backoff        int
		queued, after, wants clock.Duration
	}{
		"the primary":          {after: floor, wants: 4 * floor},
		"a backup":             {self: 2, after: floor, wants: 4*floor + floor/2},
		"an early complaint":   {after: floor - 1},
		"a late complaint":     {after: 20 * floor, wants: 20 * floor},
		"a longer timeout":     {backoff: 1, after: floor, wants: 8 * floor},
		"blocks have queued":   {queued: floor/16 + 50*clock.Millisecond, after: floor, wants: 12800 * clock.Millisecond},
		"the links were full":  {queued: floor / 3, after: floor},
		"the timeout is large": {backoff: 4, after: floor},
	} {
		c := inFirstView(t, tc.self)
		c.peers.AddBackoff(tc.backoff)
		c.queue.former = tc.queued

		require.Equal(t, tc.wants, c.complainAfter(tc.after), name)
	}
}

func TestPrimaryHandsOverAfterAComplaint(t *testing.T) {
	c := inFirstView(t, 0)
	c.complainAfter(c.Floor)

	c.pass(3*c.Floor - 1)
	require.Zero(t, c.Target())
	c.pass(1)

	require.EqualValues(t, 1, c.Target())
	require.Equal(t, []Left{{Own: true, Cause: CauseComplaint, Complainant: complainant}}, c.Left())
	require.Zero(t, c.shortDeadline(), "the complaint does not concern the next view")
}

// A complaint to one backup must not lift that backup's limits on waste (spec D6), nor keep it busy for ever.
func TestLoneSuspicionBlamesNobodyAndEnds(t *testing.T) {
	c := inFirstView(t, 2)
	c.complainAfter(c.Floor)

	c.pass(4 * c.Floor)
	require.Equal(t, Progress{Suspected: true}, c.Progress())

	c.pass(c.termLength())
	require.Equal(t, Progress{}, c.Progress())
}

// The other backups have computed a shorter term, and replace the primary before this one would.
func TestShortTermIsNoDeposition(t *testing.T) {
	for name, tc := range map[string]struct{ complained, timedOut, deposed bool }{
		"without a complaint": {deposed: true},
		"after a complaint":   {complained: true},
		"T1 has fired too":    {complained: true, timedOut: true, deposed: true},
	} {
		c := inFirstView(t, 3)
		c.queue.former = c.Floor / 8
		if tc.complained {
			c.complainAfter(c.Floor)
		}
		c.timing.suspected = tc.timedOut

		c.Actions.Leave(1, &message.Leave{Suspects: []message.Suspect{{Signer: 1}, {Signer: 2}}})

		require.Equal(t, tc.deposed, c.pool.Patience(c.termLength()) > c.termLength(), name)
	}
}

func TestQueueOfEarlierViews(t *testing.T) {
	c := inFirstView(t, 3)
	c.replica.Follow(1)
	c.pass(0)
	c.pass(c.Floor / 4)

	c.Actions.Leave(1, nil)
	require.Equal(t, c.Floor/4, c.queue.former, "a block that still waits counts")

	c.pass(c.Floor)
	c.Actions.Leave(2, nil)
	require.Equal(t, c.Floor/4, c.queue.former, "a view that was not entered says nothing")

	c.replica.Enter(2)
	c.pass(0)
	c.timing.succeeded = true
	c.Actions.Leave(4, nil)
	require.Equal(t, c.Floor/8, c.queue.former, "half remains after an idle view")

	c.replica.Enter(4)
	c.pass(0)
	c.Actions.Leave(5, nil)
	require.Equal(t, c.Floor/3, c.queue.former, "a view that has failed without a block may have been full")
}

// enter begins a later view of another primary.
func (c *handoverFixture) enter(view message.View) {
	c.timing.succeeded = true
	c.Actions.Leave(view, nil)
	c.replica.Enter(view)
	c.pass(0)
}

func TestMemberShortensNoTwoTermsInARow(t *testing.T) {
	c := inFirstView(t, 3)
	var shortened []bool
	for _, next := range []message.View{1, 2, 4} {
		c.pass(c.Floor)
		c.OnOverdue(2)
		shortened = append(shortened, !c.shortEnd().IsZero())
		c.enter(next)
	}

	require.Equal(t, []bool{true, false, true}, shortened)
}

// The primary gets every overdue request. Together with the member, it could end the next view if it knew nothing of that.
func TestFormerPrimaryLetsTheMemberRestToo(t *testing.T) {
	c := inFirstView(t, 0)
	c.pass(c.Floor)
	c.OnOverdue(2)
	require.Zero(t, c.shortEnd())

	c.enter(1)
	c.pass(c.Floor)
	c.OnOverdue(2)
	require.Zero(t, c.shortEnd())

	c.OnOverdue(3)
	require.NotZero(t, c.shortEnd())
}

func TestEarnedTermIsOwedToTheNextViews(t *testing.T) {
	const lasted = 20 * clock.Second
	c := inFirstView(t, 3)
	c.queue.former = c.Floor / 3
	c.complainAfter(lasted)
	var lengths []clock.Duration
	for _, view := range []message.View{1, 2, 4} {
		c.enter(view)
		c.queue.former = 0
		lengths = append(lengths, c.complainAfter(c.Floor)-c.Floor/2)
	}

	require.Equal(t, []clock.Duration{lasted, lasted, 4 * c.Floor}, lengths)
}
