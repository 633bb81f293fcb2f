package node

import (
	"bytes"
	"context"
	"fmt"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func (n *Node) awaitReady(ctx context.Context) error {
	err := n.await(ctx, func(v *chain.View) bool { return v.Ready })
	switch {
	case n.ctx.Err() != nil:
		return n.stopped()
	case err != nil:
		return fmt.Errorf("%w: %w", chain.ErrNotReady, err)
	}
	return nil
}

// AwaitHeight waits until Height and Status have reached a height.
func (n *Node) AwaitHeight(ctx context.Context, height int64) error {
	return n.await(ctx, func(v *chain.View) bool { return v.Height >= height })
}

// await waits for a confirmed view for which holds returns true.
func (n *Node) await(ctx context.Context, holds func(*chain.View) bool) error {
	return n.watch(ctx, n.machine.Confirmed, holds)
}

func (n *Node) watch(ctx context.Context, view func() *chain.View, holds func(*chain.View) bool) error {
	for v := view(); !holds(v); v = view() {
		if n.ctx.Err() != nil {
			return n.stopped()
		}
		select {
		case <-v.Outdated:
		case <-n.ctx.Done():
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// stopped returns the error for a call of a node that has stopped.
func (n *Node) stopped() error {
	if err := n.Err(); err != nil {
		return fmt.Errorf("%w: %w", mempool.ErrStopped, err)
	}
	return mempool.ErrStopped
}

// Broadcast queues a transaction for CheckTx, once the node is ready. The caller must not modify tx afterwards.
func (n *Node) Broadcast(ctx context.Context, tx []byte) (*mempool.Tx, error) {
	if err := n.awaitReady(ctx); err != nil {
		return nil, err
	}
	if n.machine.View().Current.Power(n.cfg.Key.Public()) == 0 {
		return nil, mempool.ErrNotValidator
	}
	return n.pool.Add(ctx, tx)
}

// Query calls the application's Query between two heights, once the node is ready.
func (n *Node) Query(ctx context.Context, req *abci.RequestQuery) (*abci.ResponseQuery, error) {
	own := &abci.RequestQuery{Data: bytes.Clone(req.GetData()), Path: req.GetPath(), Height: req.GetHeight(), Prove: req.GetProve()}
	return ask(ctx, n, func() (*abci.ResponseQuery, error) { return n.machine.Query(own) })
}

// Info calls the application's Info between two heights, once the node is ready.
func (n *Node) Info(ctx context.Context) (*abci.ResponseInfo, error) {
	return ask(ctx, n, n.machine.Info)
}

// ask makes one query at a time. ABCI cannot cancel a call, so it goes on if ctx ends, and Close waits for it.
func ask[Res any](ctx context.Context, n *Node, query func() (*Res, error)) (*Res, error) {
	if err := n.awaitReady(ctx); err != nil {
		return nil, err
	}
	var res *Res
	var err error
	turn, done := n.asking, make(chan struct{})
	// A caller that has used two thirds of its time goes to the back of the queue, by entering the select again. Under
	// overload, each query would otherwise be made for a caller that is about to leave.
	var late <-chan time.Time
	if deadline, ok := ctx.Deadline(); ok {
		late = time.After(time.Until(deadline) / 3 * 2)
	}
	for {
		select {
		case <-late:
		case turn <- struct{}{}:
			turn = nil
			go func() {
				res, err = query()
				close(done)
				<-n.asking
			}()
		case <-done:
			if err := n.AwaitHeight(ctx, n.machine.View().Height); err != nil {
				return nil, fmt.Errorf("no quorum has confirmed the state that the application has read: %w", err)
			}
			return res, err
		case <-n.ctx.Done():
			return nil, n.stopped()
		case <-ctx.Done():
			return nil, fmt.Errorf("the application has not answered: %w", context.Cause(ctx))
		}
	}
}

// Height returns a committed height. The error matches journal.ErrNoHeight if the replica does not have it.
func (n *Node) Height(height int64) (*journal.Height, error) {
	if last := n.machine.Confirmed().Height; height > last {
		return nil, fmt.Errorf("%w: height %d must be less than or equal to the current blockchain height %d", journal.ErrNoHeight, height, last)
	}
	return n.journal.Height(height)
}

// Tx returns the committed height that contains a recent transaction, and the transaction's index in it. The error
// matches journal.ErrNoTx if the replica does not know it.
func (n *Node) Tx(hash journal.Hash) (*journal.Height, int, error) {
	return n.journal.Tx(hash, n.machine.Confirmed().Height)
}

// Status describes a node at one moment.
type Status struct {
	*chain.View

	ChainID  string
	Cluster  message.Digest
	Self     message.PublicKey
	Earliest int64 // the first height that Height returns, or 0
	Mempool  int   // transactions

	Behind  error // why the replica's view may be out of date, or nil
	Held    error // why the replica proposes nothing, or nil
	Members error // how the engine's voters differ from the validators, or nil
}

// Status never waits for the application.
func (n *Node) Status() Status {
	first, _ := n.journal.Range()
	view := n.machine.Confirmed()
	return Status{
		View: view, ChainID: n.cfg.Genesis.Doc.ChainID, Self: n.cfg.Key.Public(), Earliest: min(first, view.Height), Mempool: n.pool.Len(),
		Cluster: n.machine.Cluster(), Behind: n.behind(), Held: n.hold(), Members: n.follower.difference(),
	}
}
