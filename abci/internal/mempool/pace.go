package mempool

import (
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/turns"
)

// Pacing keeps Config.MinInterval between heights. The interval passes within a turn: validators claim turns as usual,
// the holder delays its proposal, and the voters delay their steps by as much. No other validator can make a height
// meanwhile, so nobody can keep the interval from passing, and the shares of the schedule hold. If validators delayed
// their claims instead, the quickest one would get every height.
//
// A faulty validator can skip the interval in its own turns, and it gets all turns that nobody else claims. After an
// early height, each validator therefore takes one turn even if it has no transactions.

// Remaining returns the time until the interval after the last height has passed, or 0.
func (p *Pool) Remaining() time.Duration {
	if p.cfg.MinInterval == 0 || p.view().Height == 0 {
		return 0
	}
	return max(p.cfg.MinInterval-time.Since(*p.committed.Load()), 0)
}

// beginInterval notes a height. Replicas commit at slightly different times, so a height in the last quarter of the
// interval does not count as early. Nor does one after f+1 voters have completed a step (see delays). Otherwise two
// validators that follow the others' shorter interval would answer each other's heights forever.
func (p *Pool) beginInterval() {
	early := p.Remaining() > p.cfg.MinInterval/4
	if v := p.view(); early && v.TakesTurns && v.Turns.Waited() == 0 {
		p.rushed.Store(true)
	}
	p.committed.Store(new(time.Now()))
}

// delays reports whether the holder must not propose yet. Once f+1 voters have completed a step, the interval has
// passed for a correct one. A holder that lags or has a longer interval follows them, so that its turn does not expire.
func (x *Proposer) delays(s *turns.Schedule) bool { return x.Pool.Remaining() > 0 && s.Waited() == 0 }

// intervalEnd returns a channel that fires when the interval passes, or nil if it has passed.
func (p *Pool) intervalEnd() <-chan time.Time {
	if left := p.Remaining(); left > 0 {
		return time.After(left)
	}
	return nil
}
