package mempool

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/pbft"
)

// ErrNotValidator says that this replica may not propose.
var ErrNotValidator = errors.New("this replica is not a validator, and replicas do not forward transactions; send them to a validator or a gateway")

// Proposer turns the transactions of a mempool into proposals, with one proposal in flight.
type Proposer struct {
	Pool *Pool
	// Prepare calls PrepareProposal, as chain.Machine.Prepare does.
	Prepare func(txs [][]byte) (height int64, prepared [][]byte, err error)
	// Submit orders an operation, as pbft.Replica.Submit does.
	Submit func(ctx context.Context, op []byte) ([]byte, error)
	// EmptyInterval is the time after which an idle chain gets an empty height. With 0, only the first height is empty.
	EmptyInterval time.Duration
	Logger        *slog.Logger

	limit    int // bounds the transactions of the next proposal; it is halved after a rejection
	warnedAt time.Time
}

const (
	// pause is the time after which a proposer that had nothing to do looks again.
	pause = 100 * time.Millisecond
	// offeredMax leaves room for transactions that PrepareProposal adds.
	offeredMax = chain.TxsMax / 2
	// rejectionsMax is how often a transaction is proposed alone and rejected before it is dropped.
	rejectionsMax = 3
	// warnEvery is the least time between two log lines about proposals that have failed.
	warnEvery = 10 * time.Second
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

// round makes at most one proposal. It reports whether the next round should follow at once.
func (x *Proposer) round(ctx context.Context) (progress bool, err error) {
	p := x.Pool
	if held := p.Held(); held != nil {
		if errors.Is(held, ErrNotValidator) {
			p.dropAll(held)
		}
		return false, nil
	}
	f := &flight{offered: p.take(x.limit)}
	defer p.land()
	if len(f.offered) == 0 && !x.due() {
		return false, nil
	}
	height, txs, err := x.Prepare(bytesOf(f.offered))
	if errors.Is(err, chain.ErrNotReady) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	p.board(f, txs)
	proposal := chain.Proposal{Txs: txs}
	if len(f.offered) == 0 || len(txs) == 0 {
		if !x.due() { // Prepare may have waited for another validator's height
			return false, nil
		}
		proposal.Only = height
	}
	result, err := x.Submit(ctx, proposal.Encode())
	outcome := chain.ParseOutcome(result)
	if ctx.Err() == nil {
		x.report(len(txs), outcome.Verdict, err)
	}
	return x.settle(f, outcome, err), nil
}

// due reports whether the chain needs a height even if there are no transactions.
func (x *Proposer) due() bool {
	return x.Pool.view().Height == 0 || x.EmptyInterval > 0 && x.Pool.idle() >= x.EmptyInterval
}

// report logs a proposal that has failed.
func (x *Proposer) report(txs int, verdict chain.Verdict, err error) {
	if verdict == chain.Accepted || verdict == chain.Superseded || time.Since(x.warnedAt) < warnEvery {
		return
	}
	reason := verdict.String()
	if err != nil {
		reason = err.Error()
	}
	x.warnedAt = time.Now()
	x.Logger.Warn("a proposal of this replica has failed", "transactions", txs, "reason", reason)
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
	case outcome.Verdict != chain.Rejected:
		return false
	case len(f.offered) > 1: // halving finds the transaction that causes the rejection, so that no other is dropped with it
		x.limit = len(f.offered) / 2
	case len(proposed) == 1:
		t := proposed[0]
		if t.rejections++; t.rejections >= rejectionsMax {
			p.drop(t, fmt.Errorf("ProcessProposal rejected it %d times", rejectionsMax))
		}
	default: // PrepareProposal has chosen the transactions itself, so offering fewer does not help
		return false
	}
	return len(proposed) > 0
}
