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
)

// Reasons why a transaction has no result. Except with ErrUnknown, this replica has not had it executed on this
// occasion and will not. The texts of the first three are CometBFT's, because clients match them.
var (
	ErrDuplicate = errors.New("tx already exists in cache")
	ErrFull      = errors.New("mempool is full")
	ErrTooLarge  = errors.New("tx too large")
	// ErrDropped says that the transaction passed CheckTx and was later removed from the mempool.
	ErrDropped = errors.New("the transaction was dropped")
	// ErrUnknown says that the transaction may have been executed, or may still be.
	ErrUnknown = errors.New("the outcome of the transaction is unknown")
)

// Config sets the limits of a mempool. The zero value selects the defaults.
type Config struct {
	TxsMax      int // the default is 5000
	BytesMax    int // the default is 64 MiB
	SkipRecheck bool
}

const (
	// checkBatchMax bounds the transactions that wait for CheckTx, and those that are checked while Commit waits.
	checkBatchMax = 256
	// recentMax is how many of the last successful transactions count as duplicates.
	recentMax = 10_000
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

	// These are guarded by the pool's lock until a channel publishes them.
	check      *abci.ResponseCheckTx
	executed   *Executed
	err        error
	invalid    error // why the transaction has to be dropped once it is no longer in flight
	inFlight   bool
	rejections int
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

// Wait waits until the transaction has been committed. It returns nil and no error if CheckTx has refused it.
func (t *Tx) Wait(ctx context.Context) (*Executed, error) {
	if err := t.await(ctx, t.done); err != nil {
		return nil, err
	}
	return t.executed, t.err
}

func (t *Tx) await(ctx context.Context, event <-chan struct{}) error {
	select {
	case <-event:
		return nil
	default:
	}
	select {
	case <-event:
		return nil
	case <-ctx.Done():
		if held := t.pool.Held(); held != nil {
			return fmt.Errorf("%w: %w; this replica proposes nothing: %w", ErrUnknown, context.Cause(ctx), held)
		}
		return fmt.Errorf("%w: %w", ErrUnknown, context.Cause(ctx))
	}
}

// Pool is a mempool. It is safe for concurrent use.
type Pool struct {
	cfg  Config
	app  *appconn.Conn
	view func() *chain.View

	arrivals chan *Tx      // wait for CheckTx
	stopped  chan struct{} // is closed when the pool takes no more transactions
	adding   sync.RWMutex  // is held shared while a transaction is put into arrivals
	wake     chan struct{} // tells the proposer that there are new transactions
	held     atomic.Pointer[error]
	size     atomic.Int64

	// mu is held during CheckTx and Commit, because Commit resets the state against which the application checks.
	mu        sync.Mutex
	queue     []*Tx // in the order of arrival; may have transactions that have left
	byHash    map[journal.Hash]*Tx
	bytes     int
	stale     bool      // a height was committed since the last refresh
	committed time.Time // when the last height was
	recent    recent
}

// New returns an empty mempool. It works once Run is called.
func New(cfg Config, app *appconn.Conn, view func() *chain.View) *Pool {
	cfg.TxsMax, cfg.BytesMax = cmp.Or(cfg.TxsMax, 5000), cmp.Or(cfg.BytesMax, 64<<20)
	p := &Pool{
		cfg: cfg, app: app, view: view, byHash: make(map[journal.Hash]*Tx), committed: time.Now(),
		arrivals: make(chan *Tx, checkBatchMax), stopped: make(chan struct{}), wake: make(chan struct{}, 1),
	}
	p.hold(chain.ErrNotReady)
	return p
}

// Len returns the number of transactions in the mempool.
func (p *Pool) Len() int { return int(p.size.Load()) }

// Held returns why the replica proposes nothing, or nil.
func (p *Pool) Held() error { return *p.held.Load() }

func (p *Pool) hold(why error) { p.held.Store(&why) }

// ErrStopped says that the replica is stopping or restarting.
var ErrStopped = errors.New("the replica is stopping; send the transaction again later, or to another validator")

// Add queues a transaction for CheckTx. The chain must be ready, and the caller must not modify tx afterwards.
func (p *Pool) Add(ctx context.Context, tx []byte) (*Tx, error) {
	if err := fits(tx, p.view()); err != nil {
		return nil, err
	}
	t := &Tx{Hash: sha256.Sum256(tx), bytes: tx, pool: p, checked: make(chan struct{}), done: make(chan struct{})}
	p.adding.RLock()
	defer p.adding.RUnlock()
	select {
	case <-p.stopped:
		return nil, ErrStopped
	default:
	}
	select {
	case p.arrivals <- t:
		return t, nil
	case <-p.stopped:
		return nil, ErrStopped
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func fits(tx []byte, v *chain.View) error {
	if chain.Size(tx) > v.MaxTxBytes {
		return fmt.Errorf("%w: it takes %d bytes, and a height has at most %d; raise op_bytes in genesis.toml or the consensus parameter max_bytes, whichever is lower",
			ErrTooLarge, chain.Size(tx), v.MaxTxBytes)
	}
	return nil
}

// Run checks arriving transactions until ctx ends.
func (p *Pool) Run(ctx context.Context) {
	for {
		select {
		case t := <-p.arrivals:
			batch := []*Tx{t}
			for range min(len(p.arrivals), checkBatchMax-1) {
				batch = append(batch, <-p.arrivals)
			}
			p.admit(batch)
		case <-ctx.Done():
			return
		}
	}
}

// Close fails all transactions. Run and the proposer must have returned.
func (p *Pool) Close() {
	close(p.stopped)
	p.adding.Lock()
	defer p.adding.Unlock()
	for range len(p.arrivals) {
		(<-p.arrivals).refuse(nil, ErrStopped)
	}
	p.dropAll(ErrStopped)
}

func (t *Tx) refuse(check *abci.ResponseCheckTx, err error) {
	t.check, t.err = check, err
	close(t.checked)
	close(t.done)
}

// admit calls CheckTx for new transactions, and keeps those that pass. It takes their room first, because a successful
// CheckTx changes the application's check state, such as a sequence number.
func (p *Pool) admit(batch []*Tx) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refresh()
	batch = slices.DeleteFunc(batch, func(t *Tx) bool {
		err := p.reserve(t)
		if err != nil {
			t.refuse(nil, err)
		}
		return err != nil
	})
	gasMax := p.view().Params.Block.MaxGas
	for i, c := range p.app.CheckTxs(bytesOf(batch), abci.CheckTxType_New) {
		t := batch[i]
		if c.Err == nil && c.Response.IsOK() {
			if c.Err = checkGas(c.Response, gasMax); c.Err == nil {
				t.check, p.queue = c.Response, append(p.queue, t)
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

func (p *Pool) reserve(t *Tx) error {
	if p.byHash[t.Hash] != nil || p.recent.has(t.Hash) {
		return ErrDuplicate
	}
	if len(p.byHash) >= p.cfg.TxsMax || p.bytes+len(t.bytes) > p.cfg.BytesMax {
		return fmt.Errorf("%w: %d transactions (limit %d) of %d bytes (limit %d); try again later", ErrFull, len(p.byHash), p.cfg.TxsMax, p.bytes, p.cfg.BytesMax)
	}
	p.byHash[t.Hash], p.bytes = t, p.bytes+len(t.bytes)
	p.size.Add(1)
	return nil
}

func (p *Pool) release(t *Tx) {
	delete(p.byHash, t.Hash)
	p.bytes -= len(t.bytes)
	p.size.Add(-1)
}

func (p *Pool) has(t *Tx) bool { return p.byHash[t.Hash] == t }

// finish removes a transaction, unless it has left already, and tells its sender why.
func (p *Pool) finish(t *Tx, executed *Executed, err error) {
	if p.has(t) {
		p.release(t)
		t.executed, t.err = executed, err
		close(t.done)
	}
}

// drop removes a transaction that is no longer valid. One that is in flight stays until its proposal has an outcome.
func (p *Pool) drop(t *Tx, why error) {
	if t.invalid = fmt.Errorf("%w: %w", ErrDropped, why); !t.inFlight {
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

func (p *Pool) compact() { p.queue = slices.DeleteFunc(p.queue, func(t *Tx) bool { return !p.has(t) }) }

// refresh rechecks the transactions after a Commit. Several heights may share one recheck.
func (p *Pool) refresh() {
	if !p.stale {
		return
	}
	p.stale = false
	if p.compact(); p.cfg.SkipRecheck {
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
	p.stale, p.committed = true, time.Now()
	for i, hash := range h.TxHashes {
		result := h.Response.TxResults[i]
		if result.IsOK() {
			p.recent.add(hash)
		}
		if t := p.byHash[hash]; t != nil {
			p.finish(t, &Executed{h.Request.Height, i, result}, nil)
		}
	}
	return nil
}

// recent is the set of the last recentMax hashes.
type recent struct {
	set  map[journal.Hash]struct{}
	ring []journal.Hash
	next int // the oldest in a full ring
}

func (r *recent) has(hash journal.Hash) bool {
	_, ok := r.set[hash]
	return ok
}

func (r *recent) add(hash journal.Hash) {
	switch {
	case r.has(hash):
		return
	case r.set == nil:
		r.set = make(map[journal.Hash]struct{})
	}
	if len(r.ring) < recentMax {
		r.ring = append(r.ring, hash)
	} else {
		delete(r.set, r.ring[r.next])
		r.ring[r.next], r.next = hash, (r.next+1)%recentMax
	}
	r.set[hash] = struct{}{}
}
