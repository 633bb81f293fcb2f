package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks both sides of T11: when a backup may suspect a primary for neglect, and when it must.

// Constants of T11.
const (
	patienceTimeouts = 3
	patienceFactor   = 4
)

// neglect bounds a replica's wait from above and from below. All instants are on the replica's clock.
type neglect struct {
	timed    map[requestKey]lagStamp // the arrivals of the requests that the replica may time
	released message.Seq             // before this turn
	timeout  clock.Duration          // after the last turn
	turnAt   clock.Instant
	lag      certainLag

	view     message.Rank // the epoch and the entered view
	entered  lagStamp
	led      bool           // the replica is the primary of that view
	abstains bool           // it was that of the one before
	longest  clock.Duration // no wait in this view was longer
	usual    clock.Duration // no record of an earlier view is higher

	oldest     requestKey
	oldestFrom clock.Instant
	waited     clock.Duration // for that request, at least
	counts     bool           // the replica's clock has certainly run on after the last turn
}

// lagStamp is an instant, with the certain lag until then.
type lagStamp struct {
	at  clock.Instant
	lag clock.Duration
}

// certainLag is time that a replica must not hold against the primary. From knowing of a decided block to finishing it, the
// replica may count half a timeout twice: once for an earlier block, and once for that one.
type certainLag struct {
	total    clock.Duration
	counted  clock.Instant // total includes the time until then
	awaited  message.Seq
	since    clock.Instant
	timeouts [2]clock.Duration // the longest while it awaited the previous block, and this one
	longest  clock.Duration    // of all timeouts during which it has lagged
}

// count adds the part of the time since its last call that is certainly lag.
func (l *certainLag) count(now clock.Instant) {
	timeout := max(l.timeouts[0], l.timeouts[1])
	if late := min(now.Sub(l.counted), now.Sub(l.since)-timeout); late > 0 && !l.since.IsZero() {
		l.total += late
		l.longest = max(l.longest, timeout)
	}
	l.counted = now
}

// stamp marks the beginning of a wait. The lag that ends in this turn, such as a pause, is no part of that wait.
func (l *certainLag) stamp(now clock.Instant) lagStamp {
	l.count(now)
	return lagStamp{now, l.total}
}

func (l *certainLag) note(now clock.Instant, finished, decided message.Seq, timeout clock.Duration) {
	l.timeouts[1] = max(l.timeouts[1], timeout)
	if finished >= l.awaited {
		l.awaited, l.since = decided, now
		l.timeouts = [2]clock.Duration{l.timeouts[1], timeout}
	}
}

// noteTimed records the requests of a message that came from their clients, or are those of members.
func (x *received) noteTimed(h *host, m *message.Requests, direct bool) {
	n := &x.requests.neglect
	if n.timed == nil {
		n.timed = make(map[requestKey]lagStamp)
	}
	for i := range m.List {
		k := keyOf(&m.List[i])
		if _, known := n.timed[k]; !known && (direct || !h.w.isClient(k.client)) {
			n.timed[k] = n.lag.stamp(h.now())
		}
	}
}

// mayNeglect reports whether the replica may suspect its entered view for neglect in this turn.
func (x *received) mayNeglect(h *host) bool {
	n := &x.requests.neglect
	least := patienceTimeouts * min(n.timeout, h.core.Progress().Timeout)
	longAgo := func(m lagStamp) bool {
		lag := max(n.lag.total-m.lag-n.lag.longest/2, 0) // the second half may still be ahead at that moment
		return h.now().Sub(m.at)-lag > least
	}
	if h.w.sc.Unsigned || n.led || n.abstains || !longAgo(n.entered) {
		return false
	}
	for k, arrived := range n.timed { // order: any will do
		seq, ordered := h.w.oracle.orderedAt[k]
		if (!ordered || seq > n.released) && longAgo(arrived) {
			return true
		}
	}
	return false
}

// checkNeglect ends a turn. It returns a violation if the replica should have suspected the primary, or "".
func (x *received) checkNeglect(o *oracle, h *host) string {
	n, now, s := &x.requests.neglect, h.now(), h.core.Progress()
	h.w.Sometimes(sourceHeld, s.Stats.Held > 0)
	timeout := max(n.timeout, s.Timeout)
	if view := (message.Rank{Epoch: s.Epoch, View: s.View}); view != n.view || n.turnAt.IsZero() {
		x.enterNeglect(h, view)
	}
	if n.counts {
		n.waited += min(now.Sub(n.turnAt), x.term.floor/2)
	}
	n.lag.count(now)
	finished := min(h.reported(), x.epoch.high(x.state.Low.Seq, o.w.sc.Interval)-1)
	n.lag.note(now, finished, max(s.Decided.Seq, x.weakDecidedNow(h)), timeout)
	n.longest = max(n.longest, min(s.Waited, now.Sub(n.entered.at)))
	n.released, n.timeout, n.turnAt = x.requests.released, s.Timeout, now

	key, judges := x.certainlyTimed(h)
	if key != n.oldest || !judges {
		n.oldest, n.oldestFrom, n.waited = key, now, 0
	}
	excused := h.charges.mayBeOver(key.client) && now.Sub(n.oldestFrom) < timeout+holdFloors*x.term.floor // spec T12
	if excused {
		n.waited = 0
	}
	n.counts = judges && !excused && s.Margin >= 0 && finished >= max(s.Decided.Seq, x.weakDecidedEver(h))
	patience := max(patienceTimeouts*timeout, patienceFactor*n.usual)
	if !n.counts || n.waited <= patience+o.grace || s.Suspected {
		return ""
	}
	return fmt.Sprintf("has waited %v for a request of its client, with a patience of at most %v, but does not suspect the primary (T11)", n.waited, patience)
}

// enterNeglect begins another view. Unless the last one has ended with its term, which may be a short one (T13), its
// primary may count as deposed.
func (x *received) enterNeglect(h *host, view message.Rank) {
	n := &x.requests.neglect
	sameEpoch := !n.turnAt.IsZero() && view.Epoch == n.view.Epoch
	left := h.core.Left()
	switch {
	case !sameEpoch:
		n.usual, n.lag.awaited = 0, 0
	case len(left) == 1 && (left[0].Cause == core.CauseTerm || x.short.earlier.spared):
		n.usual = max(n.usual, n.longest)
	default:
		n.usual = max(x.term.least, termTimeouts*h.config().TimeoutCap)
	}
	n.abstains = sameEpoch && n.led
	n.led = x.epoch.primary(view.View) == h.id
	n.view, n.entered = view, n.lag.stamp(h.now())
	n.longest, n.waited, n.counts, n.oldestFrom = 0, 0, false, h.now()
}

// certainlyTimed returns the replica's oldest request, and whether it certainly judges the primary by that one.
func (x *received) certainlyTimed(h *host) (requestKey, bool) {
	a := &x.requests
	primary := x.epoch.primary(x.state.View)
	switch {
	case len(a.list) == 0, primary == h.id, a.neglect.abstains, x.target(h) != x.state.View:
		return requestKey{}, false
	case h.core.Newcomer(), !x.epoch.votes(h.id), x.epoch.powers[primary] >= x.epoch.weak():
		return requestKey{}, false
	}
	return a.list[0].key, a.list[0].admitted && a.list[0].direct
}
