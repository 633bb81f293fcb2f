package gateway

import (
	"testing"
	"time"

	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"
)

// hideHeight executes a transaction. The Byzantine mock 0 leaves that height out of its status, and the given correct
// mocks are slow.
func (c *mockCluster) hideHeight(tx string, slow ...int) {
	c.execute(tx)
	c.set(0, func(b *behavior) { b.understates = true })
	for _, i := range slow {
		c.set(i, func(b *behavior) { b.delay = time.Second })
	}
}

// resend checks that the transaction of height 1 is executed again, and gets the result of height 2.
func (c *mockCluster) resend(tx string) {
	time.AfterFunc(4*time.Second, func() { c.turn(2, 1) })
	res, err := c.BroadcastCommit(c.request(), types.Tx(tx))
	require.NoError(c.t, err)
	require.EqualValues(c.t, 2, res.Height)
}

func (c *mockCluster) takeTurns() {
	for _, m := range c.mocks {
		m.restart(0)
	}
}

func TestNoOldResultAfterStart(t *testing.T) {
	for name, prepare := range map[string]func(*mockCluster){
		"f+1 have answered": func(c *mockCluster) { c.hideHeight("a", 2, 3) },
		"a quorum has answered, and one of it lags": func(c *mockCluster) {
			c.set(1, func(b *behavior) { b.lag = 3 * time.Second })
			c.hideHeight("a", 3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *mockCluster) { c.resend("a") }, (*mockCluster).takeTurns, prepare)
		})
	}
}

func TestNoOldResultAfterOutage(t *testing.T) {
	withTurns(t, 0, func(c *mockCluster) {
		for i := 1; i < 4; i++ {
			c.set(i, func(b *behavior) { b.hasNoStatus = true })
		}
		time.Sleep(time.Minute)
		c.hideHeight("a", 2, 3)
		for i := 1; i < 4; i++ {
			c.set(i, func(b *behavior) { b.hasNoStatus = false })
		}
		c.resend("a")
	})
}

// A Byzantine replica and a lagging one agree on an old state, and answer first.
func TestNoOldStateAfterStart(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		require.Equal(c.t, "a", c.lastTx())
	}, func(c *mockCluster) {
		for i := range 2 {
			c.set(i, func(b *behavior) { b.lag = 30 * time.Second })
		}
		c.hideHeight("a", 2, 3)
	})
}

// One replica cannot delay the start, and f+1 are enough in the end.
func TestWaitForHeightEnds(t *testing.T) {
	for _, fault := range []func(*behavior){silent, forging} {
		inCluster(t, func(c *mockCluster) {
			began := time.Now()
			c.accept("a")
			require.Less(c.t, time.Since(began), roundMax)
		}, (*mockCluster).takeTurns, func(c *mockCluster) { c.set(0, fault) })
	}
	inCluster(t, func(c *mockCluster) { c.accept("a") }, (*mockCluster).takeTurns, func(c *mockCluster) {
		c.set(0, silent)
		c.set(1, silent)
	})
}

// A restored cluster has the same keys and URLs, but other heights and epochs.
func TestRestoredClusterIsRefused(t *testing.T) {
	withTurns(t, 0, func(c *mockCluster) {
		restored := func(b *behavior) { b.cluster = "restored" }
		c.set(0, restored)
		time.Sleep(2 * watchEvery)
		c.accept("a")

		for i := range c.mocks {
			c.set(i, restored)
		}
		time.Sleep(2 * watchEvery)
		const cure = "restart the gateway with the new genesis.toml"
		require.ErrorContains(c.t, c.Health(c.request()), cure)
		require.Contains(c.t, c.lastTx(), cure)
		_, err := c.BroadcastSync(c.request(), types.Tx("b"))
		require.ErrorContains(c.t, err, cure)

		c.takeTurns()
		c.giveTurns(1)
		require.Empty(c.t, c.executed(), "the queue belongs to the old cluster")
	})
}
