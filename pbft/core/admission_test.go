package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// operationOf returns an operation in the session that the first request of block 1 opens.
func operationOf(client byte, number, bytes int) *message.Request {
	return &message.Request{Client: message.PublicKey{client}, Session: message.SessionID{Seq: 1}, Number: uint64(number), Op: make([]byte, bytes)}
}

// addObligations gives a client so many operations in the pool.
func addObligations(c *Core, client byte, count, bytes int) {
	for i := range count {
		x := c.pool.add(operationOf(client, i+1, bytes), ownLink, true, c.now)
		x.age = c.pool.byAge.PushBack(x)
	}
}

// addOpening gives the pool a client's opening, which is admissible.
func addOpening(c *Core, client byte, direct bool) *pending {
	r := &message.Request{Type: message.RequestOpen, Client: message.PublicKey{client}, Number: 1}
	c.admit(r, openings, direct, false)
	return c.pool.items[keyOf(r)]
}

// Spec T10: a source may exceed its share of the backlog until the whole backlog is as much as can be ordered in time.
func TestSharesApplyOnlyToABacklog(t *testing.T) {
	c := rated(t, 4, 0)
	c.pool.pace.perSecond = 16_000 // 2,000 requests in a quarter of the floor
	addObligations(c, 1, 1500, 0)
	addObligations(c, 2, 499, 0)
	require.False(t, c.overShare(usage{count: 1500}))

	addObligations(c, 3, 1, 0)
	require.True(t, c.overShare(usage{count: 1500}))
	require.False(t, c.overShare(usage{count: 499}))
}

// Spec T10, D1: a full pool evicts only for a source that has less than an equal share of the requests and of the
// bytes.
func TestEvictionIsForSourcesWithinTheirShare(t *testing.T) {
	for name, tc := range map[string]struct {
		r        *message.Request
		admitted bool
	}{
		"within its share":  {operationOf(3, 9, 0), true},
		"too many requests": {operationOf(2, 9, 0), false},
		"a long operation":  {operationOf(3, 9, 1000), true},
	} {
		c := rated(t, 4, 0)
		c.pool.cfg.PoolRequests, c.pool.cfg.PoolBytes = 6, 3000
		addObligations(c, 1, 3, 0)
		addObligations(c, 2, 2, 0)
		addObligations(c, 3, 1, 0)

		require.Equal(t, tc.admitted, c.withinLimits(tc.r, ownLink), name)
		require.Equal(t, tc.admitted, c.pool.live == 5, name)
	}
}

// Spec T10: all clients whose requests a member forwards are one source, so new keys do not help it to fill the list of
// early requests.
func TestForwardedEarlyRequestsAreOneSource(t *testing.T) {
	c := rated(t, 4, 0)
	for i := range earlyMax {
		c.admit(operationOf(byte(i), 1, 0), forwardedBy(3), false, false)
	}
	r := operationOf(1, 2, 0)

	c.admit(r, ownLink, true, false)

	require.Len(t, c.pool.early, earlyMax)
	require.Equal(t, *r, c.pool.early[earlyMax-1].req)
}

// Spec T10: before a decided opening is executed, only its client's operations may be proposed. Their number is
// bounded, but an overdue one is always admitted.
func TestOperationsOfAnUnexecutedOpening(t *testing.T) {
	c := rated(t, 4, 0)
	decideSized(c, 0)
	c.ownBlock(1).payload.Requests[0] = message.Request{Type: message.RequestOpen, Client: message.PublicKey{1}, Number: 1}

	c.admit(operationOf(2, 1, 0), ownLink, true, false)
	require.Zero(t, c.pool.live)

	for i := range earlyMax + 1 {
		c.admit(operationOf(1, i+1, 0), ownLink, true, false)
	}
	require.Equal(t, earlyMax, c.pool.live)

	c.admit(operationOf(1, earlyMax+1, 0), forwardedBy(3), false, true)
	require.Equal(t, earlyMax+1, c.pool.live)

	for i := range earlyMax {
		c.admit(operationOf(2, i+2, 0), ownLink, true, false)
	}
	f := c.Footprint()
	require.Equal(t, 2*earlyMax+1, f.Early)
	require.NoError(t, f.Within(Config{}, 4), "requests without an opening have their own limit")
}

