package message

import (
	"math"
	"slices"
)

// FoundingLevel is the feature level for the genesis of a new cluster. It has the rules of level 3, and package state
// begins in edition 3. Only a genesis can name it, and no cluster rises to it (spec F1). Its value never changes.
const FoundingLevel = 4

// NewestLevel returns 3, the highest feature level to which a cluster rises (spec F1). Programs have put it into their
// genesis, where it is part of the cluster id, so no later release will change it. New clusters use [FoundingLevel].
func NewestLevel() uint32 { return BudgetLevel }

// StatementKind says what a member states.
type StatementKind uint8

// The kinds of statements. Their numbers are part of the wire format.
const (
	// StatementSupports says that the member supports a level (spec F2).
	StatementSupports StatementKind = 1
	// StatementConfirms says that the member supports a level and has just heard the same from enough others (spec F2).
	StatementConfirms StatementKind = 2
	// StatementTick says that a period of the session table has lasted long enough by the member's clock (spec X11).
	StatementTick StatementKind = 3
)

// statementAlone is the bit that is added to the kind for Statement.Alone.
const statementAlone = 0x80

// Statement is what a member tells the other members about itself. It travels as an operation under the member's key in
// a session that no opening can create. Every replica accepts such a request and treats its session as expired.
type Statement struct {
	Kind  StatementKind
	Level uint32 // that the member supports or confirms
	Alone bool   // that level may begin without the members that do not support it
	// Number is the last block that may carry a confirmation, or the period that a tick ends. It is at least 1 and at
	// least Level.
	Number uint64
}

// session returns the session of a kind of statement. Ticks have their own, because a request is identified by session
// and number, and no statement about a level may be mistaken for a tick that a primary owes (spec T1).
func (k StatementKind) session() SessionID {
	if k == StatementTick {
		return SessionID{Seq: 1, Pos: math.MaxUint32 - 1}
	}
	return SessionID{Seq: 1, Pos: math.MaxUint32}
}

// Request returns the request that carries the statement. The member must sign it.
func (s Statement) Request(member PublicKey) Request {
	op := byte(s.Kind)
	if s.Alone {
		op |= statementAlone
	}
	return Request{Client: member, Session: s.Kind.session(), Number: s.Number, Awaited: uint64(s.Level), Op: []byte{op}}
}

// Statement returns the statement that a request carries, or false if it carries none. It does not check that the
// request is a member's.
func (r *Request) Statement() (Statement, bool) {
	if r.Session.Seq != 1 || r.Type != RequestOperation || len(r.Op) != 1 || r.Awaited > math.MaxUint32 {
		return Statement{}, false
	}
	s := Statement{Kind: StatementKind(r.Op[0] &^ statementAlone), Level: uint32(r.Awaited), Alone: r.Op[0]&statementAlone != 0, Number: r.Number}
	return s, s.Kind >= StatementSupports && s.Kind <= StatementTick && r.Session == s.Kind.session()
}

// MayRaiseLevel reports whether the statements in list are enough for a level to begin: all members have made one, or a
// quorum has set Alone (spec F3). list must have statements of distinct members.
func (m *Members) MayRaiseLevel(list []Request) bool {
	alone := uint64(0)
	for i := range list {
		if s, _ := list[i].Statement(); s.Alone {
			alone += m.list[m.IndexOfKey(list[i].Client)].Power
		}
	}
	return len(list) == m.Len() || alone >= m.sys.Quorum()
}

// LevelRequest returns the request with which a member begins a level. confirmations are signed, all of that level, and
// in the order of the members. The member must sign the result.
func LevelRequest(member PublicKey, confirmations []Request) Request {
	r := Request{Type: RequestLevel, Client: member, Number: math.MaxUint64, Op: AppendBatch(nil, confirmations)}
	for i := range confirmations {
		r.Number, r.Awaited = min(r.Number, confirmations[i].Number), confirmations[i].Awaited
	}
	return r
}

// Lapsed reports whether r has confirmations, of a level or a step, that expire before block seq. A block with such a
// request is invalid (spec F3, G14).
func (r *Request) Lapsed(seq Seq) bool {
	return (r.Type == RequestLevel || r.Type == RequestStep) && r.Number < uint64(seq)
}

// MinLevel returns the feature level that must have begun before a block may contain the request (spec F5). A level
// request needs the level below its own.
func (r *Request) MinLevel() (level uint32) {
	switch r.Type {
	case RequestQuery:
		level = ReadLevel
	case RequestChange:
		level = ChangeLevel
	case RequestStep:
		level = PlanLevel
	case RequestReserve:
		level = reserveLevel
	case RequestLevel:
		level = uint32(max(r.Awaited, 1) - 1)
	}
	if r.ByDigest {
		level = max(level, DigestLevel)
	}
	return level
}

// Kind returns the kind that the payload's header must name. A block that begins or needs a level has a kind of its
// own, so that a program without that level refuses its header. It then neither executes the block nor blames the
// primary (spec F4).
func (p *Payload) Kind() PayloadKind {
	kind := PayloadBatch
	for i := range p.Requests {
		r := &p.Requests[i]
		kind = max(kind, PayloadBatch+PayloadKind(r.MinLevel()))
		if r.Type == RequestLevel {
			kind = max(kind, PayloadBatch+PayloadKind(r.Awaited))
		}
	}
	return kind
}

// fits reports whether the header's kind matches the level that the payload begins, if any, and whether the
// confirmations for that level have not expired.
func (p *Payload) fits(h *Header) bool {
	kind := p.Kind()
	if kind == PayloadBatch {
		return h.PayloadKind <= PayloadBatch
	}
	return kind == h.PayloadKind && !slices.ContainsFunc(p.Requests, func(r Request) bool { return r.Lapsed(h.Seq) })
}

func (k PayloadKind) known() bool {
	return k >= PayloadBatch && uint32(k-PayloadBatch) <= NewestLevel()
}

// checkLevelRequest checks the confirmations in a request that begins a level (spec F3).
func (d *Door) checkLevelRequest(r *Request) error {
	p, err := ParseBatch(r.Op)
	if err != nil {
		return err
	}
	if d.members.IndexOfKey(r.Client) < 0 || oneRequestBytes+len(r.Op) > d.limits.PayloadBytes {
		return ErrForm
	}
	last := -1
	for i := range p.Requests {
		c := &p.Requests[i]
		s, ok := c.Statement()
		member := d.members.IndexOfKey(c.Client)
		if !ok || s.Kind != StatementConfirms || uint64(s.Level) != r.Awaited || s.Number < r.Number || member <= last {
			return ErrForm
		}
		last = member
	}
	if !d.members.MayRaiseLevel(p.Requests) {
		return ErrForm
	}
	return d.checkRequests(p.Requests, len(p.Requests))
}
