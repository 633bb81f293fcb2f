package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// These tests are about spec T12.

const greedyClient, modestClient = 'g', 'm'

// priced returns a pool that has entered its view after one client had far more of the executor than another.
func priced(t *testing.T, self int) *fixture {
	p := newPool(t, 4, self)
	block := blockOf(t, operationOf(greedyClient, 1, 0), operationOf(modestClient, 1, 0))
	p.chargeTimes(block, Times{Requests: []clock.Duration{800 * clock.Millisecond, clock.Millisecond}})
	p.Restart(false)
	return p
}

// occupied returns such a primary whose executor has a queue of ten seconds.
func occupied(t *testing.T) *fixture {
	p := priced(t, 0)
	p.shares.next = share.Pass{Work: 10e6}
	p.shares.charges = make([]charge, 1)
	p.OnProposed(message.Point{Seq: 1, Chain: message.Digest{1}})
	return p
}

// taken returns a letter for the client of each request in the next batch.
func taken(p *fixture) string {
	var clients []byte
	for _, r := range p.Take(1<<20, 100) {
		clients = append(clients, r.Client[0])
	}
	return string(clients)
}

func TestGreedyClientWaitsWhileTheExecutorHasAQueue(t *testing.T) {
	for _, via := range []route{ownLink, forwardedBy(1)} {
		p := occupied(t)
		for number := range 3 {
			p.add(operationOf(greedyClient, number, 0), via, false, p.Now)
			p.add(operationOf(modestClient, number, 0), via, false, p.Now)
		}

		require.Equal(t, "mmm", taken(p))
		require.EqualValues(t, 1, p.Stats.Held)
	}
}

func TestGreedyClientGetsAnIdleExecutorInPortions(t *testing.T) {
	p := priced(t, 0)
	addObligations(p, greedyClient, 3, 0)

	require.Equal(t, "g", taken(p))
}

func TestInventedKeysShareOneAccount(t *testing.T) {
	p := occupied(t)
	for client := range byte(50) {
		p.add(operationOf(client, 1, 0), forwardedBy(3), false, p.Now)
	}

	require.Len(t, taken(p), 4, "each is estimated at 400 ms, and twice the mean is 1.6 s")
}

func TestExecutionCorrectsTheEstimate(t *testing.T) {
	p, r := priced(t, 0), operationOf(modestClient, 1, 0)
	s, group := &p.shares, source{route: forwardedBy(3)}
	p.add(r, group.route, false, p.Now)
	require.Equal(t, "m", taken(p))
	block := blockOf(t, r)
	p.OnProposed(block.Point())
	require.EqualValues(t, 1000, s.sources.Of(group))

	p.chargeTimes(block, Times{Requests: []clock.Duration{clock.Second}})

	require.EqualValues(t, 1e6, s.sources.Of(group))
	require.Empty(t, s.blocks)
	require.Empty(t, s.charges)
}

func TestReplacedBlockLeavesNoCharge(t *testing.T) {
	p := occupied(t)
	other := blockOf(t, operationOf(1, 1, 0), operationOf(2, 1, 0))

	p.chargeTimes(other, Times{})

	require.True(t, p.hasSpareCapacity())
}

func TestOverdueRequestIsHeldForABoundedTime(t *testing.T) {
	p := occupied(t)
	addObligations(p, greedyClient, 2, 0)
	p.noteOverdue(1, &p.oldest().req)

	p.Now = p.Now.Add(4*clock.Second - 1)
	p.OnProposed(message.Point{Seq: 2})
	require.Empty(t, taken(p))

	p.Now = p.Now.Add(1)
	require.Equal(t, "g", taken(p))
}

func TestOverdueRequestComesBeforeTheProgressTimer(t *testing.T) {
	p := occupied(t)
	addObligations(p, greedyClient, 2, 0)
	p.Now = p.Now.Add(400 * clock.Millisecond)

	p.noteOverdue(1, &p.oldest().req)

	require.Equal(t, "g", taken(p))
}

func TestFaultyMemberCannotKeepAClientInItsAccount(t *testing.T) {
	p, faulty, correct := occupied(t), forwardedBy(3), forwardedBy(1)
	p.shares.sources.Add(source{route: faulty}, 5e6)
	p.add(operationOf('x', 1, 0), correct, false, p.Now)
	p.add(operationOf(modestClient, 1, 0), faulty, false, p.Now)
	cl := p.clients[message.PublicKey{modestClient}]

	p.reroute(cl, correct)
	require.Equal(t, correct, cl.route)

	p.reroute(cl, faulty)
	require.Equal(t, correct, cl.route)
}

