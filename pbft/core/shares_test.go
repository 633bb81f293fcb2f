package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// These tests are about spec T12.

const greedyClient, modestClient = 'g', 'm'

// priced returns a core that has entered its view after one client had far more of the executor than another.
func priced(t *testing.T, self int) *Core {
	c := rated(t, 4, self)
	block := blockOf(operationOf(greedyClient, 0, 0), operationOf(modestClient, 0, 0))
	c.chargeTimes(block, Times{Requests: []clock.Duration{800 * clock.Millisecond, clock.Millisecond}})
	c.restartTimers()
	return c
}

// occupied returns such a primary whose executor has a queue of ten seconds.
func occupied(t *testing.T) *Core {
	c := priced(t, 0)
	c.pool.shares.next = share.Pass{Work: 10e6}
	c.pool.shares.charges = make([]charge, 1)
	c.pool.shares.onProposed(c.now, blockOf().point)
	return c
}

// taken returns a letter for the client of each request in the next batch.
func taken(c *Core) string {
	var clients []byte
	for _, r := range c.take(1<<20, 100) {
		clients = append(clients, r.Client[0])
	}
	return string(clients)
}

func TestGreedyClientWaitsWhileTheExecutorHasAQueue(t *testing.T) {
	for _, via := range []route{ownLink, forwardedBy(1)} {
		c := occupied(t)
		for number := range 3 {
			c.pool.add(operationOf(greedyClient, number, 0), via, false, c.now)
			c.pool.add(operationOf(modestClient, number, 0), via, false, c.now)
		}

		require.Equal(t, "mmm", taken(c))
		require.EqualValues(t, 1, c.stats.Held)
	}
}

func TestGreedyClientGetsAnIdleExecutorInPortions(t *testing.T) {
	c := priced(t, 0)
	addObligations(c, greedyClient, 3, 0)

	require.Equal(t, "g", taken(c))
}

func TestHeldRequestsSetATimer(t *testing.T) {
	c := occupied(t)
	addObligations(c, greedyClient, 1, 0)
	c.Tick(c.now)

	c.propose()

	require.Equal(t, c.now.Add(share.Linger), c.deadline())
}

func TestInventedKeysShareOneAccount(t *testing.T) {
	c := occupied(t)
	for client := range byte(50) {
		c.pool.add(operationOf(client, 1, 0), forwardedBy(3), false, c.now)
	}

	require.Len(t, taken(c), 4, "each is estimated at 400 ms, and twice the mean is 1.6 s")
}

func TestExecutionCorrectsTheEstimate(t *testing.T) {
	c, r := priced(t, 0), operationOf(modestClient, 1, 0)
	s, group := &c.pool.shares, source{route: forwardedBy(3)}
	c.pool.add(r, group.route, false, c.now)
	require.Equal(t, "m", taken(c))
	s.onProposed(c.now, blockOf(r).point)
	require.EqualValues(t, 1000, s.sources.Of(group))

	c.chargeTimes(blockOf(r), Times{Requests: []clock.Duration{clock.Second}})

	require.EqualValues(t, 1e6, s.sources.Of(group))
	require.Empty(t, s.blocks)
	require.Empty(t, s.charges)
}

func TestReplacedBlockLeavesNoCharge(t *testing.T) {
	c := occupied(t)
	other := blockOf(operationOf(1, 1, 0), operationOf(2, 1, 0))
	other.point.Chain[0]++

	c.chargeTimes(other, Times{})

	require.True(t, c.hasSpareCapacity())
}

func TestOverdueRequestIsHeldForABoundedTime(t *testing.T) {
	c := occupied(t)
	addObligations(c, greedyClient, 2, 0)
	c.noteOverdue(1, &c.pool.oldest().req)

	c.now = c.now.Add(4*clock.Second - 1)
	c.pool.shares.onProposed(c.now, message.Point{Seq: 2})
	require.Empty(t, taken(c))

	c.now = c.now.Add(1)
	require.Equal(t, "g", taken(c))
}

func TestOverdueRequestComesBeforeTheProgressTimer(t *testing.T) {
	c := occupied(t)
	addObligations(c, greedyClient, 2, 0)
	c.now = c.now.Add(400 * clock.Millisecond)

	c.noteOverdue(1, &c.pool.oldest().req)

	require.Equal(t, "g", taken(c))
}

