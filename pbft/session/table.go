package session

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Verdict is the decision about an ordered request. The zero Verdict is invalid.
type Verdict uint8

// The verdicts.
const (
	Execute   Verdict = iota + 1 // an operation that the application must execute, once
	Opened                       // an opening: Outcome.Session is the new session
	Duplicate                    // executed before, or withdrawn (see the package documentation); the reply may be cached
	Expired                      // the client has no live session with this id
	Refused                      // an opening with an old nonce, or a number outside its own window
	Noted                        // a member's tick or reservation, the start of a feature level or a change of members: it changes only the table
	Full                         // an opening or reservation for which no session may be evicted
	Query                        // queries that the application answers after the block; the table keeps no reply (spec Q3)
)

var verdictNames = [...]string{
	Execute: "execute", Opened: "opened", Duplicate: "duplicate", Expired: "expired",
	Refused: "refused", Noted: "noted", Full: "full", Query: "query",
}

// String returns the name of the verdict.
func (v Verdict) String() string {
	if v > 0 && int(v) < len(verdictNames) {
		return verdictNames[v]
	}
	return fmt.Sprintf("verdict-%d", uint8(v))
}

// Outcome is the table's decision about one request. A Duplicate that is not Cached was executed, and its reply was
// dropped to save memory. If the client has raised Awaited above its number, it may also have been withdrawn, and the
// client does not expect a reply.
type Outcome struct {
	Verdict Verdict
	Session message.SessionID // of the operation, or the one that the opening found or created; else zero
	Cached  bool              // Reply is known

	// Postponed says that only the first Executed operations of the request were executed, and that Reply has only
	// their results (spec X15).
	Postponed bool
	Executed  uint8

	Reply Reply
}

// Table is the replicated session table. Make it with [New] or [Restore]. The package documentation says which methods
// may be called concurrently.
//
// A session leaves the table only when another one takes its slot. So all slots below len(slots) are in use, and a
// session's slot is a function of the log.
type Table struct {
	cfg      Config
	slots    []*session
	byID     map[message.SessionID]*session
	byClient map[message.PublicKey]*session
	lru      session  // head of the circular list of sessions; lru.next is the least recently used
	recent   *session // the session of the last executed or stored request; nil at first

	replyBytes int       // of all sessions
	replySizes []int     // reused by trimReplies
	outcomes   []Outcome // reused by Execute

	members   membership
	versions  versions
	level     uint32
	leftZero  message.SessionID // the position at which the cluster left level 0, if it began there
	periods   periods
	occupancy occupancy
	results   results
	hasher    resultHasher

	reservations []*reservation // by slot

	tree    [][]message.Digest // by row, from the leaves up to the root; nil until Digest is first called
	dirty   []uint32           // slots changed since the last Digest
	scratch []byte             // reused by Digest
}

// New returns an empty table. It panics if the Config is invalid.
func New(cfg Config) *Table {
	if err := cfg.Validate(); err != nil {
		panic(err)
	}
	t := &Table{
		cfg:      cfg.withDefaults(),
		byID:     make(map[message.SessionID]*session),
		byClient: make(map[message.PublicKey]*session),
	}
	t.lru.next, t.lru.prev = &t.lru, &t.lru
	if cfg.cluster != nil {
		t.level, t.members.current = cfg.cluster.level, cfg.cluster.members
	}
	return t
}

// Successor returns the table with which a cluster begins that is founded on the state of t's cluster. It has no
// sessions, and keeps only the application's version (spec K7). It panics if the Config is invalid.
func (t *Table) Successor(cfg Config) *Table {
	next := New(cfg)
	next.versions.last, next.versions.members = t.versions.last, next.members.current
	return next
}

// Len returns the number of live sessions.
func (t *Table) Len() int { return len(t.slots) }

// Config returns the limits in use, including defaults.
func (t *Table) Config() Config { return t.cfg }

// Apply decides about the request at position pos of block seq, updates the table and returns the outcome (spec X1).
// Requests must be applied in log order, each once: Apply panics if the position is not above the last one that changed
// the table, since the caller then applies a block twice. For operations it does not allocate. It keeps no reference to
// r.
func (t *Table) Apply(seq message.Seq, pos uint32, r *message.Request) Outcome {
	at := message.SessionID{Seq: seq, Pos: pos}
	if last := t.lru.prev.used; seq == 0 || at.Compare(last) <= 0 {
		panic(fmt.Sprintf("session: place %v applied after %v", at, last))
	}
	if pos == 0 {
		t.beginBlock(seq)
	}
	v, s := t.judge(r)
	switch {
	case v == Execute, v == Query:
		t.replyBytes -= s.advanceWindow(r.Awaited)
		s.markExecuted(r.Number)
		t.count(s, -1)
		t.touch(s, at)
	case v == Opened:
		t.open(s, at, r)
		return Outcome{Verdict: Opened, Session: at}
	case v == Noted && r.Type == message.RequestLevel:
		t.raiseLevel(at)
	case v == Noted && r.EpochBound():
		t.change(seq, r)
	case v == Noted && r.Type == message.RequestReserve:
		t.reserve(at, r)
	case v == Noted:
		t.tick(at, r.Client)
	}
	return outcome(v, s, r)
}

// Judge returns the outcome that Apply would return, and changes nothing. For an opening that would succeed, Session is
// zero. The executor uses it to answer repeated requests.
func (t *Table) Judge(r *message.Request) Outcome {
	v, s := t.judge(r)
	return outcome(v, s, r)
}

