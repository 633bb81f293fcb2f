package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestLoneSourceIsHeldToItsFixedShare(t *testing.T) {
	p := newPool(t, 4, 0)
	p.shares.fixedShares = true
	from := source{client: message.PublicKey{greedyClient}}
	p.shares.prices.Add(from, 1, fixedShare+1)
	p.shares.sources.Add(from, fixedShare+1)
	addObligations(p, greedyClient, 3, 0)
	p.replica.ProposeWhole(*operationOf(modestClient, 1, 0))
	require.Empty(t, taken(p))

	p.Now = p.Now.Add(p.Floor / 8)

	require.Equal(t, "g", taken(p), "one request restarts the backups' timers")
}

func TestFixedSharesExcuseAllButMembersWithoutExcess(t *testing.T) {
	p := newPool(t, 4, 1)
	p.shares.fixedShares = true
	addOpening(p, modestClient, true)
	require.Nil(t, p.timedRequest())

	own := message.Request{Type: message.RequestOpen, Client: p.Members.At(3).Key, Number: 1}
	p.Admit(3, &message.Requests{List: []message.Request{own}, Overdue: true})
	require.NotNil(t, p.timedRequest())

	p.chargeTimes(blockOf(t, &own), Times{Requests: []clock.Duration{clock.Millisecond}})
	require.Nil(t, p.timedRequest())
}

func TestFixedSharesBeginAnewInEachView(t *testing.T) {
	p := priced(t, 0)
	p.shares.fixedShares = true

	p.Restart(false)

	require.Zero(t, p.shares.sources.Sum())
}
