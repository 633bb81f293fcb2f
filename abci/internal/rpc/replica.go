package rpc

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	abci "github.com/cometbft/cometbft/abci/types"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/node"
)

// Replica is the Backend of one replica. It outlives the nodes of that replica.
type Replica struct {
	current  func() *node.Node
	address  string
	reads    chan struct{} // holds a token for each call that reads the journal
	searches chan struct{} // holds a token for each search by events

	earliest, latest atomic.Pointer[summary]
}

// readsMax bounds the calls that decode a height, which may have 64 MiB of results. Further calls wait for them.
const readsMax = 4

// NewReplica returns the backend that listens at an address. current returns the replica's node, or nil while it has
// none.
func NewReplica(address string, current func() *node.Node) *Replica {
	return &Replica{current: current, address: address, reads: make(chan struct{}, readsMax), searches: make(chan struct{}, searchesMax)}
}

func (r *Replica) node() (*node.Node, error) {
	if n := r.current(); n != nil {
		select {
		case <-n.Done():
		default:
			return n, nil
		}
	}
	return nil, Errorf(CodeUnavailable, "the replica is not running: it waits for its application, is starting or stopping, or restarts after a state transfer; try again later")
}

// classify gives CodeUnavailable to the errors of a node that starts or stops.
func classify(err error) error {
	if !errors.Is(err, mempool.ErrUnknown) && (errors.Is(err, chain.ErrNotReady) || errors.Is(err, mempool.ErrStopped)) {
		return Errorf(CodeUnavailable, "%v", err)
	}
	return err
}

// Height implements Backend.
func (r *Replica) Height() int64 {
	if n := r.current(); n != nil {
		return n.Status().Height
	}
	return 0
}

// AwaitHeight implements Backend.
func (r *Replica) AwaitHeight(ctx context.Context, height int64) error {
	n, err := r.node()
	if err != nil {
		return err
	}
	return classify(n.AwaitHeight(ctx, height))
}

// Health implements Backend. As in CometBFT, it says only that the replica runs.
func (r *Replica) Health(context.Context) error {
	_, err := r.node()
	return err
}

func (r *Replica) add(ctx context.Context, tx types.Tx) (*mempool.Tx, error) {
	n, err := r.node()
	if err != nil {
		return nil, err
	}
	pending, err := n.Broadcast(ctx, tx)
	return pending, classify(err)
}

func (r *Replica) check(ctx context.Context, tx types.Tx) (*mempool.Tx, *abci.ResponseCheckTx, error) {
	pending, err := r.add(ctx, tx)
	if err != nil {
		return nil, nil, err
	}
	check, err := pending.Checked(ctx)
	return pending, check, classify(err)
}

// BroadcastAsync implements Backend.
func (r *Replica) BroadcastAsync(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTx, error) {
	pending, err := r.add(ctx, tx)
	if err != nil {
		return nil, err
	}
	return &ctypes.ResultBroadcastTx{Hash: pending.Hash[:]}, nil
}

// BroadcastSync implements Backend.
func (r *Replica) BroadcastSync(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTx, error) {
	pending, check, err := r.check(ctx, tx)
	if err != nil {
		return nil, err
	}
	return &ctypes.ResultBroadcastTx{Code: check.Code, Data: check.Data, Log: check.Log, Codespace: check.Codespace, Hash: pending.Hash[:]}, nil
}

// BroadcastCommit implements Backend.
func (r *Replica) BroadcastCommit(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTxCommit, error) {
	pending, check, err := r.check(ctx, tx)
	if err != nil {
		return nil, err
	}
	executed, err := pending.Wait(ctx)
	if errors.Is(err, errTimeout) {
		return nil, NotIncluded(tx, err)
	}
	if err != nil {
		return nil, classify(err)
	}
	res := &ctypes.ResultBroadcastTxCommit{CheckTx: *check, Hash: pending.Hash[:]}
	if executed != nil {
		res.Height, res.TxResult = executed.Height, *executed.Result
	}
	return res, nil
}

// NotIncluded is the error of a broadcast_tx_commit that has run out of time. It begins with CometBFT's words, because
// clients match them.
func NotIncluded(tx types.Tx, why error) error {
	return fmt.Errorf("timed out waiting for tx to be included in a block: %w; look for it with /tx?hash=0x%X", why, tx.Hash())
}

// Query implements Backend.
func (r *Replica) Query(ctx context.Context, req *abci.RequestQuery) (*ctypes.ResultABCIQuery, error) {
	res, err := askApplication(ctx, r, func(n *node.Node) (*abci.ResponseQuery, error) { return n.Query(ctx, req) })
	if err != nil {
		return nil, err
	}
	return &ctypes.ResultABCIQuery{Response: *res}, nil
}

// Info implements Backend.
func (r *Replica) Info(ctx context.Context) (*ctypes.ResultABCIInfo, error) {
	res, err := askApplication(ctx, r, func(n *node.Node) (*abci.ResponseInfo, error) { return n.Info(ctx) })
	if err != nil {
		return nil, err
	}
	return &ctypes.ResultABCIInfo{Response: *res}, nil
}

// askApplication calls ask, which returns when ctx ends even if the application hangs.
func askApplication[T any](ctx context.Context, r *Replica, ask func(*node.Node) (T, error)) (none T, _ error) {
	n, err := r.node()
	if err != nil {
		return none, err
	}
	res, err := ask(n)
	if err != nil && ctx.Err() != nil {
		return none, Errorf(CodeUnavailable, "%v", err)
	}
	return res, classify(err)
}

// readJournal calls read once fewer than readsMax others run.
func readJournal[T any](ctx context.Context, r *Replica, read func(*node.Node) (T, error)) (none T, _ error) {
	select {
	case r.reads <- struct{}{}:
		defer func() { <-r.reads }()
	case <-ctx.Done():
		return none, Errorf(CodeUnavailable, "the journal is busy with other calls: %v", context.Cause(ctx))
	}
	n, err := r.node()
	if err != nil {
		return none, err
	}
	ready := n.Status().Ready
	res, err := read(n)
	if err == nil {
		return res, nil
	}
	// A replica that recovers, or has closed its journal meanwhile, must not deny what it has committed before.
	if now, _ := r.node(); !ready || now != n {
		return none, classify(chain.ErrNotReady)
	}
	return none, err
}

// Tx implements Backend. The proof leads to the data_hash of the block.
func (r *Replica) Tx(ctx context.Context, hash journal.Hash, prove bool) (*ctypes.ResultTx, error) {
	return readJournal(ctx, r, func(n *node.Node) (*ctypes.ResultTx, error) { return findTx(n, hash, prove) })
}

func findTx(n *node.Node, hash journal.Hash, prove bool) (*ctypes.ResultTx, error) {
	h, i, err := n.Tx(hash)
	if errors.Is(err, journal.ErrNoTx) && n.Index() != nil {
		return findOldTx(n, hash, prove, err)
	}
	if err != nil {
		return nil, err
	}
	if !h.HasResults() {
		return nil, fmt.Errorf("tx (%X) is in height %d, whose results this replica does not have; ask another replica", hash, h.Request.Height)
	}
	if h.Response.TxResults[i].IsErr() && n.Index() != nil { // it may repeat a success that the journal no longer finds
		stored, err := n.Index().Tx(hash)
		if err != nil {
			return nil, err
		}
		if stored != nil && stored.Result.IsOK() {
			return indexedResults(n, prove)(stored)
		}
	}
	return txResults(h, prove)(i), nil
}