// outcome adds session and reply to a verdict. The reply to a repeated opening needs no cache, since the session's id
// contains the seq at which it was ordered.
func outcome(v Verdict, s *session, r *message.Request) Outcome {
	o := Outcome{Verdict: v, Session: r.Session}
	switch {
	case v != Duplicate:
	case r.Type == message.RequestOpen:
		o.Session, o.Cached, o.Reply = s.id, true, Reply{Seq: s.id.Seq}
	default:
		o.Reply, o.Cached = s.reply(r.Number)
		if i, ok := s.findPostponed(r.Number); ok {
			o.Postponed, o.Executed = true, s.postponed[i].executed
		}
	}
	return o
}

// Admissible reports whether r would be executed if it were ordered next: an operation or query in a live session of
// its client, with a number in the window that is not done, an opening with a nonce above that of the client's session
// that finds a vacancy, a new tick or reservation, the start of the next level, or the first change of the epoch. It
// depends only on r's bytes and the executed log, so all correct replicas with the same log agree (spec T1).
func (t *Table) Admissible(r *message.Request) bool {
	v, _ := t.judge(r)
	return v == Execute || v == Query || v == Opened || v == Noted
}

// Executed reports whether the number of a live session is done: executed, or below Awaited. It is false if the session
// is not live.
func (t *Table) Executed(id message.SessionID, number uint64) bool {
	s := t.live(id)
	return s != nil && s.done(number)
}

// live returns the live session with an id, or nil. Requests of one client are often consecutive, so it tries the
// recent session first.
func (t *Table) live(id message.SessionID) *session {
	if t.recent != nil && t.recent.id == id {
		return t.recent
	}
	return t.byID[id]
}

// judge decides the verdict, for all methods. It also returns the session of an executed or repeated request, or the
// one that an opening replaces.
func (t *Table) judge(r *message.Request) (Verdict, *session) {
	switch {
	case r.Number == 0 || r.Type > message.RequestReserve:
		return Refused, nil
	case r.Type == message.RequestLevel:
		return t.judgeLevel(r), nil
	case r.Type == message.RequestChange, r.Type == message.RequestStep:
		return t.judgeChange(r), nil
	case r.Type == message.RequestReserve:
		return t.judgeReservation(r), nil
	case r.Type == message.RequestOpen:
		return t.judgeOpening(r)
	}
	return t.judgeOperation(r)
}

// judgeOperation measures the window from the request's own Awaited. Apply raises the session's Awaited to it first, so
// the number then fits into the session's window. Since the refusal depends only on the request's bytes, it is final.
// If the window started at the session's Awaited, a refused request could be replayed and executed after the window has
// moved.
func (t *Table) judgeOperation(r *message.Request) (Verdict, *session) {
	if r.Awaited > r.Number || r.Number-max(r.Awaited, 1) >= t.cfg.Window {
		return Refused, nil
	}
	s := t.live(r.Session)
	switch {
	case s == nil && t.isNewTick(r):
		return Noted, nil
	case s == nil || s.client != r.Client:
		return Expired, nil
	case s.done(r.Number):
		return Duplicate, s
	case r.Type == message.RequestQuery:
		return Query, s
	}
	return Execute, s
}

// judgeOpening allows one live session per key.
func (t *Table) judgeOpening(r *message.Request) (Verdict, *session) {
	s := t.byClient[r.Client]
	switch {
	case s == nil && t.Vacancies() == 0 && t.member(r.Client) < 0:
		return Full, nil
	case s == nil || r.Number > s.nonce:
		return Opened, s
	case r.Number < s.nonce:
		return Refused, s
	}
	return Duplicate, s
}

// open creates a session for r. It replaces s, the client's own session, if there is one; otherwise it evicts one or
// uses a new slot.
func (t *Table) open(s *session, at message.SessionID, r *message.Request) {
	if s == nil {
		s = t.victim(r.Client)
	}
	t.occupy(t.vacate(s), at, r)
}

// vacate ends a session and returns its slot, or a new slot if s is nil.
func (t *Table) vacate(s *session) *session {
	if s == nil {
		s = newSession(uint32(len(t.slots)), t.cfg.Window)
		t.slots = append(t.slots, s)
	} else {
		t.count(s, -1)
		delete(t.byID, s.id)
		delete(t.byClient, s.client)
	}
	return s
}

// occupy puts the session that r opens into a vacant slot.
func (t *Table) occupy(s *session, at message.SessionID, r *message.Request) {
	t.replyBytes -= s.reset(at, r)
	s.member, s.offer = t.member(r.Client) >= 0, t.offerIn(r, at)
	t.versions.stale = true
	t.byID[s.id] = s
	t.byClient[s.client] = s
	t.touch(s, at)
}

// touch records that the request at the given position used s, which the occupancy must not count. Positions are
// ascending, so moving s to the end keeps the list sorted by last use.
func (t *Table) touch(s *session, at message.SessionID) {
	s.used, t.recent = at, s
	t.count(s, 1)
	if last := t.lru.prev; last != s {
		s.unlink()
		s.linkAfter(last)
	}
	t.markDirty(s)
}

// markDirty records that Digest must hash s again.
func (t *Table) markDirty(s *session) {
	if !s.dirty {
		s.dirty = true
		t.dirty = append(t.dirty, s.slot)
	}
}
