package cometbft

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"time"

	"github.com/cometbft/cometbft/mempool"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

const (
	uniqueBytes = 16                   // operations of at least this size are unique
	fullPause   = 2 * time.Millisecond // wait before retrying a full mempool
)

// caller submits operations to one of the running nodes.
type caller struct {
	system *System
	index  int
	nonce  atomic.Uint64
}

// Dial implements benchmarks.System. Clients are spread evenly over the running nodes.
func (s *System) Dial(_ context.Context, i int) (benchmarks.Caller, error) {
	c := &caller{system: s, index: i}
	return c, nil
}

// Do implements benchmarks.Caller.
func (c *caller) Do(ctx context.Context, op []byte) error {
	up := c.system.running()
	if len(up) == 0 {
		return errStopped
	}
	m, away := c.nearest(up)
	if err := travel(ctx, away); err != nil {
		return err
	}
	tx := c.transaction(op)
	heard := m.app.wait(string(tx))
	if err := submit(ctx, m.Mempool(), tx); err != nil {
		m.app.forget(string(tx))
		return err
	}
	select {
	case err := <-heard:
		return errors.Join(err, travel(ctx, away))
	case <-ctx.Done():
		m.app.forget(string(tx))
		return ctx.Err()
	}
}

// nearest returns the node that the client uses, and the one-way delay to it.
func (c *caller) nearest(up []*member) (m *member, away time.Duration) {
	p := c.system.settings.Places
	m = up[c.index%len(up)]
	if p == nil {
		return m, 0
	}
	distance := func(m *member) time.Duration { return p.Delay(p.Client(c.index), p.Replica(m.index)) }
	for _, other := range up {
		if distance(other) < distance(m) {
			m = other
		}
	}
	return m, distance(m)
}

// travel waits for the one-way delay between a client and its node.
func travel(ctx context.Context, away time.Duration) error {
	if away == 0 {
		return nil
	}
	select {
	case <-time.After(away):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// transaction copies an operation, because nodes retain it. A mempool rejects duplicates, so short operations get a
// unique prefix.
func (c *caller) transaction(op []byte) types.Tx {
	if len(op) >= uniqueBytes {
		return append(types.Tx(nil), op...)
	}
	n := c.nonce.Add(1)
	tx := make(types.Tx, uniqueBytes, uniqueBytes+len(op))
	binary.LittleEndian.PutUint64(tx, uint64(c.index))
	binary.LittleEndian.PutUint64(tx[8:], n)
	return append(tx, op...)
}

// submit adds a transaction to the mempool, and retries while the mempool is full.
func submit(ctx context.Context, pool mempool.Mempool, tx types.Tx) error {
	for {
		err := pool.CheckTx(tx, nil, mempool.TxInfo{})
		if _, ok := errors.AsType[mempool.ErrMempoolIsFull](err); !ok {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(fullPause):
		}
	}
}

// Close implements benchmarks.Caller.
func (c *caller) Close() error { return nil }
