// Package mempool holds the transactions that clients have sent to this replica, and proposes them (proposer.go).
// Replicas do not gossip transactions, and a restart empties the mempool.
package mempool

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
)

// Config sets the limits of a mempool. The zero value selects the defaults.
type Config struct {
	TxsMax      int // the default is 5000
	BytesMax    int // the default is 64 MiB
	SkipRecheck bool
	MinInterval time.Duration // between heights; see pace.go
	// Hold returns why nothing may be proposed now, or nil. ErrNotValidator empties the mempool. Hold must not block,
	// and must be safe for concurrent use.
	Hold func() error
	// Confirm waits until a quorum has confirmed a view for which holds returns true.
	Confirm func(ctx context.Context, holds func(*chain.View) bool) error
	// Succeeded reports whether a transaction was recently executed with success, which makes it a duplicate.
	Succeeded func(journal.Hash) bool
}

// checkBatchMax bounds the transactions that wait for CheckTx. A Commit waits for at most one such batch and one
// recheck.
const checkBatchMax = 256

// Pool is a mempool. It is safe for concurrent use.
type Pool struct {
	cfg  Config
	app  *appconn.Conn
	view func() *chain.View

	arrivals  chan *Tx      // wait for CheckTx
	jobs      chan func()   // the calls of gateways
	wake      chan struct{} // tells the proposer that there are new transactions
	size      atomic.Int64
	committed atomic.Pointer[time.Time] // when the last height was
	rushed    atomic.Bool               // a height has come early since this replica's last proposal
	life      context.Context           // its cause is the error of the transactions that have no outcome when the pool ends
	end       context.CancelCauseFunc

	// reserved counts the transactions that are in the mempool or wait for CheckTx. It has its own lock, so that Add
	// does not wait for the application.
	reserved struct {
		sync.Mutex
		txs, bytes int
	}

	// mu is held during CheckTx and Commit, because Commit resets the state against which the application checks.
	mu      sync.Mutex
	queue   []*Tx // in the order of arrival; may have transactions that have left
	byHash  map[journal.Hash]*Tx
	entered uint64 // counts the transactions that have passed CheckTx
	dropped relay.Reasons
	stale   bool  // a height was committed since the last refresh
	flying  bool  // a proposal is being prepared or ordered
	doomed  []*Tx // have become invalid while flying was set
}

// New returns an empty mempool. It works once Run is called.
func New(cfg Config, app *appconn.Conn, view func() *chain.View) *Pool {
	cfg.TxsMax, cfg.BytesMax = cmp.Or(cfg.TxsMax, 5000), cmp.Or(cfg.BytesMax, 64<<20)
	p := &Pool{
		cfg: cfg, app: app, view: view, byHash: make(map[journal.Hash]*Tx),
		arrivals: make(chan *Tx, checkBatchMax), jobs: make(chan func()), wake: make(chan struct{}, 1),
	}
	p.committed.Store(new(time.Now()))
	p.life, p.end = context.WithCancelCause(context.Background())
	return p
}

// Len returns the number of transactions in the mempool. They have passed CheckTx, so they justify claiming a turn.
func (p *Pool) Len() int { return int(p.size.Load()) }

// Held returns why the replica proposes nothing, or nil.
func (p *Pool) Held() error {
	if p.cfg.Hold == nil {
		return nil
	}
	return p.cfg.Hold()
}

// Add queues a transaction for CheckTx, unless the mempool is full. The chain must be ready, and the caller must not
// modify tx afterwards.
func (p *Pool) Add(ctx context.Context, tx []byte) (*Tx, error) {
	if p.life.Err() != nil {
		return nil, ErrStopped
	}
	t, err := p.newTx(tx)
	if err != nil {
		return nil, err
	}
	select {
	case p.arrivals <- t:
		return t, nil
	case <-p.life.Done():
		return nil, ErrStopped
	case <-ctx.Done():
		p.unreserve(t)
		return nil, fmt.Errorf("%w: %d transactions wait for CheckTx: %w", ErrFull, checkBatchMax, context.Cause(ctx))
	}
}

// newTx reserves capacity for a transaction. That precedes CheckTx, which may advance a sequence number in the
// application's check state, and for which broadcast_tx_async does not wait.
func (p *Pool) newTx(tx []byte) (*Tx, error) {
	if err := fits(tx, p.view()); err != nil {
		return nil, err
	}
	if len(tx) > p.cfg.BytesMax {
		return nil, fmt.Errorf("%w: it has %d bytes, and the whole mempool holds %d; raise that limit", ErrTooLarge, len(tx), p.cfg.BytesMax)
	}
	if err := p.reserve(len(tx)); err != nil {
		return nil, err
	}
	return &Tx{Hash: sha256.Sum256(tx), bytes: tx, pool: p, checked: make(chan struct{}), done: make(chan struct{})}, nil
}

func fits(tx []byte, v *chain.View) error {
	if chain.Size(tx) > v.MaxTxBytes {
		return fmt.Errorf("%w: it takes %d bytes, and a height has at most %d; raise the consensus parameter max_bytes, which counts up to 32 MiB once the validators take turns",
			ErrTooLarge, chain.Size(tx), v.MaxTxBytes)
	}
	return nil
}

// Run checks arriving transactions until ctx ends.
func (p *Pool) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case t := <-p.arrivals:
			batch := []*Tx{t}
			for range min(len(p.arrivals), checkBatchMax-1) {
				batch = append(batch, <-p.arrivals)
			}
			p.admit(batch)
		case job := <-p.jobs:
			job()
		case <-ctx.Done():
		}
	}
}