// Spec V5, T10: a new view forwards the requests that are still pending, even if it lacks the body of its base.
func TestRequeueSkipsWhatIsGone(t *testing.T) {
	c := rated(t, 4, 1)
	gone, kept := operationOf(1, 1, 0), operationOf(1, 2, 0)
	for _, r := range []*message.Request{gone, kept} {
		c.pool.deferred = append(c.pool.deferred, c.pool.add(r, ownLink, true, c.now).key)
	}
	c.pool.remove(keyOf(gone))
	c.base = c.learn(c.decided.Chain, &message.Header{Seq: 1}).point
	c.switchChain(c.base)

	c.requeue()

	require.Equal(t, []requestKey{keyOf(kept)}, c.pool.toForward)
}

// Spec T10, D1: all sources are within their shares, except that of a faulty member's overdue requests, which fill the
// pool and cannot be evicted. A new source is still admitted, but only as far as the reserve goes.
func TestOverdueRequestsKeepNoSourceOut(t *testing.T) {
	c := rated(t, 4, 1)
	p := &c.pool
	for client := range byte(8) {
		addObligations(c, client, 1, 0)
	}
	addObligations(c, 8, overdueMax, 1000)
	for i := range overdueMax {
		require.True(t, c.noteOverdue(0, operationOf(8, i+1, 0)))
	}
	p.cfg.PoolBytes = p.bytes

	require.True(t, c.withinLimits(operationOf(9, 1, 0), ownLink))
	require.Equal(t, 8+overdueMax, p.live)

	p.cfg.BlockBytes = 1
	require.False(t, c.withinLimits(operationOf(9, 1, 0), ownLink))
}

// Spec T10: invented clients fill the pool, so that an equal share is smaller than one long operation or than one
// request. Such an operation is still admitted, and no further client evicts it.
func TestSmallSharesKeepNoOperationOut(t *testing.T) {
	for name, limit := range map[string]func(*pool){
		"bytes":    func(p *pool) { p.cfg.PoolBytes = p.bytes },
		"requests": func(p *pool) { p.cfg.PoolRequests = p.live },
	} {
		c := rated(t, 4, 1)
		for client := range byte(200) {
			c.sessions.Apply(1, uint32(client), &message.Request{Type: message.RequestOpen, Client: message.PublicKey{client}, Number: 1})
		}
		for client := range byte(50) {
			addObligations(c, client, 1, 100)
		}
		limit(&c.pool)

		for client := byte(50); client < 200; client++ {
			require.True(t, c.withinLimits(operationOf(client, 1, 5000), ownLink), name)
			addObligations(c, client, 1, 5000)
		}

		require.Equal(t, 200, c.pool.live, name)
		require.False(t, c.withinLimits(operationOf(50, 2, 0), ownLink), name)
	}
}

// Spec T10: a faulty primary puts the requests with which it has filled the pool into blocks, where they cannot be
// evicted. It then uses up the share of another source. A new source is still admitted.
func TestAcceptedBlocksKeepNoSourceOut(t *testing.T) {
	c := rated(t, 4, 1)
	p := &c.pool
	p.cfg.PoolRequests = 100
	addObligations(c, 1, 100, 0)
	each(p.byAge, p.dequeue)
	for i := 1; c.withinLimits(operationOf(2, i, 0), ownLink); i++ {
		x := p.add(operationOf(2, i, 0), ownLink, true, c.now)
		x.age = p.byAge.PushBack(x)
	}

	require.True(t, c.withinLimits(operationOf(3, 1, 0), ownLink))
}

// Spec T10, X13: a member whose own operations use up its share of the pool can still submit a reservation. That holds
// neither for a replayed one nor for those of other members.
func TestOwnReservationNeedsNoShare(t *testing.T) {
	c := rated(t, 4, 1)
	c.pool.cfg.PoolRequests = 2
	var list []*message.Request
	for i := range 2 {
		r := operationOf(0, 1, 0)
		r.Client = c.members.At(i).Key
		c.pool.add(r, ownLink, true, c.now)
		list = append(list, new(message.Reservation(r.Client, message.PublicKey{1}, 1)))
	}

	require.True(t, c.withinLimits(list[1], ownLink))
	require.False(t, c.withinLimits(list[1], forwardedBy(0)))
	require.False(t, c.withinLimits(list[0], ownLink))
}

