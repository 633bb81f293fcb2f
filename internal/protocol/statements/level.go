package statements

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// lapseRepeats is the number of repetitions that a member may miss before its statement lapses.
const lapseRepeats = 3

// received is a member's latest statement about a level.
type received struct {
	request message.Request
	at      clock.Instant // zero if there is none
}

// Hear handles a message from a member's authenticated link. It reports whether the message was a statement about a
// level, which must not be passed to the core.
func (m *Member) Hear(now clock.Instant, from message.ReplicaID, msg message.Message) bool {
	i := m.cfg.Members.Index(from)
	switch msg := msg.(type) {
	case *message.Hello:
		m.latest[i] = received{} // the member may have restarted with another release
	case *message.Requests:
		if len(msg.List) != 1 || msg.List[0].Client != m.cfg.Members.At(i).Key {
			return false
		}
		s, ok := msg.List[0].Statement()
		if !ok || s.Kind == message.StatementTick {
			return false
		}
		m.latest[i], m.news = received{msg.List[0], now}, true
		return true
	}
	return false
}

// says returns the statement of member i if it is about level and has not lapsed.
func (m *Member) says(now clock.Instant, i int, level uint32) (message.Statement, bool) {
	h := &m.latest[i]
	s, ok := h.request.Statement()
	return s, ok && s.Level == level && now.Sub(h.at) <= lapseRepeats*m.cfg.Repeat
}

// collect returns the current statements about a level for which keep holds, in the order of the members.
func (m *Member) collect(now clock.Instant, level uint32, keep func(message.Statement) bool) (list []message.Request) {
	for i := range m.latest {
		if s, ok := m.says(now, i, level); ok && keep(s) {
			list = append(list, m.latest[i].request)
		}
	}
	return list
}

// advertise returns the statement to send, if one is due. The member says that it supports a level, and confirms that
// while a quorum says so too. It always says "alone", so that a member that is down holds nothing back (spec F2).
func (m *Member) advertise(now clock.Instant, level uint32, decided message.Seq, repeat bool) ([]message.Request, error) {
	own := &m.latest[m.self]
	old, said := m.says(now, m.self, level)
	if !said && !repeat {
		return nil, nil
	}
	s := message.Statement{Kind: message.StatementSupports, Level: level, Alone: true, Number: uint64(level)}
	own.at = now
	if !said {
		if err := m.sign(&own.request, s); err != nil {
			return nil, err
		}
	}
	if m.cfg.Members.MayRaiseLevel(m.collect(now, level, func(message.Statement) bool { return true })) {
		s.Kind, s.Number = message.StatementConfirms, max(uint64(m.lifetime.Until(decided)), m.weakConfirmed(now, level))
	}
	if !repeat && (s.Kind != message.StatementConfirms || old.Kind == s.Kind || m.early) {
		return nil, nil
	}
	m.early = !repeat
	err := m.sign(&own.request, s)
	return []message.Request{own.request}, err
}

// weakConfirmed returns the last block that the confirmations of a weak quorum reach, and so a correct member's, or 0.
// Without it, load could keep a slow member so far behind that its confirmations have lapsed on arrival (spec F2).
func (m *Member) weakConfirmed(now clock.Instant, level uint32) uint64 {
	list := m.collect(now, level, func(s message.Statement) bool { return s.Kind == message.StatementConfirms })
	slices.SortFunc(list, func(a, b message.Request) int { return cmp.Compare(b.Number, a.Number) })
	members, power := m.cfg.Members, uint64(0)
	for i := range list {
		power += members.At(members.IndexOfKey(list[i].Client)).Power
		if power >= members.Quorums().Weak() {
			return list[i].Number
		}
	}
	return 0
}

// propose returns the request that begins a level, if enough members have confirmations that last long enough (spec
// F3).
func (m *Member) propose(now clock.Instant, level uint32, decided message.Seq) ([]message.Request, error) {
	confirmations := m.collect(now, level, func(s message.Statement) bool {
		return s.Kind == message.StatementConfirms && s.Number >= uint64(decided+confirmIntervals/2*m.cfg.Interval)
	})
	if !m.cfg.Members.MayRaiseLevel(confirmations) {
		return nil, nil
	}
	m.proposed = true
	r := message.LevelRequest(m.cfg.Members.At(m.self).Key, m.longestLasting(confirmations))
	r.ByDigest = level > message.DigestLevel // a key service may refuse the bytes of many confirmations (spec X12)
	err := m.cfg.Sign(&r)
	return []message.Request{r}, err
}

// longestLasting returns a sufficient set of confirmations from which none can be dropped, and drops those first that
// lapse first. A faulty member whose confirmation is not needed could otherwise shorten every request, and one of all
// members might not fit into a block (spec F3).
func (m *Member) longestLasting(confirmations []message.Request) []message.Request {
	byLapse := slices.SortedStableFunc(slices.Values(confirmations), func(a, b message.Request) int { return cmp.Compare(a.Number, b.Number) })
	for _, c := range byLapse {
		rest := slices.DeleteFunc(slices.Clone(confirmations), func(r message.Request) bool { return r.Client == c.Client })
		if m.cfg.Members.MayRaiseLevel(rest) {
			confirmations = rest
		}
	}
	return confirmations
}

// MayStayAtZero reports whether a cluster begins at level 0 with blocks that are too small for the confirmations of all
// its founders. Every other cluster leaves that level once a quorum runs (spec F3, X12).
func MayStayAtZero(g *message.Genesis) bool {
	if g.Level > 0 {
		return false
	}
	confirmation := message.Statement{Kind: message.StatementConfirms, Level: 1, Number: 1}.Request(message.PublicKey{})
	confirmation.Sig = make([]byte, message.SignatureSize)
	request := message.LevelRequest(message.PublicKey{}, slices.Repeat([]message.Request{confirmation}, len(g.Members)))
	request.Sig = confirmation.Sig
	return len(message.AppendBatch(nil, []message.Request{request})) > g.Limits().PayloadBytes
}

// Waits returns the members that hold back the level after the given one: those that do not say that they support it,
// or, if all do, those that do not confirm it. It returns nil if this engine has no further level.
func (m *Member) Waits(now clock.Instant, level uint32) []message.ReplicaID {
	if level >= message.NewestLevel() {
		return nil
	}
	var silent, unconfirmed []message.ReplicaID
	for i := range m.latest {
		switch s, ok := m.says(now, i, level+1); {
		case !ok && (i != m.self || m.cfg.Newest <= level):
			silent = append(silent, m.cfg.Members.At(i).ID)
		case s.Kind != message.StatementConfirms:
			unconfirmed = append(unconfirmed, m.cfg.Members.At(i).ID)
		}
	}
	if silent != nil {
		return silent
	}
	return unconfirmed
}
