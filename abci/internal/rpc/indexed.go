package rpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/index"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/node"
)

const (
	// searchesMax bounds the searches by events that run. Further ones wait. It is below readsMax, so that a flood of
	// them does not hold up the other routes.
	searchesMax = 2
	// indexPatience is how long a search waits for the index to reach its last height.
	indexPatience = 2 * time.Second
)

var errNoIndex = errors.New("events are not indexed, because the replica runs with --index=false; search by tx.hash or tx.height, or ask another replica")

// readIndex answers a search by events. It takes no token while it waits for the index.
func (r *Replica) readIndex(ctx context.Context, c Read) (any, error) {
	n, err := r.node()
	if err != nil {
		return nil, err
	}
	if n.Index() == nil {
		return nil, errNoIndex
	}
	if c.Height == 0 { // under load, the index never has the very latest height
		c.Height = n.Status().Height
	}
	limited, cancel := context.WithTimeout(ctx, indexPatience)
	defer cancel()
	n.Index().Await(limited, min(c.Height, c.search.last))
	select {
	case r.searches <- struct{}{}:
		defer func() { <-r.searches }()
	case <-ctx.Done():
		return nil, Errorf(CodeUnavailable, "the index is busy with other searches: %v", context.Cause(ctx))
	}
	res, err := r.readChain(ctx, c)
	if errors.Is(err, index.ErrBehind) {
		return nil, Errorf(CodeUnavailable, "%v", err)
	}
	return res, err
}

// byEvents reads only the transactions of the page.
func (s search) byEvents(ctx context.Context, from source) (any, error) {
	places, err := from.Index().Search(ctx, s.events, s.first, min(s.last, from.height))
	if err != nil {
		return nil, err
	}
	if s.descending {
		slices.Reverse(places)
	}
	res, size := &ctypes.ResultTxSearch{Txs: []*ctypes.ResultTx{}, TotalCount: len(places)}, 0
	describe := indexedResults(from.Node, s.prove)
	for i, place := range places {
		if !s.page.has(i) {
			continue
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		stored, err := from.Index().Result(place)
		if err != nil {
			return nil, err
		}
		tx, err := describe(stored)
		if err != nil {
			return nil, err
		}
		res.Txs, size = append(res.Txs, tx), size+txSize(tx)
		if size > ReplyBytesMax {
			return nil, errReplySize
		}
	}
	return res, s.page.check(res.TotalCount)
}

// findOldTx looks for a transaction that the journal does not find. It returns notFound if the index lacks it too,
// because a gateway needs the same text from replicas with different histories.
func findOldTx(n *node.Node, hash journal.Hash, prove bool, notFound error) (*ctypes.ResultTx, error) {
	stored, err := n.Index().Tx(hash)
	if err != nil {
		return nil, err
	}
	if stored == nil {
		return nil, notFound
	}
	return indexedResults(n, prove)(stored)
}

// indexedResults returns a function that describes a transaction from the index. A proof needs the whole height from the
// journal, so the function keeps the last one.
func indexedResults(n *node.Node, prove bool) func(*abci.TxResult) (*ctypes.ResultTx, error) {
	var height int64
	var proven func(int) *ctypes.ResultTx
	return func(tx *abci.TxResult) (*ctypes.ResultTx, error) {
		res := &ctypes.ResultTx{Hash: types.Tx(tx.Tx).Hash(), Height: tx.Height, Index: tx.Index, TxResult: tx.Result, Tx: append(types.Tx{}, tx.Tx...)}
		if !prove {
			return res, nil
		}
		if tx.Height != height {
			h, err := n.Height(tx.Height)
			if err != nil {
				return nil, fmt.Errorf("cannot prove tx (%v): %w; ask without prove", res.Hash, err)
			}
			height, proven = tx.Height, txResults(h, true)
		}
		res.Proof = proven(int(tx.Index)).Proof
		return res, nil
	}
}
