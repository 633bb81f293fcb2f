package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// sessionModel is an independent model of the replicated session table: which sessions are open, which of their
// numbers are new, and which one a new session evicts (X1, X10, X11, X13). Comparing the replicas only with each other
// would miss a bug that they share.
type sessionModel struct {
	limit      int
	seq        message.Seq   // last block applied
	list       []liveSession // least recently used first
	level      uint32
	period     uint64         // current period, counted from 1
	periodFrom clock.Duration // when a correct replica first executed its beginning
	ticked     []int          // members that have ticked in this period
}

// liveSession is an open session.
type liveSession struct {
	numbers

	nonce   uint64
	changed bool // the last block has opened or used it
	client  message.PublicKey
	id      message.SessionID
	member  bool
	holder  int           // 1 + the member in whose share it is, or 0
	period  uint64        // period of its last use; 0 if that was at level 0
	usedAt  clock.Instant // when a correct replica first executed that use
}

func newSession(client message.PublicKey, id message.SessionID) liveSession {
	return liveSession{client: client, id: id, changed: true, awaited: 1, used: map[uint64]usedNumber{}}
}

func newSessionModel(sc *Scenario) sessionModel {
	return sessionModel{limit: cmp.Or(sc.Sessions, session.DefaultSessions), level: sc.Levels.First, period: 1}
}

// onReplies compares the replies to a block with the model when the first replica has executed the block. A reply must
// say "session expired" if and only if the session is not open.
func (o *oracle) onReplies(h *host, d *core.Decided, replies []message.Reply) {
	o.onVersion(h)
	l := &o.sessions
	if d.Point.Seq != l.seq+1 {
		return
	}
	l.seq++
	if slices.ContainsFunc(d.Block.Payload.Requests, func(r message.Request) bool {
		return r.MinLevel() > l.level || (r.Type == message.RequestQuery || r.Type == message.RequestChange) && l.level == 0
	}) {
		o.w.fail("F5", fmt.Sprintf("block %d has a request that needs a feature level above %d", l.seq, l.level))
	}
	var ending []message.SessionID
	for i := range replies {
		r, a := &d.Block.Payload.Requests[i], &replies[i]
		k := slices.IndexFunc(l.list, func(x liveSession) bool { return x.client == r.Client && x.id == r.Session })
		switch gone := a.Code == message.ReplyExpired; {
		case r.Type == message.RequestOpen:
			o.onOpening(message.SessionID{Seq: d.Point.Seq, Pos: uint32(i)}, r, a)
		case r.Type == message.RequestReserve:
			o.onReservation(message.SessionID{Seq: d.Point.Seq, Pos: uint32(i)}, r, a)
		case r.Type == message.RequestChange:
			o.onChange(l.seq, r)
		case r.Type == message.RequestStep:
			o.onStep(l.seq, r)
		case r.Type == message.RequestLevel && r.Awaited == uint64(l.level)+1:
			l.level++
			o.onLevel(l.seq, l.level)
		case r.Type == message.RequestLevel || o.onTick(r):
		case gone && k >= 0: // a duplicate request is answered at the end of its block, when its session may have been evicted
			ending = append(ending, r.Session)
		case gone != (k < 0) && a.Code != message.ReplyRefused:
			o.w.fail("I3", fmt.Sprintf("replica %d answers request %d of session %v with code %v, which contradicts the model (session open: %v) (X1)", h.at, r.Number, r.Session, a.Code, k >= 0))
			return
		case k >= 0:
			o.onNumber(h, k, r, &h.app.outcomes[i])
		}
	}
	if k := slices.IndexFunc(l.list, func(x liveSession) bool { return slices.Contains(ending, x.id) }); k >= 0 {
		o.w.fail("I3", fmt.Sprintf("replica %d reports the open session %v as expired in block %d (X1)", h.at, l.list[k].id, l.seq))
	}
	o.checkNumbers(h)
	o.endBlock(l.seq)
	o.checkMembersCovered(h, l.seq)
	if got := h.app.Table().Level(); got != l.level {
		o.w.fail("F1", fmt.Sprintf("replica %d is at feature level %d after block %d, but level %d is due", h.at, got, l.seq, l.level))
	}
}

// use makes x the most recently used session, in place of session k if that is not negative.
func (o *oracle) use(x liveSession, k int) {
	l := &o.sessions
	x.usedAt = o.w.now
	if l.level > 0 {
		x.period = l.period
	}
	if k >= 0 {
		l.list = slices.Delete(l.list, k, k+1)
	}
	l.list = append(l.list, x)
}

