package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pendingRequests holds the undecided requests that a correct replica has received since it last started, oldest first.
// A replica must run its progress timer for the oldest one, regardless of what else is decided (T1).
type pendingRequests struct {
	list           []pendingRequest
	received       map[requestKey]bool
	oldestSince    clock.Instant  // when the first request became the oldest, or when the timer was last restarted
	longestTimeout clock.Duration // longest timeout since then, which the timer may still be using
	view           message.View   // the view in which it waits
	mustReach      message.Seq    // 1 + the block that the replica must reach before it has to suspect the primary; 0 until the time is up
	windowFull     message.Seq    // the block that it must reach if the window was full meanwhile
	pauses         int            // pauses of the process that restarted the timer
	released       message.Seq    // the replica has released all decided blocks up to this one for execution
	forwarding     forwarding
}

// forwarding measures how long ago the oldest request was last forwarded to all replicas, which rule T1 requires.
type forwarding struct {
	key            requestKey
	view           message.View // the view that the replica is in or asks for
	lastCheck      clock.Instant
	overdue        clock.Duration
	longestTimeout clock.Duration // longest timeout in that period, which the timer may still be using
}

type requestKey struct {
	client  message.PublicKey
	session message.SessionID
	number  uint64
}

type pendingRequest struct {
	key      requestKey
	admitted bool        // the replica is certain to admit it
	bound    bool        // it is dropped at the end of the epoch
	tip      message.Seq // tip when the request arrived; blocks up to it take precedence
}

func (a *pendingRequests) reset(executed message.Seq) {
	a.list, a.mustReach, a.oldestSince, a.released = a.list[:0], 0, clock.Instant{}, executed
	clear(a.received)
}

func keyOf(r *message.Request) requestKey { return requestKey{r.Client, r.Session, r.Number} }

// onRequests records requests that reach a correct replica. If each client opens only one session and the pool has its
// default capacity, the replica is certain to admit a request from a correct client whose session it knows.
func (o *oracle) onRequests(h *host, m *message.Requests) {
	x, sc := o.received[h.at], &o.w.sc
	lasting := sc.Reopen == 0 && !sc.Unsigned && sc.Sessions == 0 && sc.Pool == 0 && len(h.executed) == 0
	for i := range m.List {
		r := &m.List[i]
		k := keyOf(r)
		if x.requests.received[k] || x.requests.served(o, k) {
			continue
		}
		x.requests.received[k] = true
		sure := (r.Type == message.RequestOpen || r.Session.Seq <= h.app.seq) && r.MinLevel() <= h.app.Table().Level() && o.w.isClient(r.Client)
		x.requests.list = append(x.requests.list, pendingRequest{k, sure && lasting, r.EpochBound(), x.state.Tip.Seq})
	}
}

// served reports whether a request is in a block that this replica has released for execution. Until then the request
// is pending at this replica and remains older than later ones, even if others decided it long ago (T1).
func (a *pendingRequests) served(o *oracle, k requestKey) bool {
	seq, done := o.orderedAt[k]
	return done && seq <= a.released
}

// onReleased marks the requests in blocks that a replica releases for execution as decided.
func (o *oracle) onReleased(h *host, list []core.Decided) {
	for i := range list {
		seq := list[i].Point.Seq
		o.received[h.at].requests.released = seq
		if seq <= o.released {
			continue
		}
		o.released = seq
		for k := range list[i].Block.Payload.Requests {
			if k := keyOf(&list[i].Block.Payload.Requests[k]); o.orderedAt[k] == 0 {
				o.orderedAt[k] = seq
			}
		}
	}
}

