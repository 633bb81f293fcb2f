package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// takeRequests empties the output, and returns how many requests went to all members and to one.
func takeRequests(p *fixture) (all, one int) {
	for _, o := range p.drain().Send {
		m, ok := o.Msg.(*message.Requests)
		switch {
		case !ok:
		case o.All:
			all += len(m.List)
		default:
			one += len(m.List)
		}
	}
	return all, one
}

// forwardedAfter lets time pass, and returns how many requests the replica then forwards.
func forwardedAfter(p *fixture, d clock.Duration) int {
	p.Now = p.Now.Add(d)
	p.FlushRequests()
	_, one := takeRequests(p)
	return one
}

// queueKilobytes gives a replica 300 requests of exactly 1 KB to forward.
func queueKilobytes(p *fixture, client message.PublicKey) (list []message.Request) {
	overhead := operationOf(0, 1, 0).Size()
	for i := range 300 {
		r := operationOf(0, i+1, 1024-overhead)
		r.Client = client
		p.add(r, ownLink, true, p.Now)
		p.toForward = append(p.toForward, keyOf(r))
		list = append(list, *r)
	}
	return list
}

// Spec T9: a backup forwards the cold limit of its own requests, and a share of 1/8(n-1) of that for clients.
func TestForwardingGetsAShare(t *testing.T) {
	p := newPool(t, 5, 1)
	queueKilobytes(p, p.Members.At(1).Key)
	require.Equal(t, 256, forwardedAfter(p, 0))

	p = newPool(t, 5, 1)
	queueKilobytes(p, message.PublicKey{1})
	require.Equal(t, 8, forwardedAfter(p, 0))
}

// Spec T9: the charge falls by one limit in each flight time, and idle time is not saved up.
func TestChargeFallsWithTime(t *testing.T) {
	p := newPool(t, 5, 1)
	queueKilobytes(p, message.PublicKey{1})
	limit := forwardedAfter(p, 0)

	require.Zero(t, forwardedAfter(p, 0))
	require.Equal(t, limit/2, forwardedAfter(p, p.peers.FlightTime()/2))
	require.Equal(t, limit, forwardedAfter(p, 60*clock.Second))
}

// Spec T9: decided bytes lower the charge, and a request that is decided within the flight time is refunded.
func TestDecisionsLowerTheCharge(t *testing.T) {
	for delay, refund := range map[clock.Duration]int{250 * msec: 32 << 10, 251 * msec: 0} {
		p := newPool(t, 5, 1)
		list := queueKilobytes(p, message.PublicKey{1})
		n := p.replica.Decide(list[0])
		n.Notes.Accepted = p.Now
		p.FlushRequests()
		before := p.forwarding.charged
		p.Now = p.Now.Add(delay)

		p.refundForwarded(n)

		require.Equal(t, n.Size()+refund, before-p.forwarding.charged, delay)
	}
}

// The primary allows a member only twice the bytes that it has proposed, so nothing else may lower the charge (spec D6).
func TestRefundsFollowThePrimarysBlocks(t *testing.T) {
	refund := func(change func(*fixture, *message.Request), accepted bool) (refunded, blockBytes int) {
		p := newPool(t, 5, 1)
		r := queueKilobytes(p, message.PublicKey{1})[0]
		p.FlushRequests()
		change(p, &r)
		n := p.replica.Decide(r)
		n.Notes.Accepted = clock.Instant{}
		if accepted {
			n.Notes.Accepted = p.Now
		}
		before := p.forwarding.charged
		p.refundForwarded(n)
		return before - p.forwarding.charged, n.Size()
	}

	refunded, _ := refund(func(*fixture, *message.Request) {}, false)
	require.Zero(t, refunded, "a pulled block may be old")

	refunded, _ = refund(func(p *fixture, _ *message.Request) { p.Actions.Leave(2, nil) }, true)
	require.Zero(t, refunded, "the replica forwards to the next primary by now")

	refunded, blockBytes := refund(func(_ *fixture, r *message.Request) { r.Op = nil }, true)
	require.Equal(t, blockBytes, refunded, "a shorter request with the same key was decided")
}

// Spec T9: a request that is in a block is not forwarded.
func TestProposedRequestsAreNotForwarded(t *testing.T) {
	p := newPool(t, 5, 1)
	list := queueKilobytes(p, message.PublicKey{1})
	n := p.replica.Decide(list[:len(list)-1]...)

	p.OnAccepted(n)

	require.Equal(t, 1, forwardedAfter(p, clock.Second))
}

// Spec T9: a long request is repeated only after a pause, which does not delay the first report to a new primary.
func TestBroadcastsArePaced(t *testing.T) {
	p := newPool(t, 4, 1)
	addObligations(p, 1, 1, largeBytes)
	reportAfter := func(d clock.Duration) []int {
		p.Now = p.Now.Add(d)
		remindNow(p, true)
		all, one := takeRequests(p)
		return []int{all, one}
	}
	toAll, toPrimary, toNobody := []int{1, 0}, []int{0, 1}, []int{0, 0}

	require.Equal(t, toAll, reportAfter(0))
	require.Equal(t, toNobody, reportAfter(760*msec), "4 ms for each of 64 KB and three peers")
	require.Equal(t, toAll, reportAfter(40*msec))

	p.requeue() // as on entering a view
	require.Equal(t, toPrimary, reportAfter(400*msec))
	require.Equal(t, toNobody, reportAfter(0))
	require.Equal(t, toAll, reportAfter(400*msec))

	p.Cap = 500 * msec
	require.Equal(t, p.Cap, p.reminderPause(&p.oldest().req))
}

// Spec T9: during a view change, the reminder starts with the first pending request.
func TestReminderNeedsARequest(t *testing.T) {
	p := newPool(t, 4, 3)
	p.Actions.Leave(1, nil)
	p.ArmReminder()
	p.Now = p.Now.Add(100 * msec)
	addOpening(p, 1, true)

	p.ArmReminder()

	require.Equal(t, p.Now.Add(p.peers.Timeout()/2), p.reminder.at)
}

// Spec T9: only the waiting requests of the replica's own clients follow the overdue one, and each is queued once.
func TestWhatIsForwardedAgain(t *testing.T) {
	p := newPool(t, 4, 1)
	addOpening(p, 1, true)
	waiting := addOpening(p, 2, true)
	addOpening(p, 3, false)
	addOpening(p, 4, true).block = 1
	p.FlushRequests()

	p.forwardAgain()
	p.forwardAgain()

	require.Equal(t, []Key{waiting.key}, p.toForward)
}

// Spec T9: a primary sends itself no report, so no pause keeps it from calling witnesses afterwards.
func TestPrimaryPausesOnlyAfterItHasReported(t *testing.T) {
	p := newPool(t, 4, 0)
	addObligations(p, 1, 1, largeBytes)
	remindNow(p, false)
	require.Empty(t, p.drain().Send)

	remindNow(p, true)

	all, _ := takeRequests(p)
	require.Equal(t, 1, all)
}