// onTick reports whether a request is a valid tick for the current period. Ticks from f+1 voters end the period.
func (o *oracle) onTick(r *message.Request) bool {
	l := &o.sessions
	s, ok := r.Statement()
	if !ok || s.Kind != message.StatementTick || s.Number != l.period || l.level == 0 {
		return false
	}
	e, member := o.epochAt(l.seq), o.memberAt(l.seq, r.Client)
	if member < 0 || slices.Contains(l.ticked, member) {
		return false
	}
	l.ticked = append(l.ticked, member)
	if e.powerOf(l.ticked) >= e.weak() {
		l.period, l.periodFrom, l.ticked = l.period+1, o.w.elapsed(), nil
	}
	return true
}

// onOpening compares the reply to an opening with the model.
func (o *oracle) onOpening(at message.SessionID, r *message.Request, a *message.Reply) {
	l, x := &o.sessions, newSession(r.Client, at)
	x.nonce = r.Number
	x.member = o.memberAt(at.Seq, r.Client) >= 0
	victim, full := l.victim(x)
	code, id := message.ReplyOK, at
	switch own := victim >= 0 && l.list[victim].client == r.Client; {
	case r.Number == 0 || own && r.Number < l.list[victim].nonce:
		code = message.ReplyRefused
	case own && r.Number == l.list[victim].nonce:
		id = l.list[victim].id
	case full:
		code = message.ReplyFull
	}
	if a.Code != code || code == message.ReplyOK && a.Session != id {
		o.w.fail("X11", fmt.Sprintf("the opening at %v is answered with code %v and session %v, but the model gives code %v and session %v", at, a.Code, a.Session, code, id))
	}
	o.w.Sometimes(tableFull, full)
	if a.Code != message.ReplyOK || a.Session != at {
		return
	}
	if victim >= 0 && l.level > 0 && l.list[victim].client != x.client && !o.w.sc.Beyond {
		o.w.Sometimes(idleEvicted, true)
		// A clock may run up to 50% fast and may have a coarse resolution.
		if old := l.list[victim]; old.period > 0 && o.w.now.Sub(old.usedAt) < o.w.sc.Levels.Period/2 {
			o.w.fail("X11", fmt.Sprintf("session %v is evicted only %v after its last use", old.id, o.w.now.Sub(old.usedAt)))
		}
	}
	if victim >= 0 {
		x.holder = l.list[victim].holder
	}
	o.use(x, victim)
	o.versions.offers[at] = r.Awaited
	if l.level > 0 && o.w.sc.Levels.First == 0 { // only marked offers count (X10)
		o.versions.offers[at] = r.Awaited >> 33 & 1 * (r.Awaited &^ (1 << 33))
	}
}

// onReservation compares the reply to a reservation with the model.
func (o *oracle) onReservation(at message.SessionID, r *message.Request, a *message.Reply) {
	l, e := &o.sessions, o.epochAt(at.Seq)
	x := newSession(message.PublicKey(r.Op), at)
	x.holder = 1 + o.memberAt(at.Seq, r.Client)
	n := len(e.Voters) + len(e.Observers)
	share := (min(l.limit, session.DefaultSessions) + n - 1) / n
	reserved := func(s liveSession) bool { return s.holder > 0 && !s.member }
	all := slices.DeleteFunc(slices.Clone(l.list), func(s liveSession) bool { return !reserved(s) })
	active := slices.DeleteFunc(slices.Clone(all), func(s liveSession) bool { return s.period+1 < l.period })
	foreign := func(s liveSession) bool { return s.holder != x.holder }
	own := slices.DeleteFunc(slices.Clone(active), foreign)
	due := x.holder > 0 && r.Awaited >= l.period && len(own) < share && len(active) < n*share && o.memberAt(at.Seq, x.client) < 0 &&
		!slices.ContainsFunc(l.list, func(s liveSession) bool { return s.client == x.client })
	switch {
	case due != (a.Code == message.ReplyOK):
		o.w.fail("X11", fmt.Sprintf("the reservation of session %v is answered with code %v, which contradicts the model (X13)", at, a.Code))
	case due && len(slices.DeleteFunc(slices.Clone(all), foreign)) >= share:
		o.use(x, slices.IndexFunc(l.list, func(s liveSession) bool { return reserved(s) && !foreign(s) }))
	case due && len(all) < n*share:
		o.use(x, -1)
	case due:
		o.use(x, slices.IndexFunc(l.list, reserved))
	}
}

// victim returns the index of the session that x replaces, or -1. full is true if x must be refused.
func (l *sessionModel) victim(x liveSession) (k int, full bool) {
	if k := slices.IndexFunc(l.list, func(s liveSession) bool { return s.client == x.client }); k >= 0 {
		return k, false
	}
	counts := func(s liveSession) bool { return l.level == 0 || !s.member && s.holder == 0 }
	counted := 0
	for _, s := range l.list {
		if counts(s) {
			counted++
		}
	}
	if !counts(x) || counted < l.limit {
		return -1, false
	}
	k = slices.IndexFunc(l.list, counts)
	return k, l.level > 0 && l.list[k].period+1 >= l.period
}
