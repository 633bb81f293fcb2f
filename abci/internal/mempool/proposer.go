package mempool

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ErrNotValidator says that this replica may not propose.
var ErrNotValidator = errors.New("this replica is not a validator, and replicas do not forward transactions; send them to a validator or a gateway")

// ErrLagging marks a hold that is due to an outdated agreed time.
var ErrLagging = errors.New("it is catching up, lacks a quorum, or the members' clocks differ")

// Proposer turns the transactions of a mempool into proposals, one for each turn that the replica gets. On a chain that
// takes no turns, it keeps one proposal in flight.
type Proposer struct {
	Pool    *Pool
	Self    message.PublicKey
	OpBytes int // the engine's limit
	// Changed gets a signal, if it has room, when the result of Claims or Busy may have changed.
	Changed chan<- struct{}
	// Prepare calls PrepareProposal, as chain.Machine.Prepare does.
	Prepare func(txs [][]byte) (height int64, prepared [][]byte, err error)
	// Submit orders an operation, as pbft.Replica.Submit does.
	Submit func(ctx context.Context, op []byte) ([]byte, error)
	// EmptyInterval is the time after which an idle chain gets an empty height. With 0, only the first height is empty.
	EmptyInterval time.Duration
	Logger        *slog.Logger

	limit    int         // bounds the transactions of the next proposal; it is halved after a rejection
	bytes    int64       // bounds their size; it is halved after a turn has expired
	turn     uint64      // the last one for which PrepareProposal was called
	pausing  atomic.Bool // that call has led to nothing, so the replica claims no turn for a while
	lost     atomic.Bool // that turn has not helped its transactions, so it claims the next one instead of racing
	busy     atomic.Bool // a round is in progress
	warnedAt time.Time
}

const (
	// pause is the time after which a proposer that had nothing to do looks again.
	pause = 100 * time.Millisecond
	// offeredMax leaves room for transactions that PrepareProposal adds.
	offeredMax = chain.TxsMax / 2
	// bytesUnlimited is more than any height holds.
	bytesUnlimited = 1 << 30
	// rejectionsMax is how often a transaction is proposed alone and rejected before it is dropped.
	rejectionsMax = 3
	// warnEvery is the least time between two log lines about proposals that have failed.
	warnEvery = 10 * time.Second
)

// Run proposes until ctx ends, and then returns nil. It returns an error if PrepareProposal fails.
func (x *Proposer) Run(ctx context.Context) error {
	x.limit, x.bytes = offeredMax, bytesUnlimited
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for ctx.Err() == nil {
		v := x.Pool.view()
		x.busy.Store(true)
		progress, err := x.round(ctx, v)
		x.busy.Store(false)
		if err != nil {
			return err
		}
		select {
		case x.Changed <- struct{}{}:
		default:
		}
		if !progress {
			x.wait(ctx, v, tick.C)
		}
	}
	return nil
}

// wait returns when another round may find work. A pause lasts at least until the replica has passed its turn.
func (x *Proposer) wait(ctx context.Context, v *chain.View, tick <-chan time.Time) {
	outdated := v.Outdated
	if !v.TakesTurns {
		outdated = nil
	}
	select {
	case <-outdated:
		return
	case <-x.Pool.wake:
	case <-tick:
	case <-x.Pool.intervalEnd():
	case <-ctx.Done():
	}
	if !v.TakesTurns || v.Turns.Turn != x.turn || v.Turns.Open || !v.Turns.Lets(x.Self) {
		x.pausing.Store(false)
	}
}

// round makes at most one proposal. It reports whether the next round should follow at once.
func (x *Proposer) round(ctx context.Context, v *chain.View) (progress bool, err error) {
	p := x.Pool
	if held := p.Held(); held != nil {
		if errors.Is(held, ErrNotValidator) {
			p.dropAll(held)
		}
		return false, nil
	}
	if v.TakesTurns {
		return false, x.roundInTurn(ctx, v.Turns)
	}
	end, err := x.propose(ctx, x.bytes, func(_ *flight, proposal []byte) (chain.Outcome, error) {
		result, err := x.Submit(ctx, proposal)
		if err == nil && len(result) == 0 { // turns have begun meanwhile
			return chain.Outcome{Verdict: chain.Superseded}, nil
		}
		return chain.ParseOutcome(result), err
	})
	return end == useful, err
}

// ending says what an attempt to propose has led to.
type ending int

const (
	idle   ending = iota // there was nothing to propose
	useful               // the next attempt may follow at once
	lapsed               // another proposal was faster, or the turn has ended
	futile               // another attempt would probably end in the same way
)

// propose offers about size bytes of transactions to PrepareProposal, and submits the result.
func (x *Proposer) propose(ctx context.Context, size int64, submit func(*flight, []byte) (chain.Outcome, error)) (ending, error) {
	p := x.Pool
	f := p.take(x.limit, size)
	defer p.land()
	if len(f.offered) == 0 && !x.due() {
		return idle, nil
	}
	height, txs, err := x.Prepare(bytesOf(f.offered))
	if errors.Is(err, chain.ErrNotReady) {
		return lapsed, nil
	}
	if err != nil {
		return futile, err
	}
	p.board(f, txs)
	p.noteOmissions(f)
	if p.dropRepeats(f) {
		return x.propose(ctx, size, submit)
	}
	proposal := chain.Proposal{Txs: txs}
	if len(f.offered) == 0 || len(txs) == 0 {
		if !x.due() { // Prepare may have waited for another validator's height
			return futile, nil
		}
		proposal.Only = height
	}
	outcome, err := submit(f, proposal.Encode())
	if ctx.Err() == nil {
		x.report(len(txs), outcome.Verdict, err)
	}
	switch {
	case x.settle(f, outcome, err), outcome.Verdict == chain.Accepted && len(f.offered) == 0:
		return useful, nil
	case outcome.Verdict == chain.Superseded:
		return lapsed, nil
	}
	return futile, nil
}

// due reports whether the chain needs a height even if there are no transactions.
func (x *Proposer) due() bool {
	p := x.Pool
	if p.view().Height == 0 || p.rushed.Load() {
		return true
	}
	return x.EmptyInterval > 0 && time.Since(*p.committed.Load()) >= max(x.EmptyInterval, p.cfg.MinInterval)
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
		t.rejections++
		if t.rejections >= rejectionsMax {
			p.drop(t, fmt.Errorf("ProcessProposal rejected it %d times", rejectionsMax))
		}
	default: // PrepareProposal has chosen the transactions itself, so offering fewer does not help
		return false
	}
	return len(proposed) > 0
}
