package session

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// postponement records that a request was not executed to its end. Unlike a reply, it is kept for as long as its number
// is awaited, because "forgotten" would tell the client that the whole request was executed (spec X15).
type postponement struct {
	offset   uint16 // of the request's number from session.awaited
	executed uint8  // the number of operations that were executed
}

// postpone records how many operations of a request were executed before the others were postponed.
func (t *Table) postpone(id message.SessionID, number uint64, executed uint8) {
	if !t.cfg.Replies {
		return
	}
	t.hasher.extend(&t.results.current, &Reply{Result: []byte{executed}}) // no result has the seq 0 (spec C9)
	s := t.live(id)
	if s == nil || number < s.awaited {
		return
	}
	i, _ := s.findPostponed(number)
	s.postponed = slices.Insert(s.postponed, i, postponement{uint16(number - s.awaited), executed})
	t.markDirty(s)
}

func (s *session) findPostponed(number uint64) (int, bool) {
	return slices.BinarySearchFunc(s.postponed, number, func(p postponement, n uint64) int {
		return cmp.Compare(s.awaited+uint64(p.offset), n)
	})
}

// advancePostponed adjusts the postponements to a window that is about to begin at a higher number.
func (s *session) advancePostponed(awaited uint64) {
	first, _ := s.findPostponed(awaited)
	s.postponed = slices.Delete(s.postponed, 0, first)
	for i := range s.postponed {
		s.postponed[i].offset -= uint16(awaited - s.awaited)
	}
}

func (s *session) appendPostponed(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(s.postponed)))
	for _, p := range s.postponed {
		b = binary.BigEndian.AppendUint32(b, uint32(p.offset))
		b = append(b, p.executed)
	}
	return b
}

// readPostponed reads what appendPostponed has appended. kept says whether the snapshot may contain replies.
func (s *session) readPostponed(r *reader, kept bool) error {
	least := uint64(0)
	for range r.uint32() {
		offset := uint64(r.uint32())
		number := s.awaited + offset
		if !kept || offset < least || number < s.awaited || !s.done(number) {
			return fmt.Errorf("%w: postponed request %d of session %v", ErrSnapshot, number, s.id)
		}
		s.postponed = append(s.postponed, postponement{uint16(offset), r.byte()})
		least = offset + 1
	}
	return nil
}

// Postponement returns the reply that tells the client which operations of its request were postponed (spec X15). The
// outcome must be Postponed. See Conclude for the fields that the caller must set.
func (o *Outcome) Postponement() message.Reply {
	p := message.Postponement{Executed: o.Executed, Forgotten: o.Executed > 0 && !o.Cached}
	return message.Reply{Code: message.ReplyPostponed, Session: o.Session, Result: p.Append(nil)}
}

// operations returns how many operations of the request the application has executed in this block.
func (o *Outcome) operations(r *message.Request) int {
	switch {
	case o.Verdict != Execute:
		return 0
	case o.Postponed:
		return int(o.Executed)
	}
	return r.Count()
}
