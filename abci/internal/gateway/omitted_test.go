package gateway

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// omitAll gives a mock a real proposer, whose PrepareProposal returns nothing.
func (c *mockCluster) omitAll(i int) (stop func()) {
	return background(c.t, func(ctx context.Context) error {
		x := &mempool.Proposer{Pool: c.mocks[i].validator.Load().pool, Prepare: func([][]byte) (int64, [][]byte, error) {
			sleep(ctx, time.Second)
			return 0, nil, nil
		}}
		return x.Run(ctx)
	})
}

func TestOmittedTransactionsLeaveSpace(t *testing.T) {
	longtest.Slow(t)
	withTurns(t, 0, func(c *mockCluster) {
		c.execute("first")
		for i := range relay.ItemsMax {
			_, err := c.queue.add(fmt.Append(nil, i), 0)
			require.NoError(c.t, err)
		}
		time.Sleep(time.Second)
		for i := range c.mocks { // each call lists the whole queue, which is expensive
			c.set(i, func(b *behavior) { b.delay = time.Second })
		}

		stop := c.omitAll(0)
		time.Sleep(12 * time.Second)
		stop()
		_, err := c.BroadcastSync(c.request(), types.Tx("a"))
		require.ErrorIs(c.t, err, mempool.ErrFull, "a censor makes no transaction fail")

		c.set(0, func(b *behavior) { b.claims = &relay.Report{State: relay.Held} })
		for i := 1; i < 4; i++ {
			defer c.omitAll(i)()
		}
		time.Sleep(12 * time.Second)
		c.accept("a")
		require.Equal(c.t, relay.ItemsMax/2+1, c.queued())
		require.Regexp(c.t, "has failed after the gateway accepted it: .*PrepareProposal", c.lookUp("0"))
	})
}
