package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// takeRequests empties the output, and returns how many requests went to all members and to one.
func takeRequests(c *Core) (all, one int) {
	for _, o := range c.out.Send {
		m, ok := o.Msg.(*message.Requests)
		switch {
		case !ok:
		case o.All:
			all += len(m.List)
		default:
			one += len(m.List)
		}
	}
	c.out = Output{}
	return all, one
}

// forwardedAfter lets time pass, and returns how many requests the replica then forwards.
func forwardedAfter(c *Core, d clock.Duration) int {
	c.now = c.now.Add(d)
	c.flushRequests()
	_, one := takeRequests(c)
	return one
}

// queueKilobytes gives a replica 300 requests of exactly 1 KB to forward.
func queueKilobytes(c *Core, client message.PublicKey) (list []message.Request) {
	overhead := operationOf(0, 1, 0).Size()
	for i := range 300 {
		r := operationOf(0, i+1, 1024-overhead)
		r.Client = client
		c.pool.add(r, ownLink, true, c.now)
		c.pool.toForward = append(c.pool.toForward, keyOf(r))
		list = append(list, *r)
	}
	return list
}

// Spec T9: a backup forwards the cold limit of its own requests, and a share of 1/8(n-1) of that for clients.
func TestForwardingGetsAShare(t *testing.T) {
	c := rated(t, 5, 1)
	queueKilobytes(c, c.members.At(1).Key)
	require.Equal(t, 256, forwardedAfter(c, 0))

	c = rated(t, 5, 1)
	queueKilobytes(c, message.PublicKey{1})
	require.Equal(t, 8, forwardedAfter(c, 0))
}

// Spec T9: the charge falls by one limit in each flight time, and idle time is not saved up.
func TestChargeFallsWithTime(t *testing.T) {
	c := rated(t, 5, 1)
	queueKilobytes(c, message.PublicKey{1})
	limit := forwardedAfter(c, 0)

	require.Zero(t, forwardedAfter(c, 0))
	require.Equal(t, limit/2, forwardedAfter(c, c.timing.flightTime()/2))
	require.Equal(t, limit, forwardedAfter(c, 60*clock.Second))
}

// Spec T9: decided bytes lower the charge, and a request that is decided within the flight time is refunded.
func TestDecisionsLowerTheCharge(t *testing.T) {
	for delay, refund := range map[clock.Duration]int{250 * msec: 33 << 10, 251 * msec: 1 << 10} {
		c := rated(t, 5, 1)
		n := sized(1, 1024)
		n.payload.Requests = queueKilobytes(c, message.PublicKey{1})[:1]
		c.flushRequests()
		before := c.forwarding.charged
		c.now = c.now.Add(delay)

		c.refundForwarded(n)

		require.Equal(t, refund, before-c.forwarding.charged, delay)
	}
}

// Spec T9: a request that is in a block is not forwarded.
func TestProposedRequestsAreNotForwarded(t *testing.T) {
	c := rated(t, 5, 1)
	list := queueKilobytes(c, message.PublicKey{1})
	n := sized(1, 0)
	n.payload.Requests = list[:len(list)-1]

	c.pool.markInBlock(n)

	require.Equal(t, 1, forwardedAfter(c, clock.Second))
}

// Spec T9: a long request is repeated only after a pause, which does not delay the first report to a new primary.
func TestBroadcastsArePaced(t *testing.T) {
	c := rated(t, 4, 1)
	addObligations(c, 1, 1, rateBlock)
	c.timing.suspected = true
	reportAfter := func(d clock.Duration) []int {
		c.now = c.now.Add(d)
		c.remind()
		all, one := takeRequests(c)
		return []int{all, one}
	}
	toAll, toPrimary, toNobody := []int{1, 0}, []int{0, 1}, []int{0, 0}

	require.Equal(t, toAll, reportAfter(0))
	require.Equal(t, toNobody, reportAfter(760*msec), "4 ms for each of 64 KB and three peers")
	require.Equal(t, toAll, reportAfter(40*msec))

	c.requeue() // as on entering a view
	require.Equal(t, toPrimary, reportAfter(400*msec))
	require.Equal(t, toNobody, reportAfter(0))
	require.Equal(t, toAll, reportAfter(400*msec))

	c.timing.cap = 500 * msec
	require.Equal(t, c.timing.cap, c.reminderPause(&c.pool.oldest().req))
}

// Spec T9: during a view change, the reminder starts with the first pending request.
func TestReminderNeedsARequest(t *testing.T) {
	c := rated(t, 4, 3)
	c.leave(1, nil)
	c.armReminder()
	c.now = c.now.Add(100 * msec)
	addOpening(c, 1, true)

	c.armReminder()

	require.Equal(t, c.now.Add(c.timing.timeout()/2), c.reminder.at)
}

// Spec T9: only the waiting requests of the replica's own clients follow the overdue one, and each is queued once.
func TestWhatIsForwardedAgain(t *testing.T) {
	c := rated(t, 4, 1)
	addOpening(c, 1, true)
	waiting := addOpening(c, 2, true)
	addOpening(c, 3, false)
	addOpening(c, 4, true).block = 1
	c.flushRequests()

	c.pool.forwardAgain()
	c.pool.forwardAgain()

	require.Equal(t, []requestKey{waiting.key}, c.pool.toForward)
}

// Spec T9: a primary sends itself no report, so no pause keeps it from calling witnesses afterwards.
func TestPrimaryPausesOnlyAfterItHasReported(t *testing.T) {
	c := rated(t, 4, 0)
	addObligations(c, 1, 1, rateBlock)
	c.remind()
	require.Empty(t, c.out.Send)

	c.timing.suspected = true
	c.remind()

	all, _ := takeRequests(c)
	require.Equal(t, 1, all)
}