// checkProgressTimer returns a violation if the replica should have suspected a primary that leaves its oldest request
// undecided, or "". The timer runs for its full length once, and T5 may postpone it by the same amount. The replica
// first executes what it or f+1 members had decided when its time was up. At the end of an epoch the timer runs for the
// remaining blocks instead (G5).
func (x *received) checkProgressTimer(o *oracle, h *host, out *core.Output, decided message.Seq, paused bool) string {
	a, now := &x.requests, h.now()
	first := 0
	// A rejected request is never ordered, and ends when its client no longer awaits it.
	over := func(k requestKey) bool {
		return a.served(o, k) || o.rejected[k] && h.core.Sessions().Executed(k.session, k.number)
	}
	for first < len(a.list) && over(a.list[first].key) {
		first++
	}
	if first > 0 {
		a.list = slices.Delete(a.list, 0, first)
		a.restart(now)
	}
	for _, m := range out.Sign {
		if _, ok := m.(*message.Suspect); ok {
			a.restart(now)
		}
	}
	target := x.target(h)
	if h.core.Newcomer() || !x.epoch.votes(h.id) || len(a.list) == 0 || !a.list[0].admitted || max(a.list[0].tip, x.state.Base.Seq) > decided || a.oldestSince.IsZero() ||
		target != x.state.View || target != a.view {
		a.restart(now)
		a.view, a.mustReach = target, 0
		return ""
	}
	if paused {
		a.onPause(now)
		return ""
	}
	if x.waitsForExecution(o, h, decided) || h.core.End() != 0 {
		a.restart(now)
		return ""
	}
	a.longestTimeout = max(a.longestTimeout, x.repeats.longestTimeout)
	if high := x.epoch.high(x.state.Low.Seq, o.w.sc.Interval); decided >= high {
		a.windowFull = high + message.Seq(backlogPerMember*o.w.sc.Replicas)
	}
	waited := now.Sub(a.oldestSince)
	if most := (2+a.turnsLost())*a.longestTimeout + o.grace; waited <= most+x.rate.excuse(now, most, a.longestTimeout) {
		a.mustReach = 0
		return ""
	}
	if a.mustReach == 0 {
		a.mustReach = max(x.weakDecidedEver(h), a.windowFull, decided) + 1
	}
	if h.reported()+1 < a.mustReach || a.released < decided {
		return "" // the request may be in a decided block whose body is missing
	}
	return fmt.Sprintf("has waited %v for its oldest request, with a timeout of at most %v, but does not suspect the primary (T1)", waited, a.longestTimeout)
}

// turnsLost returns how many timeouts the oldest request may wait for a change or level request that passes it (T1).
func (a *pendingRequests) turnsLost() clock.Duration {
	if slices.ContainsFunc(a.list, func(r pendingRequest) bool { return r.bound }) {
		return 1
	}
	return 0
}

// waitsForExecution reports whether the primary waits for a checkpoint because its window is full, while this replica
// also has blocks to execute (T1).
func (x *received) waitsForExecution(o *oracle, h *host, decided message.Seq) bool {
	primary := x.epoch.primary(x.state.View)
	return h.app.seq < decided && x.epoch.high(x.statuses[primary].Stable, o.w.sc.Interval) <= decided
}

// checkForwarding returns a violation if the replica should have forwarded its oldest request to all others again, or
// "". It must do so every half timeout, even during a view change, because the others may not have received the request
// (T1). Within a view, older blocks take precedence.
func (x *received) checkForwarding(o *oracle, h *host, out *core.Output, decided message.Seq) string {
	a, now, target := &x.requests, h.now(), x.target(h)
	p := &a.forwarding
	gap := min(now.Sub(p.lastCheck), gapMost)
	p.lastCheck = now
	x.rate.noteBroadcast(now, out, h.core.Members().Len()-1)
	if h.core.Newcomer() || !x.epoch.votes(h.id) || len(a.list) == 0 || !a.list[0].admitted || a.list[0].key != p.key || target != p.view || broadcasts(out, p.key) ||
		h.core.End() != 0 || a.released < decided || target == x.state.View && max(a.list[0].tip, x.state.Base.Seq) > decided {
		p.overdue, p.longestTimeout, p.view = 0, 0, target
		if len(a.list) > 0 {
			p.key = a.list[0].key
		}
		return ""
	}
	p.longestTimeout = max(p.longestTimeout, x.repeats.longestTimeout)
	if x.rate.sparesLinks(now, o.grace+p.longestTimeout) {
		p.overdue = 0
	}
	if p.overdue += gap; p.overdue <= o.grace+(1+a.turnsLost())*p.longestTimeout {
		return ""
	}
	return fmt.Sprintf("has not forwarded its oldest request for %v (T1)", p.overdue)
}

// broadcasts reports whether an output sends a request to all others.
func broadcasts(out *core.Output, k requestKey) bool {
	return slices.ContainsFunc(out.Send, func(s core.Outgoing) bool {
		m, ok := s.Msg.(*message.Requests)
		return ok && s.All && slices.ContainsFunc(m.List, func(r message.Request) bool { return keyOf(&r) == k })
	})
}

// restart restarts the measurement.
func (a *pendingRequests) restart(now clock.Instant) {
	a.oldestSince, a.longestTimeout, a.windowFull, a.pauses = now, 0, 0, 0
}

// backlogPerMember is the number of blocks per member that a primary may fill with older requests of others after its
// window was full (T1).
const backlogPerMember = 4

// onPause restarts the measurement after a pause of the process. Up to two pauses postpone a timer (T5), and a third
// may have ended just as the timer was set.
func (a *pendingRequests) onPause(now clock.Instant) {
	if a.pauses < 3 {
		a.oldestSince, a.longestTimeout, a.mustReach, a.pauses = now, 0, 0, a.pauses+1
	}
}

// weakDecidedEver returns the highest block that f+1 other voters have ever reported as decided.
func (x *received) weakDecidedEver(h *host) message.Seq {
	return reachedByWeak(x.epoch.powers, int(h.id), func(r int) message.Seq { return x.highestDecided[r] })
}
