package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// offer gives the pool 100 operations of 16 KB of one client, and returns how many it admits.
func offer(p *fixture, client byte, via route, privileged bool) (admitted int) {
	overhead := operationOf(0, 1, 0).Size()
	for i := range 100 {
		if p.tryAdd(operationOf(client, i+1, 16<<10-overhead), via, false, privileged) != nil {
			admitted++
		}
	}
	return admitted
}

// Spec T10: each member has a budget for the requests of others, which time and decided blocks refill.
func TestForwardedRequestsHaveABudget(t *testing.T) {
	p := newPool(t, 4, 0)
	require.Equal(t, relayBurst>>14, offer(p, 1, forwardedBy(1), false))
	require.Zero(t, offer(p, 2, forwardedBy(1), false), "other keys do not help")
	require.Equal(t, relayBurst>>14, offer(p, 3, forwardedBy(2), false), "other members are not affected")

	p.Now = p.Now.Add(clock.Second)
	require.Equal(t, relayRate>>14, offer(p, 4, forwardedBy(1), false))

	p.decidedBytes += relayShare * 64 << 10
	require.Equal(t, 4, offer(p, 5, forwardedBy(1), false))

	p.Now = p.Now.Add(3600 * clock.Second)
	require.Equal(t, relayBurst>>14, offer(p, 6, forwardedBy(1), false), "idle time is not saved up")
}

func TestOverdueAndOwnRequestsNeedNoBudget(t *testing.T) {
	p := newPool(t, 4, 0)

	require.Equal(t, 100, offer(p, 1, forwardedBy(1), true))
	require.Equal(t, 100, offer(p, 2, ownLink, false))
	require.Equal(t, relayBurst>>14, offer(p, 3, forwardedBy(1), false))
}

func TestSpareCapacityNeedsNoBudget(t *testing.T) {
	p := newPool(t, 4, 0)
	p.budgets[1].used = relayBurst
	require.Equal(t, 1, offer(p, 1, forwardedBy(1), false))

	p = newPool(t, 4, 0)
	p.budgets[1].used = relayBurst
	addObligations(p, 2, 1, 0)
	require.Zero(t, offer(p, 1, forwardedBy(1), false), "another request waits for a block")
}

func TestBackupRefillsNoBudget(t *testing.T) {
	p := newPool(t, 4, 2)
	require.Equal(t, relayBurst>>14, offer(p, 1, forwardedBy(1), false))

	p.Now = p.Now.Add(60 * clock.Second)
	require.Zero(t, offer(p, 2, forwardedBy(1), false))

	p.Actions.Leave(2, nil)
	require.Equal(t, relayBurst>>14, offer(p, 3, forwardedBy(1), false), "its turn has come")
}