// Close fails all transactions. Run and the proposer must have returned.
func (p *Pool) Close() {
	p.dropAll(ErrStopped)
	p.end(ErrStopped)
}

// Abandon takes the place of Close if the application hangs. All outcomes become unknown.
func (p *Pool) Abandon(why error) { p.end(fmt.Errorf("%w: %w", ErrUnknown, why)) }

func (p *Pool) admit(batch []*Tx) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refresh()
	p.check(batch)
}

// check calls CheckTx for new transactions, and keeps those that pass.
func (p *Pool) check(batch []*Tx) {
	batch = slices.DeleteFunc(batch, func(t *Tx) bool {
		if p.byHash[t.Hash] != nil || p.cfg.Succeeded != nil && p.cfg.Succeeded(t.Hash) {
			p.unreserve(t)
			t.refuse(nil, ErrDuplicate)
			return true
		}
		p.byHash[t.Hash] = t
		return false
	})
	gasMax := p.view().Params.Block.MaxGas
	for i, c := range p.app.CheckTxs(bytesOf(batch), abci.CheckTxType_New) {
		t := batch[i]
		if c.Err == nil && c.Response.IsOK() {
			if c.Err = checkGas(c.Response, gasMax); c.Err == nil {
				t.check, p.queue = c.Response, append(p.queue, t)
				p.entered++
				t.number = p.entered
				p.size.Add(1)
				close(t.checked)
				continue
			}
			c.Response = nil
		}
		p.release(t)
		t.refuse(c.Response, c.Err)
	}
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func checkGas(res *abci.ResponseCheckTx, gasMax int64) error {
	if gasMax >= 0 && (res.GasWanted < 0 || res.GasWanted > gasMax) {
		return fmt.Errorf("%w: it wants %d gas, and the consensus parameter max_gas is %d", ErrTooLarge, res.GasWanted, gasMax)
	}
	return nil
}

func bytesOf(txs []*Tx) [][]byte {
	all := make([][]byte, len(txs))
	for i, t := range txs {
		all[i] = t.bytes
	}
	return all
}

func (p *Pool) reserve(bytes int) error {
	r := &p.reserved
	r.Lock()
	defer r.Unlock()
	if r.txs >= p.cfg.TxsMax || r.bytes+bytes > p.cfg.BytesMax {
		return fmt.Errorf("%w: %d transactions (limit %d) of %d bytes (limit %d); try again later", ErrFull, r.txs, p.cfg.TxsMax, r.bytes, p.cfg.BytesMax)
	}
	r.txs, r.bytes = r.txs+1, r.bytes+bytes
	return nil
}

func (p *Pool) unreserve(t *Tx) {
	r := &p.reserved
	r.Lock()
	defer r.Unlock()
	r.txs, r.bytes = r.txs-1, r.bytes-len(t.bytes)
}

func (p *Pool) release(t *Tx) {
	t.left = true
	delete(p.byHash, t.Hash)
	p.unreserve(t)
}

// finish removes a transaction, unless it has left already, and tells its sender why.
func (p *Pool) finish(t *Tx, executed *Executed, err error) {
	if !t.left {
		p.release(t)
		p.size.Add(-1)
		if !errors.Is(err, ErrNotValidator) { // that says nothing about the transaction
			p.dropped.Set(t.Hash, err)
		}
		t.executed, t.err = executed, err
		close(t.done)
	}
}

// drop removes a transaction that is no longer valid. While a proposal is in flight, that waits for its outcome.
// PrepareProposal may include any transaction that the application has checked, even one that it was not offered.
func (p *Pool) drop(t *Tx, why error) {
	if t.invalid != nil {
		return
	}
	t.invalid = fmt.Errorf("%w: %w", ErrDropped, why)
	if p.flying {
		p.doomed = append(p.doomed, t)
	} else {
		p.finish(t, nil, t.invalid)
	}
}

func (p *Pool) dropAll(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.queue {
		p.drop(t, why)
	}
	p.compact()
}

func (p *Pool) compact() {
	p.queue = slices.DeleteFunc(p.queue, func(t *Tx) bool { return t.left || t.invalid != nil })
}

// refresh rechecks the transactions after a Commit. Several heights may share one recheck. Nothing else may cause one:
// against a check state that no Commit has reset, each transaction would look like its own replay.
func (p *Pool) refresh() {
	if !p.stale {
		return
	}
	p.stale = false
	p.compact()
	if p.cfg.SkipRecheck {
		return
	}
	for i, c := range p.app.CheckTxs(bytesOf(p.queue), abci.CheckTxType_Recheck) {
		switch {
		case c.Err != nil:
			p.drop(p.queue[i], c.Err)
		case !c.Response.IsOK():
			p.drop(p.queue[i], fmt.Errorf("CheckTx now refuses it with code %d: %s", c.Response.Code, c.Response.Log))
		}
	}
}

// AroundCommit commits a height while no transaction is checked, and removes its transactions.
func (p *Pool) AroundCommit(h *journal.Height, commit func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := commit(); err != nil {
		return err
	}
	p.stale = true
	p.beginInterval()
	for i, hash := range h.TxHashes {
		if t := p.byHash[hash]; t != nil {
			p.finish(t, &Executed{h.Request.Height, i, h.Response.TxResults[i]}, nil)
		}
	}
	return nil
}
