package sim

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pendingRequests holds the undecided requests that a correct replica has received since it last started, oldest first.
type pendingRequests struct {
	list           []pendingRequest
	received       map[requestKey]bool
	since          clock.Instant  // when the progress timer was last started, at the latest (T1)
	longestTimeout clock.Duration // longest timeout since then, which the timer may still be using
	excused        bool           // the timer did not have to run after the last output
	pauses         int            // pauses of the process that restarted the timer
	released       message.Seq    // the replica has released all decided blocks up to this one for execution
	forwarding     forwarding
	neglect        neglect
}

type requestKey struct {
	client  message.PublicKey
	session message.SessionID
	number  uint64
	op      string // only of a request that is bound to its epoch, because successive ones may share the other fields
}

type pendingRequest struct {
	key      requestKey
	admitted bool        // the replica is certain to admit it
	bound    bool        // it is dropped at the end of the epoch
	tip      message.Seq // tip when the request arrived; a block up to it may contain the request
	size     int
	direct   bool // it first came from its client
}

func (a *pendingRequests) reset(executed message.Seq) {
	*a = pendingRequests{list: a.list[:0], received: a.received, excused: true, released: executed}
	clear(a.received)
}

func keyOf(r *message.Request) requestKey {
	k := requestKey{client: r.Client, session: r.Session, number: r.Number}
	if r.EpochBound() {
		k.op = string(r.Op)
	}
	return k
}

// onRequests records requests that reach a correct replica. If each client opens only one session and the pool has its
// default capacity, the replica is certain to admit a request from a correct client whose session it knows,
// unless a member forwards it beyond its budget (T10). from is that member, or else the replica itself.
func (o *oracle) onRequests(h *host, m *message.Requests, from message.ReplicaID) {
	x, sc := o.received[h.at], &o.w.sc
	direct := from == h.id
	x.noteTimed(h, m, direct)
	lasting := sc.Reopen == 0 && sc.Calls == 0 && uint64(sc.Ahead) < sc.sessionWindow() && !sc.Unsigned && sc.Sessions == 0 && sc.Pool == 0 && len(h.executed) == 0
	for i := range m.List {
		r := &m.List[i]
		k := keyOf(r)
		budgeted := direct || h.withinBudget(from, r)
		if x.requests.received[k] || x.requests.served(o, k) {
			continue
		}
		x.requests.received[k] = true
		sure := (r.Type == message.RequestOpen || r.Session.Seq <= h.app.seq) && r.MinLevel() <= h.app.Table().Level() && o.w.isClient(r.Client)
		x.requests.list = append(x.requests.list, pendingRequest{k, sure && lasting && budgeted, r.EpochBound(), x.state.Tip.Seq, r.Size(), direct})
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
		h.countReleased(&list[i].Block.Header)
		if o.releasedBlocks[list[i].Point] {
			continue
		}
		if seq <= o.released { // a sole voter has crashed before its decision was durable
			maps.DeleteFunc(o.orderedAt, func(_ requestKey, at message.Seq) bool { return at >= seq })
			maps.DeleteFunc(o.releasedBlocks, func(p message.Point, _ bool) bool { return p.Seq >= seq })
		}
		o.released, o.releasedBlocks[list[i].Point] = max(o.released, seq), true
		o.w.allowForTerm(h, list[i].Block.Header.Epoch, list[i].Block.Header.View)
		for k := range list[i].Block.Payload.Requests {
			if k := keyOf(&list[i].Block.Payload.Requests[k]); o.orderedAt[k] == 0 {
				o.orderedAt[k] = seq
			}
		}
	}
}

// shedBytes is the size of the pool above which a former primary drops its clients' requests (T10).
const shedBytes = 256 << 10

// onSucceeded is called when a primary enters a later view. It may no longer hold the requests of a large pool.
func (a *pendingRequests) onSucceeded() {
	size := 0
	for i := range a.list {
		size += a.list[i].size
	}
	if size <= shedBytes {
		return
	}
	for i := range a.list {
		a.list[i].admitted = false
	}
}

