package mempool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/pbft"
)

// ErrNotValidator says that this replica may not propose.
var ErrNotValidator = errors.New("this replica is not a validator, and replicas do not forward transactions; send them to a validator or a gateway")

// Proposer turns the transactions of a mempool into proposals, with one proposal in flight.
type Proposer struct {
	Pool *Pool
	// Hold returns why nothing may be proposed now, or nil. ErrNotValidator empties the mempool.
	Hold func() error
	// Prepare calls PrepareProposal, as chain.Machine.Prepare does.
	Prepare func(txs [][]byte) (height int64, prepared [][]byte, err error)
	// Submit orders an operation, as pbft.Replica.Submit does.
	Submit func(ctx context.Context, op []byte) ([]byte, error)
	// EmptyInterval is the time after which an idle chain gets an empty height. With 0, only the first height is empty.
	EmptyInterval time.Duration

	limit int // bounds the transactions of the next proposal; it is halved after a rejection
}

const (
	// pause is the time after which a proposer that had nothing to do looks again.
	pause = 100 * time.Millisecond
	// offeredMax leaves room for transactions that PrepareProposal adds.
	offeredMax = chain.TxsMax / 2
	// rejectionsMax is how often a transaction is proposed alone and rejected before it is dropped.
	rejectionsMax = 3
)

// Run proposes until ctx ends, and then returns nil. It returns an error if PrepareProposal fails.
func (x *Proposer) Run(ctx context.Context) error {
	x.limit = offeredMax
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for ctx.Err() == nil {
		progress, err := x.round(ctx)
		if err != nil {
			return err
		}
		if !progress {
			select {
			case <-x.Pool.wake:
			case <-tick.C:
			case <-ctx.Done():
			}
		}
	}
	return nil
}

// flight is a proposal from PrepareProposal until its outcome is known.
type flight struct {
	offered   []*Tx // to PrepareProposal
	included  []*Tx // the transactions of the mempool that are in the proposal
	rewritten []*Tx // PrepareProposal seems to have replaced these
}

// round makes at most one proposal. It reports whether the next round should follow at once.
func (x *Proposer) round(ctx context.Context) (progress bool, err error) {
	p, held := x.Pool, x.Hold()
	if p.hold(held); errors.Is(held, ErrNotValidator) {
		p.dropAll(held)
	}
	if held != nil {
		return false, nil
	}
	offered, idle := p.take(x.limit)
	due := p.view().Height == 0 || x.EmptyInterval > 0 && idle >= x.EmptyInterval
	if len(offered) == 0 && !due {
		return false, nil
	}
	f := &flight{offered: offered}
	defer p.land(f)
	height, txs, err := x.Prepare(bytesOf(offered))
	if errors.Is(err, chain.ErrNotReady) || err == nil && len(txs) == 0 && !due {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	p.board(f, txs)
	proposal := chain.Proposal{Txs: txs}
	if len(offered) == 0 || len(txs) == 0 {
		proposal.Only = height
	}
	result, err := x.Submit(ctx, proposal.Encode())
	return x.settle(f, chain.ParseOutcome(result), err), nil
}

// settle acts on the outcome of a proposal. The height has already removed the transactions that it contains.
func (x *Proposer) settle(f *flight, outcome chain.Outcome, err error) (progress bool) {
	p, proposed := x.Pool, slices.Concat(f.included, f.rewritten)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case errors.As(err, new(*pbft.UnknownOutcomeError)): // another proposal could execute them twice
		for _, t := range proposed {
			p.finish(t, nil, fmt.Errorf("%w: %w", ErrUnknown, err))
		}
	case outcome.Verdict == chain.Accepted:
		for _, t := range f.rewritten {
			p.finish(t, nil, fmt.Errorf("%w: PrepareProposal replaced it by another transaction in height %d, so its result cannot be traced", ErrUnknown, outcome.Height))
		}
		x.limit = min(2*x.limit, offeredMax)
	case outcome.Verdict == chain.Rejected:
		// Halving finds the transaction that causes the rejection, so that the others are not dropped with it.
		x.limit, p.stale = max(len(f.offered)/2, 1), true
		if len(f.offered) == 1 {
			t := f.offered[0]
			if t.rejections++; t.rejections >= rejectionsMax {
				p.drop(t, fmt.Errorf("ProcessProposal rejected it %d times", rejectionsMax))
			}
		}
	default:
		return false
	}
	return len(proposed) > 0
}

// take returns the oldest transactions that fit into a height, and the time since the last height.
func (p *Pool) take(limit int) (txs []*Tx, idle time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refresh()
	v := p.view()
	room, gas := v.MaxTxBytes, v.Params.Block.MaxGas
	for _, t := range p.queue {
		if !p.has(t) {
			continue
		}
		if err := errors.Join(fits(t.bytes, v), checkGas(t.check, v.Params.Block.MaxGas)); err != nil { // a limit has fallen
			p.drop(t, err)
			continue
		}
		room, gas = room-chain.Size(t.bytes), gas-t.check.GasWanted
		if len(txs) == limit || room < 0 || v.Params.Block.MaxGas >= 0 && gas < 0 {
			break
		}
		t.inFlight, txs = true, append(txs, t)
	}
	return txs, time.Since(p.committed)
}

// board notes which transactions a proposal contains, and which it seems to have rewritten. ABCI does not say why
// PrepareProposal has left one out. If the proposal has transactions that the mempool lacks, a missing one counts as
// rewritten, unless it may have been cut off for lack of space. All others are offered again.
func (p *Pool) board(f *flight, txs [][]byte) {
	hashes, room := journal.HashAll(txs), p.view().MaxTxBytes
	missing, foreign := make(map[journal.Hash]bool, len(f.offered)), make(map[int]bool)
	for _, t := range f.offered {
		missing[t.Hash] = true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, hash := range hashes {
		if t := p.byHash[hash]; t != nil {
			t.inFlight, f.included = true, append(f.included, t)
		} else if !missing[hash] {
			foreign[i] = true
		}
		delete(missing, hash)
		room -= chain.Size(txs[i])
	}
	for i, t := range f.offered {
		if len(foreign) == 0 || !missing[t.Hash] {
			continue
		}
		if !foreign[i] && chain.Size(t.bytes) > room {
			break
		}
		f.rewritten = append(f.rewritten, t)
	}
}

// land ends a flight, and drops the transactions that have become invalid meanwhile.
func (p *Pool) land(f *flight) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, list := range [][]*Tx{f.offered, f.included} {
		for _, t := range list {
			if t.inFlight = false; t.invalid != nil {
				p.finish(t, nil, t.invalid)
			}
		}
	}
}
