package mempool

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/pbft"
)

const (
	// partsInFlight bounds the parts of a proposal that wait in the engine.
	partsInFlight = 16
	// bytesMin is the least size to which expired turns shrink the proposals.
	bytesMin = 64 << 10
)

// Claims reports whether the replica wants a turn, or wants to keep the one that it has. It is safe for concurrent use.
func (x *Proposer) Claims() bool {
	return !x.pausing.Load() && (x.Pool.Len() > 0 || x.due()) && !x.races(x.Pool.view().Turns) && x.Pool.Held() == nil
}

// races reports whether the replica tries to get an open turn by proposing, which saves ordering a claim.
func (x *Proposer) races(s *turns.Schedule) bool {
	return s.Open && s.Lets(x.Self) && x.Pool.Len() > 0 && !x.lost.Load()
}

// roundInTurn makes a proposal if the replica has the turn or can get it.
func (x *Proposer) roundInTurn(ctx context.Context, s *turns.Schedule) error {
	if x.Pool.Len() == 0 {
		x.lost.Store(false)
	}
	if !s.Lets(x.Self) || s.Turn == x.turn || x.pausing.Load() || s.Open && !x.races(s) {
		return nil
	}
	size := x.bytes
	if s.Open { // the losers' bytes are ordered in vain
		size = bytesMin
	}
	end, err := x.propose(ctx, size, func(proposal []byte) (chain.Outcome, error) { return x.submitInTurn(ctx, s, proposal) })
	if end != idle {
		x.turn = s.Turn
		x.lost.Store(end == lapsed || end == futile)
		x.pausing.Store(end == futile)
	}
	return err
}

// submitInTurn submits the parts of a proposal, and waits until the turn has ended. The schedule then tells the
// outcome, whatever has become of the parts.
func (x *Proposer) submitInTurn(ctx context.Context, s *turns.Schedule, proposal []byte) (chain.Outcome, error) {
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
	v := x.Pool.view()
	for ; v.Turns.Turn == s.Turn && v.Turns.Lets(x.Self); v = x.Pool.view() {
		select {
		case <-v.Outdated:
		case <-ctx.Done():
			return chain.Outcome{}, &pbft.UnknownOutcomeError{Cause: context.Cause(ctx)}
		}
	}
	if v.Own.Label != label {
		if me := v.Turns.Voter(x.Self); me != nil && me.Misses > 0 && !me.Rests.IsZero() {
			x.bytes = max(int64(len(proposal))/2, bytesMin)
			x.Logger.Warn("a turn of this replica has ended before its proposal was ordered; check the time that PrepareProposal takes, and the network", "turn", s.Turn, "bytes", len(proposal))
		}
		return chain.Outcome{Verdict: chain.Superseded}, nil
	}
	x.bytes = min(x.bytes+x.bytes/16, bytesUnlimited)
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
