package mempool

import (
	"context"
	"errors"
	"fmt"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

// Reasons why a transaction has no result. Except with ErrUnknown, this replica has not had it executed on this
// occasion and will not. The texts of the first three are CometBFT's, because clients match them.
var (
	ErrDuplicate = errors.New("tx already exists in cache")
	ErrFull      = errors.New("mempool is full")
	ErrTooLarge  = errors.New("tx too large")
	// ErrDropped says that the transaction passed CheckTx and was later removed from the mempool.
	ErrDropped = errors.New("the transaction was dropped")
	// ErrStopped says that the replica is stopping or restarting.
	ErrStopped = errors.New("the replica is stopping; send the transaction again later, or to another validator")
	// ErrUnknown says that the transaction may have been executed, or may still be.
	ErrUnknown = errors.New("the outcome of the transaction is unknown")
)

// Executed is a transaction's place in the chain and its result.
type Executed struct {
	Height int64
	Index  int
	Result *abci.ExecTxResult
}

// Tx is a transaction that was added to a mempool.
type Tx struct {
	Hash journal.Hash

	bytes   []byte
	checked chan struct{} // is closed once check or err is set
	done    chan struct{} // is closed once the transaction has left the mempool, or has not entered it
	pool    *Pool
	// since is set if a gateway has given the transaction to the other validators too. It reports whether any
	// transaction with a hash has been executed since then.
	since func(journal.Hash) bool

	// These are guarded by the pool's lock until a channel publishes them.
	check      *abci.ResponseCheckTx
	executed   *Executed
	err        error
	invalid    error // why the transaction has to be dropped once no proposal is in flight
	rejections int
	omitted    omission
	number     uint64 // in the order of arrival
	listed     bool   // it also takes space in the queue of a gateway
	left       bool   // it is no longer in the mempool
}

// Checked waits for CheckTx and returns its response. The transaction is in the mempool if the code is 0.
func (t *Tx) Checked(ctx context.Context) (*abci.ResponseCheckTx, error) {
	if err := t.await(ctx, t.checked); err != nil {
		return nil, err
	}
	if t.check == nil {
		return nil, t.err
	}
	return t.check, nil
}

// Wait waits until the transaction has been committed, and a quorum has confirmed its result. It returns nil and no
// error if CheckTx has refused it.
func (t *Tx) Wait(ctx context.Context) (*Executed, error) {
	if err := t.await(ctx, t.done); err != nil {
		return nil, err
	}
	if e := t.executed; e != nil {
		if err := t.pool.confirm(ctx, func(v *chain.View) bool { return v.Height >= e.Height }); err != nil {
			return nil, fmt.Errorf("%w: no quorum has confirmed height %d, in which this replica has executed it: %w", ErrUnknown, e.Height, err)
		}
	}
	return t.executed, t.err
}

func (t *Tx) await(ctx context.Context, event <-chan struct{}) error {
	select {
	case <-event:
	case <-t.pool.life.Done():
	case <-ctx.Done():
	}
	ended := context.Cause(t.pool.life) // read first, because Close gives transactions their outcomes before it ends the pool
	select {
	case <-event:
		return nil
	default:
	}
	if ended != nil {
		return ended
	}
	if held := t.pool.Held(); held != nil {
		return fmt.Errorf("%w: %w; this replica proposes nothing: %w", ErrUnknown, context.Cause(ctx), held)
	}
	return fmt.Errorf("%w: %w", ErrUnknown, context.Cause(ctx))
}

func (t *Tx) refuse(check *abci.ResponseCheckTx, err error) {
	t.check, t.err = check, err
	close(t.checked)
	close(t.done)
}
