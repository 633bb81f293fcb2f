package node

import (
	"context"
	"errors"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
)

// relayWaitMax bounds the wait of Relay for a height, during which its request takes memory that others may need.
const relayWaitMax = time.Second

// Relay passes a gateway's queue to the mempool. It first waits for a height, so that CheckTx sees the transactions
// that have left that queue.
func (n *Node) Relay(ctx context.Context, height int64, items []relay.Item) ([]relay.Report, error) {
	brief, cancel := context.WithTimeout(ctx, relayWaitMax)
	defer cancel()
	if err := n.watch(brief, n.machine.View, func(v *chain.View) bool { return v.Ready && v.Height >= height }); err != nil {
		return nil, err
	}
	if !n.machine.View().TakesTurns {
		return nil, errors.New("the validators do not take turns yet, so each would have the transactions executed")
	}
	return n.pool.Relay(ctx, items, n.history)
}

// history is a mempool.History.
func (n *Node) history(hash journal.Hash) (height, after int64) {
	height, after = n.journal.LastExecution(hash)
	if after = min(after, n.machine.View().Height); after < n.cfg.Genesis.Doc.InitialHeight {
		after = 0
	}
	return height, after
}
