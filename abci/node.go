package abci

import (
	"bytes"
	"context"

	"github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/node"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Node is a running replica of an ABCI application. It is safe for concurrent use. Its methods fail once the replica
// has stopped, also for the restart after a state transfer.
type Node struct {
	node    *node.Node
	replica *pbft.Replica
}

// Errors of Node.Submit.
var (
	// ErrUnknownOutcome means that the transaction may have been executed, or may still be. After any other error, this
	// call has not had it executed and never will.
	ErrUnknownOutcome = mempool.ErrUnknown
	// ErrMempoolFull means that the transaction can be submitted again later.
	ErrMempoolFull = mempool.ErrFull
)

// Result is the outcome of a transaction. It must not be modified.
type Result struct {
	Check  *types.ResponseCheckTx
	Height int64               // 0 if CheckTx has refused the transaction
	Tx     *types.ExecTxResult // nil if CheckTx has refused the transaction
}

// Submit has the application check a transaction, proposes it, and waits until a quorum has confirmed its result. The
// replica must be a validator. The application's own verdicts are codes in the result, and not errors.
func (n *Node) Submit(ctx context.Context, tx []byte) (Result, error) {
	pending, err := n.node.Broadcast(ctx, bytes.Clone(tx))
	if err != nil {
		return Result{}, err
	}
	executed, err := pending.Wait(ctx)
	if err != nil {
		return Result{}, err
	}
	check, err := pending.Checked(ctx)
	if executed == nil {
		return Result{Check: check}, err
	}
	return Result{check, executed.Height, executed.Result}, err
}

// Query calls this replica's application between two heights. The answer reflects every Submit that has returned here,
// but may lack heights that other replicas have committed.
func (n *Node) Query(ctx context.Context, req *types.RequestQuery) (*types.ResponseQuery, error) {
	return n.node.Query(ctx, req)
}

// Replica returns the engine's replica, for its status, health and metrics.
func (n *Node) Replica() *pbft.Replica { return n.replica }
