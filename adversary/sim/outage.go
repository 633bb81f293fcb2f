package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
)

// outage lets views pass without a decision until timeouts reach a low cap. Then one replica, perhaps the primary, is
// permanently disconnected. Without the cap, the others would wait for it for as long as the outage lasted. The time
// limit assumes a healthy network after Heal, so rules that apply beyond Heal are removed.
func (g *gen) outage(r int) {
	g.timed = true
	g.s.Rules = slices.DeleteFunc(g.s.Rules, func(r Rule) bool { return r.Always })
	g.s.Lost = append(g.s.Lost, r)
	g.s.Heal = max(g.s.Heal, clock.Duration(8000+g.draw("outage", 1500))*clock.Millisecond) // other faults may last until Heal
	g.s.Cap, g.s.Burst = clock.Second, true
	g.s.Rules = append(g.s.Rules, Rule{Do: Drop, Kinds: []string{g.vote()}})
	switch last := g.mayFail[g.f-1]; {
	case g.s.Keep > 0: // state transfer may take longer
	case r == last:
		g.s.Limit = g.s.recovery()
	default:
		g.s.Limit = 0 // a Byzantine replica may still be drawn
	}
}

// recovery returns an upper bound on the time needed to decide everything after an outage, provided that timeouts
// respect their cap. It returns 0 if there is no such bound: a Byzantine replica may delay each block for almost a
// timeout, and clients that evict each other's sessions back off before they reopen them.
func (s Scenario) recovery() clock.Duration {
	s = s.withDefaults()
	if len(s.Faulty()) > 0 || s.evicts() || len(s.Changes) > 0 {
		return 0
	}
	gone := clock.Duration(len(s.Gone()))
	return gone*s.onSlowestClock(s.Cap) + s.lateCrashes() + s.grace() + s.decisionsTime() + gone*s.clientTimeouts()
}

// clientTimeouts returns how long clients wait for one unavailable replica. A long request may be in the queue of a
// narrow link, so its client gives a silent primary the longest timeout (spec X2).
func (s *Scenario) clientTimeouts() clock.Duration {
	sum := s.retries() * caller.RetryMin
	if s.OpSize > 0 && !s.Wide {
		sum += retryMax - caller.RetryMin
	}
	return sum * 5 / 4 // with jitter
}

// lateCrashes returns the total delay caused by crashes that may occur after the outage, because an event triggers them
// and not a time. Each such crash may end a view, and the next primary may be unavailable.
func (s *Scenario) lateCrashes() (sum clock.Duration) {
	for _, c := range s.Crashes {
		if c.Effect > 0 || c.Step > 0 {
			sum += c.Down + clock.Duration(1+len(s.Gone()))*s.onSlowestClock(s.Cap)
		}
	}
	return sum
}

// onSlowestClock returns how long the slowest clock takes to advance by d.
func (s *Scenario) onSlowestClock(d clock.Duration) clock.Duration {
	most := d
	for _, c := range s.Clocks {
		most = max(most, d*million/clock.Duration(million+min(c.Skew, 0)-c.Drift))
	}
	return most
}

// decisionsTime returns the time needed to decide all blocks sequentially, assuming that a client sends each request
// through a backup after it has received the previous reply. It includes the requests that are still outstanding when
// enough blocks are decided.
func (s *Scenario) decisionsTime() clock.Duration {
	blocks := s.Decisions + (s.Clients*s.Ahead+s.OpsBlock-1)/s.OpsBlock
	return clock.Duration(blocks) * (s.blockTime() + s.ExecMax + 2*s.Links.DelayMax)
}

// retries returns the number of successive requests that time out at an unavailable replica. Each client process loses
// two before it prefers another replica.
func (s *Scenario) retries() clock.Duration {
	switch {
	case s.Wide:
		return 0
	case s.Reopen == 0:
		return 2
	}
	together := min(s.Ahead, s.OpsBlock)
	blocks := 1 + (s.Reopen+together-1)/together // per session
	return 2 * clock.Duration(1+s.Decisions/blocks)
}
