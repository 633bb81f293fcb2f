package gateway

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
)

// validator is the real mempool of a mock, with an application that has no replay protection. Its CheckTx accepts "X
// after Y" only once it has checked or executed Y, and refuses X once "revoke X" was executed.
type validator struct {
	abci.BaseApplication

	m    *mock
	pool *mempool.Pool
	view atomic.Pointer[chain.View]
	stop func()

	following sync.Mutex
	// The pool's lock guards these.
	executed map[journal.Hash]int64
	checked  map[string]bool
}

// withTurns is like inCluster, for a chain that takes turns. Nothing is executed unless the test gives a turn.
func withTurns(t *testing.T, txsMax int, test func(c *mockCluster)) {
	inCluster(t, test, func(c *mockCluster) {
		for _, m := range c.mocks {
			m.restart(txsMax)
		}
	})
}

// restart gives a mock an empty mempool.
func (m *mock) restart(txsMax int) {
	v := &validator{m: m, executed: make(map[journal.Hash]int64)}
	v.commit(0)
	v.pool = mempool.New(mempool.Config{TxsMax: txsMax}, appconn.InProcess(v), v.view.Load)
	v.stop = background(m.c.t, func(ctx context.Context) error { v.pool.Run(ctx); v.pool.Close(); return nil })
	if old := m.validator.Swap(v); old != nil {
		old.stop()
	}
}

func (m *mock) behavior() behavior {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	return m.is
}

func (c *mockCluster) executed() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clip(c.chain)
}

func hashOf(tx string) digest { return digest(types.Tx(tx).Hash()) }

func (v *validator) CheckTx(_ context.Context, req *abci.RequestCheckTx) (*abci.ResponseCheckTx, error) {
	tx, b := string(req.Tx), v.m.behavior()
	_, previous, depends := strings.Cut(tx, " after ")
	if depends && !v.checked[previous] && v.executed[hashOf(previous)] == 0 || v.executed[hashOf("revoke "+tx)] > 0 || tx == b.dislikes {
		return &abci.ResponseCheckTx{Code: 2, Log: b.log}, nil
	}
	v.checked[tx] = true
	return &abci.ResponseCheckTx{}, nil
}

func (v *validator) commit(height int64) {
	view := &chain.View{MaxTxBytes: 1 << 30}
	view.Height, v.checked = height, make(map[string]bool)
	v.view.Store(view)
}

// relay first commits the heights that the mock has seen.
func (v *validator) relay(ctx context.Context, items []relay.Item) ([]relay.Report, error) {
	v.following.Lock()
	for height := v.view.Load().Height + 1; height <= v.m.height.Load(); height++ {
		h := &journal.Height{
			Request: &abci.RequestFinalizeBlock{Height: height}, Response: &abci.ResponseFinalizeBlock{TxResults: []*abci.ExecTxResult{{}}},
			TxHashes: []journal.Hash{hashOf(v.m.c.executed()[height-1])},
		}
		_ = v.pool.AroundCommit(h, func() error { v.commit(height); v.executed[h.TxHashes[0]] = height; return nil })
	}
	v.following.Unlock()
	return v.pool.Relay(ctx, items, func(hash journal.Hash) (int64, int64) { return v.executed[hash], 0 })
}

// Relay takes a call even if the gateway has stopped waiting for it.
func (m *mock) Relay(ctx context.Context, height int64, items []relay.Item) ([]relay.Report, error) {
	m.offered.Add(1)
	b := m.behavior()
	sleep(m.c.t.Context(), min(b.delay, 2*callTimeout))
	if b.claims != nil {
		return slices.Repeat([]relay.Report{*b.claims}, len(items)), nil
	}
	for m.height.Load() < height {
		if !sleep(ctx, 10*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
	reports, err := m.validator.Load().relay(m.c.t.Context(), items)
	if b.losesReplies {
		return nil, errors.New("lost")
	}
	return reports, err
}

// turn executes the oldest transactions of a mock's mempool, unless the mock lags.
func (c *mockCluster) turn(i, limit int) {
	if m := c.mocks[i]; int(m.height.Load()) == len(c.executed()) {
		v := m.validator.Load()
		_, _ = v.relay(c.t.Context(), nil) // commits and rechecks
		for _, tx := range v.pool.Contents(limit).Oldest {
			c.execute(string(tx))
		}
	}
}

// giveTurns gives each of some mocks a turn, with time for the gateway before and after.
func (c *mockCluster) giveTurns(mocks ...int) {
	for _, i := range mocks {
		time.Sleep(time.Second / 4)
		c.turn(i, relay.ItemsMax)
		time.Sleep(time.Second / 4)
	}
}
