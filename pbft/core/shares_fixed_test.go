package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestLoneSourceIsHeldToItsFixedShare(t *testing.T) {
	c := rated(t, 4, 0)
	c.pool.shares.fixedShares = true
	from := source{client: message.PublicKey{greedyClient}}
	c.pool.shares.prices.Add(from, 1, fixedShare+1)
	c.pool.shares.sources.Add(from, fixedShare+1)
	addObligations(c, greedyClient, 3, 0)
	c.appendBlock([]message.Request{*operationOf(modestClient, 1, 0)})
	require.Empty(t, taken(c))

	c.now = c.now.Add(c.timing.floor / 8)

	require.Equal(t, "g", taken(c), "one request restarts the backups' timers")
}

func TestFixedSharesExcuseAllButMembersWithoutExcess(t *testing.T) {
	c := rated(t, 4, 1)
	c.pool.shares.fixedShares = true
	addOpening(c, modestClient, true)
	require.Nil(t, c.timedRequest())

	own := message.Request{Type: message.RequestOpen, Client: c.members.At(3).Key, Number: 1}
	c.onRequests(3, &message.Requests{List: []message.Request{own}, Overdue: true})
	require.NotNil(t, c.timedRequest())

	c.chargeTimes(blockOf(&own), Times{Requests: []clock.Duration{clock.Millisecond}})
	require.Nil(t, c.timedRequest())
}

func TestFixedSharesBeginAnewInEachView(t *testing.T) {
	c := priced(t, 0)
	c.pool.shares.fixedShares = true

	c.restartTimers()

	require.Zero(t, c.pool.shares.sources.Sum())
}
