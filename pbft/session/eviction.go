package session

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// periods divides the log into periods that each last a minimum of real time, however many blocks a flood of requests
// creates. A period ends when f+1 members have ticked, and a correct member waits before it ticks (spec X11).
type periods struct {
	ended   uint64              // number of periods that have ended
	began   message.SessionID   // the position at which the current period began
	horizon message.SessionID   // the start of the previous period; a session last used before it is idle
	ticked  []message.ReplicaID // the members that have ticked in the current period, in ascending order
}

// occupancy counts the sessions of clients that are not members.
type occupancy struct {
	part                                // that is open to all
	reserved part                       // that members give out (spec X13)
	shares   map[message.ReplicaID]part // of reserved, by the member that has given it out
}

// part counts the sessions in one part of the table.
type part struct {
	clients int
	active  int // those that are not idle
}

func (p part) plus(n int, idle bool) part {
	p.clients += n
	if !idle {
		p.active += n
	}
	return p
}

func (t *Table) idle(s *session) bool { return s.used.Compare(t.periods.horizon) < 0 }

// count adds a session to the occupancy if n is 1, and removes it if n is -1.
func (t *Table) count(s *session, n int) {
	if s.member {
		return
	}
	o, idle := &t.occupancy, t.idle(s)
	if s.reserved == nil {
		o.part = o.plus(n, idle)
		return
	}
	if o.shares == nil {
		o.shares = make(map[message.ReplicaID]part)
	}
	o.reserved, o.shares[s.reserved.by] = o.reserved.plus(n, idle), o.shares[s.reserved.by].plus(n, idle)
}

func (t *Table) recount() {
	t.occupancy = occupancy{}
	for _, s := range t.slots {
		t.count(s, 1)
	}
}

// Vacancies returns how many new clients can open a session before the table refuses one. It is at least 1 at level 0,
// where the table never refuses.
func (t *Table) Vacancies() int {
	if t.level == 0 {
		return SessionsMax
	}
	return max(t.cfg.Sessions-t.occupancy.active, 0) // the sessions of former members may exceed the limit
}

// victim returns the session to evict for a key that has none, or nil if a new slot is available. From level 1 on,
// members' sessions are neither counted nor evicted (spec X10), and judgeOpening has made sure that the victim is idle.
func (t *Table) victim(key message.PublicKey) *session {
	switch {
	case t.level == 0 && len(t.slots) == t.cfg.Sessions:
		return t.lru.next
	case t.level == 0 || t.occupancy.clients < t.cfg.Sessions || t.member(key) >= 0:
		return nil
	}
	return t.leastRecent(func(x *reservation) bool { return x == nil })
}

// leastRecent returns the least recently used session of a client in one part of the table, which must have one.
func (t *Table) leastRecent(inPart func(*reservation) bool) *session {
	s := t.lru.next
	for s.member || !inPart(s.reserved) {
		s = s.next
	}
	return s
}

// Period returns the number of the current period, which a tick must name, and whether members should tick: more than
// half of the table is in use (spec X11). The first period begins with level 1.
func (t *Table) Period() (number uint64, crowded bool) {
	if t.level == 0 {
		return 0, false
	}
	return t.periods.ended + 1, 2*t.occupancy.active > t.cfg.Sessions
}

// isNewTick reports whether r is the first tick of a member for the current period.
func (t *Table) isNewTick(r *message.Request) bool {
	s, ok := r.Statement()
	if !ok || s.Kind != message.StatementTick || t.level == 0 || s.Number != t.periods.ended+1 {
		return false
	}
	i := t.member(r.Client)
	return i >= 0 && !slices.Contains(t.periods.ticked, t.members.current.At(i).ID)
}

// tick counts a new tick at a position of the log.
func (t *Table) tick(at message.SessionID, member message.PublicKey) {
	p, members := &t.periods, t.members.current
	p.ticked = append(p.ticked, members.At(t.member(member)).ID)
	slices.Sort(p.ticked)
	power := uint64(0)
	for _, id := range p.ticked {
		power += members.At(members.Index(id)).Power
	}
	if power >= members.Quorums().Weak() {
		*p = periods{ended: p.ended + 1, began: at, horizon: p.began}
		t.recount()
	}
}