// A faulty primary cannot protect long requests from eviction by proposing short ones with their numbers (spec D1).
func TestShortRequestInABlockProtectsNoLongOne(t *testing.T) {
	c := rated(t, 4, 1)
	same := c.pool.add(operationOf(1, 1, 100), ownLink, true, c.now)
	longer := c.pool.add(operationOf(1, 2, 101), ownLink, true, c.now)
	proposed := []message.Request{*operationOf(1, 1, 100), *operationOf(1, 2, 100)}

	c.pool.markInBlock(&node{point: message.Point{Seq: 1}, payload: &message.Payload{Requests: proposed}})

	require.False(t, c.evictable(same))
	require.True(t, c.evictable(longer))
	require.EqualValues(t, 1, longer.block, "the timers must not blame the primary for a client that signs two")
}

// Spec X1: a pending opening keeps out only another opening, and a pending operation keeps out neither.
func TestOpeningsAndOperationsDoNotExcludeEachOther(t *testing.T) {
	c := rated(t, 4, 1)
	addOpening(c, 1, true)
	addObligations(c, 2, 1, 0)

	require.True(t, c.withinLimits(operationOf(1, 1, 0), ownLink))
	require.True(t, c.withinLimits(openingOf(2, 1), openings))
}

// Spec B5, T10: a member's own operations are exempt from its share of the backlog, but not from that of a full pool.
func TestWhichSharesApplyToOwnOperations(t *testing.T) {
	c := rated(t, 4, 1)
	own := func(number int) *message.Request {
		r := operationOf(0, number, 0)
		r.Client = c.members.At(c.self).Key
		return r
	}
	c.pool.cfg.ClientRequests = 2 * admittedMin
	for i := range admittedMin {
		x := c.pool.add(own(i+1), ownLink, true, c.now)
		x.age = c.pool.byAge.PushBack(x)
	}
	require.True(t, c.withinLimits(own(admittedMin+1), ownLink))

	c.pool.cfg.PoolRequests = admittedMin
	require.False(t, c.withinLimits(own(admittedMin+1), ownLink))
}

// Spec T10: shares apply only to a full pool, which evicts no more than the new request needs.
func TestPoolEvictsNoMoreThanItMust(t *testing.T) {
	c := rated(t, 4, 1)
	c.pool.cfg.PoolRequests = 10
	addObligations(c, 1, 8, 0)
	addObligations(c, 2, 1, 0)
	require.True(t, c.withinLimits(operationOf(1, 9, 0), ownLink))

	addObligations(c, 3, 1, 0)
	require.True(t, c.withinLimits(operationOf(4, 1, 0), ownLink))
	require.Equal(t, 9, c.pool.live)
}

// Spec D1: the reserve bounds the number of requests, however many new sources there are.
func TestReserveBoundsTheRequests(t *testing.T) {
	c := rated(t, 4, 1)
	c.pool.cfg.PoolRequests = 1

	for client := range byte(100) {
		if c.withinLimits(operationOf(client, 1, 0), ownLink) {
			addObligations(c, client, 1, 0)
		}
	}

	require.Equal(t, 1+poolReserve(4, 0), c.pool.live)
}

// Spec T10, T11: one client's backlog must not keep out the openings by which a backup judges the primary.
func TestOnlyOpeningsLimitForwardedOpenings(t *testing.T) {
	c, via := rated(t, 4, 0), forwardedBy(1)
	opening := func(client byte) *message.Request {
		return &message.Request{Type: message.RequestOpen, Client: message.PublicKey{2, client}, Number: 1}
	}
	for i := range forwardedOpenings {
		c.pool.add(operationOf(1, i+1, 0), via, false, c.now)
	}

	for client := range byte(forwardedOpenings + 1) {
		c.admit(opening(client), via, false, false)
	}
	require.Equal(t, 2*forwardedOpenings, c.Pooled())
	require.True(t, c.withinLimits(operationOf(3, 1, 0), via), "the openings keep out no operation")

	c.pool.remove(keyOf(opening(0)))
	c.admit(opening(1), forwardedBy(2), false, false)
	require.Equal(t, forwardedOpenings-2, c.pool.group(via).openers)
	require.Equal(t, 1, c.pool.group(forwardedBy(2)).openers)
}
