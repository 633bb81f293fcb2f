// Package kvstore runs CometBFT's example key-value store on each engine of a comparative benchmark. It creates the
// applications and the transactions and checks the outcome, so that these are the same for all engines.
package kvstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"sync"
	"sync/atomic"

	example "github.com/cometbft/cometbft/abci/example/kvstore"
	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// Engine is a cluster whose callers submit operations as transactions, and return once their node has committed them.
type Engine interface {
	benchmarks.System
	benchmarks.Faulty
	benchmarks.Counted
}

// NewApp returns the application of a node. It calls committed after the Commit of each height that has transactions.
type NewApp func(node int, committed func(txs ...[]byte)) abci.Application

// System is an engine that runs the store.
type System struct {
	Engine

	size int           // of a transaction
	last atomic.Uint64 // the number of the newest transaction

	mu           sync.Mutex
	running      map[int]*app
	acknowledged []uint64
}

// Start starts an engine. Transactions have size bytes, or the 18 that a key and a value need.
func Start(size int, start func(NewApp) (Engine, error)) (_ *System, err error) {
	s := &System{size: max(size, keyBytes+2), running: make(map[int]*app)}
	s.Engine, err = start(func(node int, committed func(...[]byte)) abci.Application {
		s.running[node] = &app{Application: example.NewInMemoryApplication(), committed: committed}
		return s.running[node]
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// About implements benchmarks.System.
func (s *System) About() []string {
	return append(s.Engine.About(), "application: CometBFT's kvstore with its in-memory database; each transaction sets a new key, and is acknowledged after Commit")
}

const keyBytes = 16

// transaction returns KEY=VALUE, where the key is the number in hexadecimal, and the value repeats the key.
func (s *System) transaction(number uint64) []byte {
	var key [keyBytes]byte
	hex.Encode(key[:], binary.BigEndian.AppendUint64(make([]byte, 0, 8), number))
	tx := bytes.Repeat(key[:], s.size/keyBytes+1)[:s.size]
	tx[keyBytes] = '='
	return tx
}

// Dial implements benchmarks.System.
func (s *System) Dial(ctx context.Context, i int) (benchmarks.Caller, error) {
	c, err := s.Engine.Dial(ctx, i)
	if err != nil {
		return nil, err
	}
	return caller{c, s}, nil
}

type caller struct {
	benchmarks.Caller
	system *System
}

// Do submits the next transaction in place of the load's operation, which the store would refuse.
func (c caller) Do(ctx context.Context, _ []byte) error {
	s := c.system
	number := s.last.Add(1)
	if err := c.Caller.Do(ctx, s.transaction(number)); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acknowledged = append(s.acknowledged, number)
	return nil
}

// Kill implements benchmarks.Faulty.
func (s *System) Kill(i int) error {
	s.mu.Lock()
	delete(s.running, i)
	s.mu.Unlock()
	return s.Engine.Kill(i)
}

// Check implements benchmarks.System. After the engine's check, it queries every running application for every
// acknowledged transaction.
func (s *System) Check(ctx context.Context, acknowledged, submitted uint64) error {
	if err := s.Engine.Check(ctx, acknowledged, submitted); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, number := range s.acknowledged {
		key, value, _ := bytes.Cut(s.transaction(number), []byte("="))
		for i, a := range s.running {
			res, err := a.Query(ctx, &abci.RequestQuery{Data: key})
			if err != nil {
				return err
			}
			if !bytes.Equal(res.Value, value) {
				return fmt.Errorf("kvstore: node %d has %q under the acknowledged key %s; want %q", i, res.Value, key, value)
			}
		}
	}
	return nil
}

// app passes all calls to the store, and reports what it has committed.
type app struct {
	abci.Application
	committed func(txs ...[]byte)

	mu  sync.Mutex // Check queries the store while the engine executes empty heights
	txs [][]byte   // of the height that is being executed
}

// FinalizeBlock implements abci.Application.
func (a *app) FinalizeBlock(ctx context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.txs = req.Txs
	return a.Application.FinalizeBlock(ctx, req)
}

// Commit implements abci.Application.
func (a *app) Commit(ctx context.Context, req *abci.RequestCommit) (*abci.ResponseCommit, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	res, err := a.Application.Commit(ctx, req)
	if err == nil && len(a.txs) > 0 {
		a.committed(a.txs...)
	}
	return res, err
}

// Query implements abci.Application.
func (a *app) Query(ctx context.Context, req *abci.RequestQuery) (*abci.ResponseQuery, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.Application.Query(ctx, req)
}
