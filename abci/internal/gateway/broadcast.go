package gateway

import (
	"context"
	"errors"
	"fmt"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
)

// BroadcastAsync implements rpc.Backend. It waits for CheckTx too, so that success has one meaning.
func (g *gateway) BroadcastAsync(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTx, error) {
	return g.BroadcastSync(ctx, tx)
}

// BroadcastSync implements rpc.Backend.
func (g *gateway) BroadcastSync(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTx, error) {
	return g.Enqueue(ctx, tx)()
}

// Enqueue lets a WebSocket go on to its next transaction while the validators check this one.
func (g *gateway) Enqueue(ctx context.Context, tx types.Tx) func() (*ctypes.ResultBroadcastTx, error) {
	res := &ctypes.ResultBroadcastTx{Hash: tx.Hash()}
	e, _, err := g.submit(ctx, tx)
	return func() (*ctypes.ResultBroadcastTx, error) {
		if e != nil {
			err = e.await(ctx, e.accepted)
		} else {
			res.Log = "gateway: one replica says that it has taken the transaction; only the route tx confirms it"
		}
		if check, ok := errors.AsType[*checkError](err); ok {
			res.Code, res.Codespace, res.Log = check.Code, check.Codespace, check.Log
		} else if err != nil {
			return nil, err
		}
		return res, nil
	}
}

// BroadcastCommit implements rpc.Backend. The result is never that of an execution below the floor, so a transaction
// that is sent again does not get its old result.
func (g *gateway) BroadcastCommit(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTxCommit, error) {
	e, since, err := g.submit(ctx, tx)
	if e != nil {
		err = e.await(ctx, e.done)
	}
	if check, ok := errors.AsType[*checkError](err); ok {
		return &ctypes.ResultBroadcastTxCommit{CheckTx: abci.ResponseCheckTx{Code: check.Code, Log: check.Log, Codespace: check.Codespace}, Hash: tx.Hash()}, nil
	}
	switch unknown := errors.Is(err, mempool.ErrUnknown); {
	case unknown && ctx.Err() != nil:
		return nil, rpc.NotIncluded(tx, err)
	case unknown && e == nil: // the other replicas may still tell
	case err != nil:
		return nil, err
	}
	res, err := g.awaitTx(ctx, tx.Hash(), since)
	if err != nil {
		return nil, rpc.NotIncluded(tx, fmt.Errorf("%w: %s", mempool.ErrUnknown, err.Error()))
	}
	return &ctypes.ResultBroadcastTxCommit{
		CheckTx: abci.ResponseCheckTx{Log: leftOut("the response of CheckTx")}, TxResult: res.TxResult, Hash: tx.Hash(), Height: res.Height,
	}, nil
}

// submit puts a transaction into the queue, and returns a height that precedes its execution. If the chain does not
// take turns, it sends the transaction to one validator and returns no entry.
func (g *gateway) submit(ctx context.Context, tx types.Tx) (e *entry, since int64, err error) {
	if len(tx) > offerBytesMax {
		return nil, 0, fmt.Errorf("%w: it has %d bytes, and the gateway takes at most %d", mempool.ErrTooLarge, len(tx), offerBytesMax)
	}
	turns, err := g.takesTurns(ctx)
	if err != nil {
		return nil, 0, err
	}
	if err := g.awaitFloor(ctx, func(s replicaState) bool { return !s.behind }); err != nil {
		return nil, 0, err
	}
	since = g.floor.Load()
	if !turns {
		return nil, since, g.sendToOne(ctx, tx)
	}
	if e, err = g.queue.add(tx, since); err != nil {
		return nil, 0, err
	}
	return e, e.item.Since, nil
}

// takesTurns waits until f+1 replicas agree on whether the chain takes turns. One that is starting may not know.
func (g *gateway) takesTurns(ctx context.Context) (bool, error) {
	agreed := func(turns bool) bool {
		return g.enough(func(s replicaState) bool { return !s.behind && s.turns == turns }) == nil
	}
	for !g.turns.Load() {
		switch {
		case agreed(true):
			g.turns.Store(true)
		case agreed(false):
			return false, nil
		case !sleep(ctx, roundMax):
			return false, g.unavailable(ctx)
		}
	}
	return true, nil
}

// await waits for an event of a transaction, or until it leaves the queue.
func (e *entry) await(ctx context.Context, event <-chan struct{}) error {
	select {
	case <-event:
	case <-e.done:
	case <-ctx.Done():
	}
	switch {
	case closed(e.done):
		return e.err
	case closed(event):
		return nil
	}
	return fmt.Errorf("%w: %w; the gateway goes on offering it to the validators", mempool.ErrUnknown, context.Cause(ctx))
}

// feed keeps the queue in a validator's mempool until the gateway closes. It has one call in flight, and no other
// validator waits for it.
func (g *gateway) feed(r *replica) {
	for pause := roundMin; g.ctx.Err() == nil; pause = longer(pause) {
		if !g.jury().up[r.id] {
			sleep(g.ctx, roundMax)
			continue
		}
		l := g.queue.list(r.id)
		var again <-chan time.Time
		if len(l.items) > 0 {
			reports, err := g.relay(r, l)
			if err != nil {
				sleep(g.ctx, retryEvery)
				continue
			}
			if g.queue.note(r.id, l, reports, g.jury()) {
				pause = roundMin
			}
			again = time.After(pause)
		}
		select {
		case <-again:
		case <-l.grown:
		case <-g.ctx.Done():
		}
	}
}

func (g *gateway) relay(r *replica, l listing) (reports []relay.Report, err error) {
	ctx, cancel := context.WithTimeout(g.ctx, callTimeout)
	defer cancel()
	request := encode(rpc.RelayMethod, args{"height": max(l.height, g.floor.Load()), "items": relay.EncodeItems(l.items)})
	err = call(ctx, r, request, func(res *rpc.ResultRelay) (err error) {
		reports, err = relay.DecodeReports(res.Reports, len(l.items))
		return err
	})
	return reports, err
}

// reviewQueue ends the transactions whose time is up, until the gateway closes.
func (g *gateway) reviewQueue() {
	for sleep(g.ctx, watchEvery) {
		g.queue.review(g.jury())
	}
}
