package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec T10: a source may exceed its share of the backlog until the whole backlog is as much as can be ordered in time.
func TestSharesApplyOnlyToABacklog(t *testing.T) {
	p := newPool(t, 4, 0)
	p.pace.Note(p.Now.Add(clock.Second), 64_000)
	require.Equal(t, 2000, p.pace.Within(p.Floor/4))
	addObligations(p, 1, 1500, 0)
	addObligations(p, 2, 499, 0)
	require.False(t, p.overShare(usage{count: 1500}))

	addObligations(p, 3, 1, 0)
	require.True(t, p.overShare(usage{count: 1500}))
	require.False(t, p.overShare(usage{count: 499}))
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
		p := newPool(t, 4, 0)
		p.cfg.PoolRequests, p.cfg.PoolBytes = 6, 3000
		addObligations(p, 1, 3, 0)
		addObligations(p, 2, 2, 0)
		addObligations(p, 3, 1, 0)

		require.Equal(t, tc.admitted, p.withinLimits(tc.r, ownLink), name)
		require.Equal(t, tc.admitted, p.live == 5, name)
	}
}

// Spec T10: all clients whose requests a member forwards are one source, so new keys do not help it to fill the list of
// early requests.
func TestForwardedEarlyRequestsAreOneSource(t *testing.T) {
	p := newPool(t, 4, 0)
	for i := range EarlyMax {
		p.admit(operationOf(byte(i), 1, 0), forwardedBy(3), false, false)
	}
	r := operationOf(1, 2, 0)

	p.admit(r, ownLink, true, false)

	require.Len(t, p.early, EarlyMax)
	require.Equal(t, *r, p.early[EarlyMax-1].req)
}

// Spec V5, T10: a new view forwards the requests that are still pending, even if it lacks the body of its base.
func TestRequeueSkipsWhatIsGone(t *testing.T) {
	p := newPool(t, 4, 1)
	gone, kept := operationOf(1, 1, 0), operationOf(1, 2, 0)
	for _, r := range []*message.Request{gone, kept} {
		p.deferred = append(p.deferred, p.add(r, ownLink, true, p.Now).key)
	}
	p.remove(keyOf(gone))
	body, base := p.replica.Body(p.Root, *openingOf(1, 1))
	p.replica.Receive(0, &message.PrePrepare{Parent: body.Parent, Header: body.Header})

	p.replica.EnterAt(2, p.replica.FirstViewCert(base))

	require.False(t, p.Gap())
	require.Nil(t, p.Block(1).Payload())
	require.Equal(t, []Key{keyOf(kept)}, p.toForward)
}

// Spec T10, D1: all sources are within their shares, except that of a faulty member's overdue requests, which fill the
// pool and cannot be evicted. A new source is still admitted, but only as far as the reserve goes.
func TestOverdueRequestsKeepNoSourceOut(t *testing.T) {
	p := newPool(t, 4, 1)
	for client := range byte(8) {
		addObligations(p, client, 1, 0)
	}
	addObligations(p, 8, OverdueMax, 1000)
	for i := range OverdueMax {
		require.True(t, p.noteOverdue(0, operationOf(8, i+1, 0)))
	}
	p.cfg.PoolBytes = p.bytes

	require.True(t, p.withinLimits(operationOf(9, 1, 0), ownLink))
	require.Equal(t, 8+OverdueMax, p.live)

	p.cfg.BlockBytes = 1
	require.False(t, p.withinLimits(operationOf(9, 1, 0), ownLink))
}

// Spec T10: invented clients fill the pool, so that an equal share is smaller than one long operation or than one
// request. Such an operation is still admitted, and no further client evicts it.
func TestSmallSharesKeepNoOperationOut(t *testing.T) {
	for name, limit := range map[string]func(*Pool){
		"bytes":    func(p *Pool) { p.cfg.PoolBytes = p.bytes },
		"requests": func(p *Pool) { p.cfg.PoolRequests = p.live },
	} {
		p := newPool(t, 4, 1)
		var opened []*message.Request
		for client := range byte(200) {
			opened = append(opened, openingOf(client, 1))
		}
		decideRequests(p, opened...)
		p.replica.ExecuteDecided()
		for client := range byte(50) {
			addObligations(p, client, 1, 100)
		}
		limit(p.Pool)

		for client := byte(50); client < 200; client++ {
			require.True(t, p.withinLimits(operationOf(client, 1, 5000), ownLink), name)
			addObligations(p, client, 1, 5000)
		}

		require.Equal(t, 200, p.live, name)
		require.False(t, p.withinLimits(operationOf(50, 2, 0), ownLink), name)
	}
}

// Spec T10: a faulty primary puts the requests with which it has filled the pool into blocks, where they cannot be
// evicted. It then uses up the share of another source. A new source is still admitted.
func TestAcceptedBlocksKeepNoSourceOut(t *testing.T) {
	p := newPool(t, 4, 1)
	p.cfg.PoolRequests = 100
	addObligations(p, 1, 100, 0)
	each(p.byAge, p.dequeue)
	for i := 1; p.withinLimits(operationOf(2, i, 0), ownLink); i++ {
		x := p.add(operationOf(2, i, 0), ownLink, true, p.Now)
		x.age = p.byAge.PushBack(x)
	}

	require.True(t, p.withinLimits(operationOf(3, 1, 0), ownLink))
}