// dropServed removes the oldest requests if they have ended. A rejected request is never ordered, and ends when its
// client no longer awaits it.
func (a *pendingRequests) dropServed(o *oracle, h *host) {
	over := func(k requestKey) bool {
		return a.served(o, k) || o.rejected[k] && h.core.Sessions().Executed(k.session, k.number)
	}
	first := 0
	for first < len(a.list) && over(a.list[first].key) {
		first++
	}
	a.list = slices.Delete(a.list, 0, first)
}

// checkProgressTimer returns a violation if the replica has an obligation and should have suspected a primary that
// decides nothing, or "" (T1). The timer runs for its full length once, and T5 may postpone it by the same amount.
func (x *received) checkProgressTimer(o *oracle, h *host, out *core.Output, decided message.Seq, paused bool) string {
	a, now := &x.requests, h.now()
	a.dropServed(o, h)
	x.allowForBase(o, h)
	obliged := len(a.list) > 0 && a.list[0].admitted || x.awaitsBlock(decided) || decided < h.core.End()
	wasExcused := a.excused
	a.excused = !obliged || h.core.Newcomer() || !x.epoch.votes(h.id) || x.target(h) != x.state.View || x.heldUp(o, h, decided)
	a.excused = a.excused || now.Before(x.term.warmTo)
	if wasExcused || a.excused || x.term.decidedAt == now || signsSuspect(out, x.state.View) {
		a.since, a.longestTimeout, a.pauses = now, 0, 0
		return ""
	}
	if paused {
		a.onPause(now)
		return ""
	}
	a.longestTimeout = max(a.longestTimeout, x.repeats.longestTimeout)
	waited := now.Sub(a.since)
	if waited <= 2*a.longestTimeout+o.grace {
		return ""
	}
	return fmt.Sprintf("has waited %v for a decision, with a timeout of at most %v, but does not suspect the primary (T1)", waited, a.longestTimeout)
}

// allowForBase extends the time limit while a faulty primary that answers pings may claim to be waiting for inherited
// blocks (T1, V6).
func (x *received) allowForBase(o *oracle, h *host) {
	target := x.target(h)
	primary := int(x.epoch.primary(target))
	if o.w.sc.Term != 0 || !o.w.hosts[primary].faulty || !x.answers(h, primary) {
		return
	}
	if target != x.state.View || x.baseMissing(h) {
		o.w.allowForTerm(h, h.core.Marks().Epoch, target)
	}
}

// heldUp reports whether the replica has blocks to execute, waits for a checkpoint or for inherited blocks, or lags
// behind f+1 members (T1).
func (x *received) heldUp(o *oracle, h *host, decided message.Seq) bool {
	return h.reported() < decided || decided >= x.epoch.high(x.state.Low.Seq, o.w.sc.Interval) || x.backoff.weakDecided > decided || x.baseMissing(h)
}

// baseMissing reports whether the replica, or a voter that may not be silent, lacks inherited blocks (T1).
func (x *received) baseMissing(h *host) bool {
	base := x.state.Base.Seq
	if base <= x.epoch.root.Seq {
		return false
	}
	return h.core.Marks().Held < base || x.otherVoters(h, func(i int) bool { return x.reportsLack(h, i) && x.mayAnswer(h, i) }) > 0
}

// reportsLack reports whether a member's last STATUS lacks inherited blocks that fit into its window.
func (x *received) reportsLack(h *host, i int) bool {
	s := &x.statuses[i]
	return s.Tip < min(x.state.Base.Seq, s.Stable+2*message.Seq(h.w.sc.Interval))
}

// onPause restarts the measurement after a pause of the process. Up to two pauses postpone a timer (T5), and a third
// may have ended just as the timer was set.
func (a *pendingRequests) onPause(now clock.Instant) {
	if a.pauses < 3 {
		a.since, a.longestTimeout, a.pauses = now, 0, a.pauses+1
	}
}

// weakDecidedEver returns the highest block that f+1 other voters have ever reported as decided.
func (x *received) weakDecidedEver(h *host) message.Seq {
	return reachedByWeak(x.epoch.powers, int(h.id), func(r int) message.Seq { return x.highestDecided[r] })
}