func TestFaultyMemberCannotKeepAClientInItsAccount(t *testing.T) {
	c, faulty, correct := occupied(t), forwardedBy(3), forwardedBy(1)
	c.pool.shares.sources.Add(source{route: faulty}, 5e6)
	c.pool.add(operationOf('x', 1, 0), correct, false, c.now)
	c.pool.add(operationOf(modestClient, 1, 0), faulty, false, c.now)
	cl := c.pool.clients[message.PublicKey{modestClient}]

	c.pool.reroute(cl, correct)
	require.Equal(t, correct, cl.route)

	c.pool.reroute(cl, faulty)
	require.Equal(t, correct, cl.route)
}

func TestBackupTimesTheOthersWhileAClientIsExcused(t *testing.T) {
	c := priced(t, 1)
	addOpening(c, greedyClient, true)
	require.Nil(t, c.timedRequest())

	modest := addOpening(c, modestClient, true)

	require.Same(t, modest, c.timedRequest())
}

func TestGreedyBackupIsExcusedToo(t *testing.T) {
	c := priced(t, 1)
	own := message.Request{Type: message.RequestOpen, Client: c.members.At(3).Key, Number: 1}
	c.onRequests(3, &message.Requests{List: []message.Request{own}, Overdue: true})
	require.NotNil(t, c.timedRequest())

	c.chargeTimes(blockOf(&own), Times{Requests: []clock.Duration{5 * clock.Second}})

	require.Nil(t, c.timedRequest())
}

// The primary keeps the client over its share, and has planted an older request, which occupies the reminder.
func TestExcuseEndsAfterTheLongestHold(t *testing.T) {
	c := priced(t, 1)
	addOpening(c, 'p', false)
	censored := addOpening(c, greedyClient, true)
	c.out = Output{}

	for range 18 {
		require.Nil(t, c.timedRequest())
		c.now = c.now.Add(250 * clock.Millisecond)
	}

	require.Equal(t, []Outgoing{{To: 0, Msg: censored.asOverdue()}}, c.out.Send)
	require.Same(t, censored, c.timedRequest())
}

// The client has disconnected from this backup, so only the primary knows what its queries cost.
func TestClientWithSkippedQueriesIsExcused(t *testing.T) {
	c := priced(t, 1)
	addOpening(c, modestClient, true)

	c.chargeTimes(blockOf(operationOf(modestClient, 1, 0)), Times{Requests: []clock.Duration{-1}})
	require.Nil(t, c.timedRequest())

	c.pool.shares.age(c.now.Add(6 * clock.Second))
	require.NotNil(t, c.timedRequest())
}

func TestFixedCostFollowsSlowerCommits(t *testing.T) {
	const ms = clock.Millisecond
	for whole, want := range map[clock.Duration]clock.Duration{20 * ms: ms, 30 * ms: 20 * ms} {
		s := shares{fixed: ms}

		for range 100 {
			s.updateFixed(Times{Requests: []clock.Duration{whole}, Common: 20 * ms})
		}

		require.Equal(t, want, s.fixed.Round(ms))
	}
}

// Two groups that a client has made heavy raise each other's threshold, so only its own account can hold it.
func TestForwardedClientIsChargedBeforeTheExecution(t *testing.T) {
	c := rated(t, 4, 0)
	block := blockOf(operationOf(greedyClient, 0, 0), operationOf(modestClient, 0, 0))
	c.chargeTimes(block, Times{Requests: []clock.Duration{60 * clock.Millisecond, 40 * clock.Millisecond}})
	c.restartTimers()
	c.pool.shares.sources.Add(source{route: forwardedBy(2)}, 1e6)
	for number := range 5 {
		c.pool.add(operationOf(greedyClient, number, 0), forwardedBy(1), false, c.now)
	}

	require.Equal(t, "g", taken(c))
}

// A bundle may take far longer to execute than the queue that light callers should meet. The primary must still propose the
// next one before that execution ends, or the executor would be idle during each agreement.
func TestLongBundlesKeepTheExecutorBusy(t *testing.T) {
	const agreement, execution = 100 * clock.Millisecond, 400 * clock.Millisecond
	c := priced(t, 0)
	s := &c.pool.shares
	propose := func(number int) *node {
		block := blockOf(operationOf(greedyClient, number, 0))
		s.next = share.Pass{Work: execution.Microseconds()}
		s.charges = make([]charge, 1)
		s.onProposed(c.now, block.point)
		return block
	}
	for number := range 5 {
		block := propose(number)
		block.dispatched = c.now.Add(agreement)
		c.now = block.dispatched.Add(execution)
		s.sources.Add(sourceOf(ownLink, message.PublicKey{modestClient}), 100_000)
		c.chargeTimes(block, Times{Requests: []clock.Duration{execution}})
	}

	propose(5)

	require.True(t, c.hasSpareCapacity())
}
