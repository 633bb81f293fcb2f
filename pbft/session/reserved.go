package session

import (
	"encoding/binary"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A faulty member can fill the table with invented clients. From level 2 on, the table therefore has a second part, in
// which each member has a share that only it can give out (spec X13). A slot never moves between the parts.

// reservedMax bounds the second part, except for rounding, because openings may have to pass over all of it.
const reservedMax = 4096

// reservation says whose share a slot of the second part counts against.
type reservation struct {
	slot uint32
	by   message.ReplicaID
}

// share returns how many sessions each member may have reserved.
func (t *Table) share() int {
	n := t.members.current.Len()
	return (min(t.cfg.Sessions, reservedMax) + n - 1) / n
}

// reservable returns the size of the second part.
func (t *Table) reservable() int { return t.share() * t.members.current.Len() }

// judgeReservation does not ask whether the first part is full, or a faulty primary could order each reservation just
// before it takes a new vacancy. The second part can be full despite an unused share only after a change of members.
func (t *Table) judgeReservation(r *message.Request) Verdict {
	i := t.member(r.Client)
	if i < 0 || t.level < r.MinLevel() || r.Awaited <= t.periods.ended || len(r.Op) != len(message.PublicKey{}) {
		return Refused
	}
	switch client := message.PublicKey(r.Op); {
	case t.byClient[client] != nil || t.member(client) >= 0:
		return Refused
	case t.occupancy.shares[t.members.current.At(i).ID].active >= t.share() || t.occupancy.reserved.active >= t.reservable():
		return Full
	}
	return Noted
}

// reserve gives a client a session with nonce 0, which any opening of that client replaces. Idle sessions count against
// a share until they are evicted, because their clients can use them again.
func (t *Table) reserve(at message.SessionID, r *message.Request) {
	var s *session
	by := t.members.current.At(t.member(r.Client)).ID
	switch {
	case t.occupancy.shares[by].clients >= t.share():
		s = t.leastRecent(func(x *reservation) bool { return x != nil && x.by == by })
	case t.occupancy.reserved.clients >= t.reservable():
		s = t.leastRecent(func(x *reservation) bool { return x != nil })
	}
	if s = t.vacate(s); s.reserved == nil {
		s.reserved = &reservation{slot: s.slot}
		t.reservations = append(t.reservations, s.reserved)
	}
	s.reserved.by = by
	t.occupy(s, at, &message.Request{Client: message.PublicKey(r.Op)})
}

func (t *Table) appendReservations(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(t.reservations)))
	for _, x := range t.reservations {
		b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, x.slot), uint32(x.by))
	}
	return b
}

// readReservations reads what appendReservations has appended. Restore checks the slots.
func (t *Table) readReservations(r *reader) error {
	for range r.uint32() {
		t.reservations = append(t.reservations, &reservation{r.uint32(), message.ReplicaID(r.uint32())})
		if r.short {
			return fmt.Errorf("%w: reservations", ErrSnapshot)
		}
	}
	return nil
}