func TestBackupTimesTheOthersWhileAClientIsExcused(t *testing.T) {
	p := priced(t, 1)
	addOpening(p, greedyClient, true)
	require.Nil(t, p.timedRequest())

	modest := addOpening(p, modestClient, true)

	require.Same(t, modest, p.timedRequest())
}

func TestGreedyBackupIsExcusedToo(t *testing.T) {
	p := priced(t, 1)
	own := message.Request{Type: message.RequestOpen, Client: p.Members.At(3).Key, Number: 1}
	p.Admit(3, &message.Requests{List: []message.Request{own}, Overdue: true})
	require.NotNil(t, p.timedRequest())

	p.chargeTimes(blockOf(t, &own), Times{Requests: []clock.Duration{5 * clock.Second}})

	require.Nil(t, p.timedRequest())
}

// The primary keeps the client over its share, and has planted an older request, which occupies the reminder.
func TestExcuseEndsAfterTheLongestHold(t *testing.T) {
	p := priced(t, 1)
	addOpening(p, 'p', false)
	censored := addOpening(p, greedyClient, true)
	p.drain()

	for range 18 {
		require.Nil(t, p.timedRequest())
		p.Now = p.Now.Add(250 * clock.Millisecond)
	}

	require.Equal(t, []kernel.Outgoing{{To: 0, Msg: censored.asOverdue()}}, p.drain().Send)
	require.Same(t, censored, p.timedRequest())
}

// The client has disconnected from this backup, so only the primary knows what its queries cost.
func TestClientWithSkippedQueriesIsExcused(t *testing.T) {
	p := priced(t, 1)
	addOpening(p, modestClient, true)

	p.chargeTimes(blockOf(t, operationOf(modestClient, 1, 0)), Times{Requests: []clock.Duration{-1}})
	require.Nil(t, p.timedRequest())

	p.shares.age(p.Now.Add(6 * clock.Second))
	require.NotNil(t, p.timedRequest())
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
	p := newPool(t, 4, 0)
	block := blockOf(t, operationOf(greedyClient, 1, 0), operationOf(modestClient, 1, 0))
	p.chargeTimes(block, Times{Requests: []clock.Duration{60 * clock.Millisecond, 40 * clock.Millisecond}})
	p.Restart(false)
	p.shares.sources.Add(source{route: forwardedBy(2)}, 1e6)
	for number := range 5 {
		p.add(operationOf(greedyClient, number, 0), forwardedBy(1), false, p.Now)
	}

	require.Equal(t, "g", taken(p))
}

// A bundle may take far longer to execute than the queue that light callers should meet. The primary must still propose the
// next one before that execution ends, or the executor would be idle during each agreement.
func TestLongBundlesKeepTheExecutorBusy(t *testing.T) {
	require.True(t, admitsSecondBundle(t, 100*clock.Millisecond))
}

// On short links, a second bundle in the queue gains nothing, and light callers would wait for both.
func TestQuickAgreementQueuesOneBundle(t *testing.T) {
	require.False(t, admitsSecondBundle(t, 25*clock.Millisecond))
}

// admitsSecondBundle reports whether a long bundle leaves spare capacity, after some have been executed beside a light caller.
func admitsSecondBundle(t *testing.T, agreement clock.Duration) bool {
	const execution = 400 * clock.Millisecond
	p := priced(t, 0)
	s := &p.shares
	propose := func(number int) *kernel.Block {
		block := blockOf(t, operationOf(greedyClient, number+1, 0))
		s.next = share.Pass{Work: execution.Microseconds()}
		s.charges = make([]charge, 1)
		p.OnProposed(block.Point())
		return block
	}
	for number := range 5 {
		block := propose(number)
		block.Notes.Dispatched = p.Now.Add(agreement)
		p.Now = block.Notes.Dispatched.Add(execution)
		s.sources.Add(sourceOf(ownLink, message.PublicKey{modestClient}), 100_000)
		p.chargeTimes(block, Times{Requests: []clock.Duration{execution}})
	}

	propose(5)
	return p.hasSpareCapacity()
}
