package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks the rules that end a view without waiting for a timeout: a primary hands over or declines its turn
// (V8), and the others skip a primary that is down (V9). These rules depend on which members answer pings.

// handover is the state of these checks since the replica last started or began an epoch.
type handover struct {
	floor       clock.Duration // the replica's shortest timeout
	began       clock.Instant
	contacts    []contact     // by member
	target      message.View  // the view that the replica asked for after its last output
	targetSince clock.Instant // the timer for that view cannot have started earlier
	suspected   bool          // the replica has signed a SUSPECT for that view
	keptUp      bool          // it may have been level with the others since it started or was cut off
	owed        bool          // it was the primary when it began to stop, and the others could replace it
}

// contact holds when a member's last STATUS arrived, and when the last one that answered a ping did.
type contact struct{ heard, answered clock.Instant }

func newHandover(h *host, n int) handover {
	return handover{floor: h.config().TimeoutFloor, began: h.now(), targetSince: h.now(), contacts: make([]contact, n)}
}

func (c *contact) onStatus(now clock.Instant, m *message.Status) {
	c.heard = now
	if m.Echo != 0 {
		c.answered = now
	}
}

// quiet returns for how long a member has answered no ping.
func (p *handover) quiet(now clock.Instant, i int) clock.Duration {
	return min(now.Sub(p.began), now.Sub(p.contacts[i].answered))
}

// answers reports whether a member has answered a ping within the shortest timeout, so that it is not silent (V9).
func (x *received) answers(h *host, i int) bool {
	at := x.handover.contacts[i].answered
	return !at.IsZero() && h.now().Sub(at) < x.handover.floor
}

// mayAnswer reports whether a member has answered a ping within the longest timeout, so that it may not be silent.
func (x *received) mayAnswer(h *host, i int) bool {
	return x.handover.quiet(h.now(), i) <= x.repeats.longestTimeout
}

// otherVoters returns the power of the voters, except for the replica itself, for which a condition holds.
func (x *received) otherVoters(h *host, holds func(i int) bool) int {
	return x.epoch.powerIf(func(i int) bool { return i != int(h.id) && holds(i) })
}

// checkSkip returns a violation if the replica suspects a view that has not begun before a timeout has passed, or "".
// It may do so only if it avoids the view's primary (V10), or if that is silent while a quorum is not (V9).
func (x *received) checkSkip(h *host, out *core.Output) string {
	p, now := &x.handover, h.now()
	if target := x.target(h); target != p.target {
		p.target, p.targetSince, p.suspected = target, now, false
	}
	for _, m := range out.Sign {
		s, ok := m.(*message.Suspect)
		if !ok || s.View != p.target || s.View == x.state.View || p.suspected {
			continue
		}
		p.suspected = true
		waited, timeout := now.Sub(p.targetSince), h.core.Status().Timeout
		answering := x.otherVoters(h, func(i int) bool { return p.quiet(now, i) <= timeout })
		switch {
		case waited >= p.floor, h.mayAvoid(x.epoch.primary(s.View)):
		case x.answers(h, int(x.epoch.primary(s.View))):
			return fmt.Sprintf("suspects view %d after only %v, although its primary answers pings (V9)", s.View, waited)
		case x.epoch.powers[h.id]+answering < x.epoch.quorum():
			return fmt.Sprintf("suspects view %d after only %v, although only %d other members answer pings (V9)", s.View, waited, answering)
		}
	}
	return ""
}

// checkDeclined returns a violation if the replica begins its view although it has not kept up and is far behind, or ""
// (V8).
func (x *received) checkDeclined(h *host, m *message.NewView) string {
	decided := h.core.Marks().Decided
	ahead := x.farAhead(h, decided)
	if ahead < x.epoch.weak() || x.handover.keptUp {
		return ""
	}
	return fmt.Sprintf("begins view %d at block %d, although %d members are more than an interval ahead (V8)", m.View, decided, ahead)
}

// farAhead returns the power of the members that answer pings and report more than an interval beyond a block. A STATUS
// of this turn does not count, because it may have arrived after the core looked.
func (x *received) farAhead(h *host, decided message.Seq) int {
	return x.otherVoters(h, func(i int) bool {
		return x.answers(h, i) && x.handover.contacts[i].heard.Before(h.now()) && x.statuses[i].Decided > decided+message.Seq(h.w.sc.Interval)
	})
}

// noteKeptUp records whether the replica may consider itself level with the others, which it judges at each ping and
// view entry (V8).
func (x *received) noteKeptUp(h *host, out *core.Output) {
	if !slices.ContainsFunc(out.Send, isPing) && x.state.View == x.term.view {
		return
	}
	p, s := &x.handover, h.core.Progress()
	reporting := x.otherVoters(h, func(i int) bool {
		return !p.contacts[i].heard.IsZero() && p.quiet(h.now(), i) <= max(s.Timeout, x.repeats.longestTimeout)
	})
	switch {
	case x.epoch.powers[h.id]+reporting < x.epoch.quorum():
		p.keptUp = false
	case x.farAhead(h, s.Decided.Seq) < x.epoch.weak():
		p.keptUp = true
	}
}

func isPing(s core.Outgoing) bool {
	m, ok := s.Msg.(*message.Status)
	return ok && m.Nonce != 0
}

// replaceable reports whether the other voters that answer pings form a quorum.
func (x *received) replaceable(h *host) bool {
	return x.otherVoters(h, func(i int) bool { return x.answers(h, i) }) >= x.epoch.quorum()
}

// onRetiring is called in each turn of a replica that is about to stop gracefully, after the turn's messages.
func (o *oracle) onRetiring(h *host) {
	if x := o.received[h.at]; h.leads(h.core.Status().Target) && !h.core.Newcomer() && x.replaceable(h) {
		x.handover.owed = true
	}
}

// onRetired checks a replica whose core has nothing left to wait for. If it has handed over, it and a quorum of the
// others must have entered a later view and decided its base (V8).
func (o *oracle) onRetired(h *host) {
	x := o.received[h.at]
	if !x.handover.owed || !x.replaceable(h) {
		return
	}
	view, base := x.state.View, x.state.Base.Seq
	following := x.otherVoters(h, func(i int) bool { return x.statuses[i].Entered >= view && x.statuses[i].Decided >= base })
	if decided := h.core.Marks().Decided; h.leads(view) || decided < base || following < x.epoch.quorum() {
		o.w.fail("I20", fmt.Sprintf("replica %d (incarnation %d) ends its handover too early: it has decided block %d, view %d begins at block %d, and %d other members have got that far (V8)",
			h.at, h.starts, decided, view, base, following))
	}
}
