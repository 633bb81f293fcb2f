package session

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// session is one client's state. The methods done, advanceWindow and markExecuted implement at-most-once execution.
type session struct {
	id      message.SessionID // the position of its opening
	client  message.PublicKey
	nonce   uint64
	offer   Offer             // of its opening, if that is a member's
	awaited uint64            // lower numbers are done, executed or not; never decreases
	used    message.SessionID // the position of its last executed request, or of its opening
	bits    []uint64          // bit n mod Window is set if n was executed, for awaited <= n < awaited + Window

	replies    replies
	postponed  []postponement // by number
	slot       uint32
	dirty      bool
	member     bool         // client is a member's key
	reserved   *reservation // nil unless the slot is in the part that members give out
	prev, next *session     // the circular list by last use
}

func newSession(slot uint32, window uint64) *session {
	s := &session{slot: slot, bits: make([]uint64, window/64)}
	s.prev, s.next = s, s
	return s
}

// reset makes s the session that is opened by r at the given position, and returns the reply bytes freed.
func (s *session) reset(at message.SessionID, r *message.Request) (freed int) {
	freed = s.replies.dropDownTo(0)
	s.id, s.client, s.nonce, s.awaited = at, r.Client, r.Number, 1
	clear(s.bits)
	s.postponed = nil
	return freed
}

func (s *session) window() uint64 { return 64 * uint64(len(s.bits)) }

// bit returns the word and the mask of number n. Window is a power of two, so n mod Window stays consecutive even if n
// overflows.
func (s *session) bit(n uint64) (word *uint64, mask uint64) {
	i := n & (s.window() - 1)
	return &s.bits[i/64], 1 << (i % 64)
}

// done reports whether n must not be executed, because it was or because it is below awaited.
func (s *session) done(n uint64) bool {
	if n < s.awaited {
		return true
	}
	word, mask := s.bit(n)
	return n-s.awaited < s.window() && *word&mask != 0
}

// advanceWindow moves the start of the window up to awaited, unless it is there or above, and returns the bytes of the
// replies dropped. It clears the bits that leave the window, whole words at a time, since they stand for new numbers
// afterwards.
func (s *session) advanceWindow(awaited uint64) (freed int) {
	if awaited <= s.awaited {
		return 0
	}
	s.advancePostponed(awaited)
	if awaited-s.awaited >= s.window() {
		clear(s.bits)
		s.awaited = awaited
	}
	for s.awaited < awaited {
		word, mask := s.bit(s.awaited)
		span := min(64-s.awaited%64, awaited-s.awaited)
		*word &^= mask * (1<<span - 1)
		s.awaited += span
	}
	return s.replies.dropBelow(awaited)
}

// markExecuted records n as executed. The window must contain n.
func (s *session) markExecuted(n uint64) {
	word, mask := s.bit(n)
	*word |= mask
}

// neverUsed reports whether the session has executed nothing: an executed request sets the bit of its number, and the
// bit leaves the window only when a later one is executed.
func (s *session) neverUsed() bool { return slices.Max(s.bits) == 0 }

func (s *session) unlink() {
	s.prev.next, s.next.prev = s.next, s.prev
}

func (s *session) linkAfter(other *session) {
	s.prev, s.next = other, other.next
	s.prev.next, s.next.prev = s, s
}
