package cometbft

import (
	"context"
	"encoding/binary"
	"sync"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/benchmarks/compare/ledger"
)

// app is the built-in application of one node. It accepts every transaction, adds each block to a ledger, and notifies
// this node's callers when their transactions are executed.
type app struct {
	abci.BaseApplication

	hashed bool // whether block headers include the application's state
	ledger *ledger.Ledger

	mu      sync.Mutex
	waiting map[string]chan error // by transaction
	down    error                 // set when the node stops
}

func newApp(hashed bool) *app {
	return &app{hashed: hashed, ledger: ledger.New(), waiting: make(map[string]chan error)}
}

// wait returns a channel that receives nil when this node executes tx, or an error when the node stops.
func (a *app) wait(tx string) <-chan error {
	heard := make(chan error, 1)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.down != nil {
		heard <- a.down
	} else {
		a.waiting[tx] = heard
	}
	return heard
}

// forget cancels a wait.
func (a *app) forget(tx string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.waiting, tx)
}

// stop ends all waits.
func (a *app) stop(why error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.down = why
	for tx, heard := range a.waiting {
		heard <- why
		delete(a.waiting, tx)
	}
}

// FinalizeBlock executes a block. The block is already decided and synced to the block store and the log. Callers are
// notified here instead of after Commit, because this is the earliest correct moment.
func (a *app) FinalizeBlock(_ context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	if len(req.Txs) > 0 {
		a.executed(req.Txs...)
	}
	res := &abci.ResponseFinalizeBlock{TxResults: make([]*abci.ExecTxResult, len(req.Txs))}
	for i := range res.TxResults {
		res.TxResults[i] = &accepted
	}
	if a.hashed {
		count, sum := a.ledger.State()
		res.AppHash = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, count), sum)
	}
	return res, nil
}

// accepted is the shared, read-only result of every transaction.
var accepted abci.ExecTxResult

// executed adds a block to the ledger and notifies its callers.
func (a *app) executed(txs ...[]byte) {
	a.ledger.Add(txs...)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, tx := range txs {
		if heard, ours := a.waiting[string(tx)]; ours {
			heard <- nil
			delete(a.waiting, string(tx))
		}
	}
}
