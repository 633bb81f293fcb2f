package mempool

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/pbft"
)

const (
	// partsInFlight bounds the parts of a proposal that wait in the engine. The limit in chain/pending.go depends on it.
	partsInFlight = 16
	// raceBytes bounds a proposal for an open turn, because the losers' bytes are ordered in vain.
	raceBytes = 64 << 10
	// ample is a wait that leaves time for a proposal of twice the size.
	ample = time.Second
)

// Claims reports whether the replica wants a turn, or wants to keep the one that it has. It is safe for concurrent use.
func (x *Proposer) Claims() bool {
	s := x.Pool.view().Turns
	return !x.pausing.Load() && (x.Pool.Len() > 0 || x.due()) && !x.races(s) && x.mayClaim(s)
}

// mayClaim reports whether no hold forbids a claim. After a slow height, the agreed time lags at all replicas until
// their next reports are ordered. A claim outlasts that hold, or the primary would always be the first to claim again.
// If the hold lasts, the replica passes its turn before that expires.
func (x *Proposer) mayClaim(s *turns.Schedule) bool {
	held := x.Pool.Held()
	if !errors.Is(held, ErrLagging) {
		return held == nil
	}
	me := s.Voter(x.Self)
	return me != nil && me.Said.Claims && s.Waited() <= ample
}

// Busy reports whether a proposal may be in flight. Once it is false during a hold, none follows until the hold ends.
// It is safe for concurrent use.
func (x *Proposer) Busy() bool { return x.busy.Load() }

// races reports whether the replica tries to get an open turn by proposing, which saves ordering a claim.
func (x *Proposer) races(s *turns.Schedule) bool {
	return x.Pool.cfg.MinInterval == 0 && s.Open && s.Lets(x.Self) && x.Pool.Len() > 0 && !x.lost.Load()
}

// roundInTurn makes a proposal if the replica has the turn or can get it.
func (x *Proposer) roundInTurn(ctx context.Context, s *turns.Schedule) error {
	if x.Pool.Len() == 0 {
		x.lost.Store(false)
	}
	if !s.Lets(x.Self) || s.Turn == x.turn || x.pausing.Load() || s.Open && !x.races(s) || x.delays(s) {
		return nil
	}
	size := x.bytes
	if s.Open {
		size = min(size, raceBytes)
	}
	end, err := x.propose(ctx, size, func(f *flight, proposal []byte) (chain.Outcome, error) { return x.submitInTurn(ctx, s, f, proposal) })
	if end != idle {
		x.turn = s.Turn
		x.Pool.rushed.Store(false)
		x.lost.Store(end == lapsed || end == futile)
		x.pausing.Store(end == futile)
	}
	return err
}

// submitInTurn submits the parts of a proposal, and waits until the turn has ended. The schedule then tells the
// outcome, whatever has become of the parts.
func (x *Proposer) submitInTurn(ctx context.Context, s *turns.Schedule, f *flight, proposal []byte) (chain.Outcome, error) {
	var senders sync.WaitGroup
	defer senders.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	label := turns.Label{Turn: s.Turn, Nonce: rand.Uint64()}
	parts := turns.Split(label, proposal, x.OpBytes)
	for first := range min(len(parts), partsInFlight) {
		senders.Go(func() {
			for i := first; i < len(parts); i += partsInFlight {
				x.submitPart(ctx, parts[i])
			}
		})
	}
	v, waited := x.Pool.view(), time.Duration(0)
	for ; v.Turns.Turn == s.Turn && v.Turns.Lets(x.Self); v = x.Pool.view() {
		waited = v.Turns.Waited()
		select {
		case <-v.Outdated:
		case <-ctx.Done():
			return chain.Outcome{}, &pbft.UnknownOutcomeError{Cause: context.Cause(ctx)}
		}
	}
	if v.Own.Label != label {
		if me := v.Turns.Voter(x.Self); me != nil && (me.Misses > s.Voter(x.Self).Misses || me.Misses > 0 && !me.Rests.IsZero()) {
			x.bytes = max(f.size()/2, 1)
			x.Logger.Warn("a turn of this replica has ended before its proposal was ordered; check the time that PrepareProposal takes, and the network", "turn", s.Turn, "bytes", len(proposal))
		}
		return chain.Outcome{Verdict: chain.Superseded}, nil
	}
	size := f.size()
	if waited <= ample {
		x.bytes = max(x.bytes, 2*size)
	} else {
		x.bytes = max(x.bytes, size+size/16+1)
	}
	if v.Own.Verdict != chain.Accepted { // the others may have accepted it
		if err := x.Pool.confirm(ctx, func(c *chain.View) bool { return c.Report.Proposals > s.Proposals }); err != nil {
			return chain.Outcome{}, &pbft.UnknownOutcomeError{Cause: err}
		}
	}
	return v.Own.Outcome, nil
}

// submitPart tries until ctx ends. A part that is ordered twice counts once.
func (x *Proposer) submitPart(ctx context.Context, part []byte) {
	for ctx.Err() == nil {
		if _, err := x.Submit(ctx, part); err == nil {
			return
		}
		select {
		case <-time.After(pause / 10):
		case <-ctx.Done():
		}
	}
}

// confirm waits until a quorum has confirmed a view for which holds returns true.
func (p *Pool) confirm(ctx context.Context, holds func(*chain.View) bool) error {
	if p.cfg.Confirm == nil {
		return nil
	}
	return p.cfg.Confirm(ctx, holds)
}