// Spec T10, X13: a member whose own operations use up its share of the pool can still submit a reservation. That holds
// neither for a replayed one nor for those of other members.
func TestOwnReservationNeedsNoShare(t *testing.T) {
	p := newPool(t, 4, 1)
	p.cfg.PoolRequests = 2
	var list []*message.Request
	for i := range 2 {
		r := operationOf(0, 1, 0)
		r.Client = p.Members.At(i).Key
		p.add(r, ownLink, true, p.Now)
		list = append(list, new(message.Reservation(r.Client, message.PublicKey{1}, 1)))
	}

	require.True(t, p.withinLimits(list[1], ownLink))
	require.False(t, p.withinLimits(list[1], forwardedBy(0)))
	require.False(t, p.withinLimits(list[0], ownLink))
}

// A faulty primary cannot protect long requests from eviction by proposing short ones with their numbers (spec D1).
func TestShortRequestInABlockProtectsNoLongOne(t *testing.T) {
	p := newPool(t, 4, 1)
	same := p.add(operationOf(1, 1, 100), ownLink, true, p.Now)
	longer := p.add(operationOf(1, 2, 101), ownLink, true, p.Now)
	proposed := blockOf(t, operationOf(1, 1, 100), operationOf(1, 2, 100))

	p.OnAccepted(proposed)

	require.False(t, p.evictable(same))
	require.True(t, p.evictable(longer))
	require.EqualValues(t, 1, longer.block, "the timers must not blame the primary for a client that signs two")
}

// Spec X1: a pending opening keeps out only another opening, and a pending operation keeps out neither.
func TestOpeningsAndOperationsDoNotExcludeEachOther(t *testing.T) {
	p := newPool(t, 4, 1)
	addOpening(p, 1, true)
	addObligations(p, 2, 1, 0)

	require.True(t, p.withinLimits(operationOf(1, 1, 0), ownLink))
	require.True(t, p.withinLimits(openingOf(2, 1), openings))
}

// Spec B5, T10: a member's own operations are exempt from its share of the backlog, but not from that of a full pool.
func TestWhichSharesApplyToOwnOperations(t *testing.T) {
	p := newPool(t, 4, 1)
	own := func(number int) *message.Request {
		r := operationOf(0, number, 0)
		r.Client = p.Members.At(p.Self).Key
		return r
	}
	p.cfg.ClientRequests = 2 * admittedMin
	for i := range admittedMin {
		x := p.add(own(i+1), ownLink, true, p.Now)
		x.age = p.byAge.PushBack(x)
	}
	require.True(t, p.withinLimits(own(admittedMin+1), ownLink))

	p.cfg.PoolRequests = admittedMin
	require.False(t, p.withinLimits(own(admittedMin+1), ownLink))
}

// Spec T10: shares apply only to a full pool, which evicts no more than the new request needs.
func TestPoolEvictsNoMoreThanItMust(t *testing.T) {
	p := newPool(t, 4, 1)
	p.cfg.PoolRequests = 10
	addObligations(p, 1, 8, 0)
	addObligations(p, 2, 1, 0)
	require.True(t, p.withinLimits(operationOf(1, 9, 0), ownLink))

	addObligations(p, 3, 1, 0)
	require.True(t, p.withinLimits(operationOf(4, 1, 0), ownLink))
	require.Equal(t, 9, p.live)
}

// Spec D1: the reserve bounds the number of requests, however many new sources there are.
func TestReserveBoundsTheRequests(t *testing.T) {
	p := newPool(t, 4, 1)
	p.cfg.PoolRequests = 1

	for client := range byte(100) {
		if p.withinLimits(operationOf(client, 1, 0), ownLink) {
			addObligations(p, client, 1, 0)
		}
	}

	require.Equal(t, 1+Reserve(4, 0), p.live)
}

// Spec T10, T11: one client's backlog must not keep out the openings by which a backup judges the primary.
func TestOnlyOpeningsLimitForwardedOpenings(t *testing.T) {
	p, via := newPool(t, 4, 0), forwardedBy(1)
	opening := func(client byte) *message.Request {
		return &message.Request{Type: message.RequestOpen, Client: message.PublicKey{2, client}, Number: 1}
	}
	for i := range forwardedOpenings {
		p.add(operationOf(1, i+1, 0), via, false, p.Now)
	}

	for client := range byte(forwardedOpenings + 1) {
		p.admit(opening(client), via, false, false)
	}
	require.Equal(t, 2*forwardedOpenings, p.Load().Requests)
	require.True(t, p.withinLimits(operationOf(3, 1, 0), via), "the openings keep out no operation")

	p.remove(keyOf(opening(0)))
	p.admit(opening(1), forwardedBy(2), false, false)
	require.Equal(t, forwardedOpenings-2, p.group(via).openers)
	require.Equal(t, 1, p.group(forwardedBy(2)).openers)
}
