package session

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Errors of Restore, wrapped with the reason.
var (
	ErrSnapshot    = errors.New("session: malformed snapshot")
	ErrOtherConfig = errors.New("session: the snapshot was made with different session limits")
)

// The first byte of a snapshot is its format. snapshotVersioned is followed by the application's version, which is not
// 0 (spec X8). snapshotLevel is followed by any version and by the state that feature levels add. Once a change of
// members has been executed, snapshotMembers and the members precede all that (spec G4).
const (
	snapshotPlain     = 1
	snapshotVersioned = 2
	snapshotLevel     = 3
	snapshotMembers   = 4
)

// seqEnd is above every seq that message.Door accepts.
const seqEnd = 1 << 62

// configSize is the length of the config in a snapshot, in bytes.
const configSize = 4 + 8 + 8 + 1

// AppendSnapshot appends the encoding of the whole table: the application's version, the limits, then the sessions by
// slot, each with its replies by number. Equal tables have equal encodings.
func (t *Table) AppendSnapshot(b []byte) []byte {
	w := bytes.NewBuffer(b)
	_, _ = t.Freeze().WriteTo(w) // a buffer returns no error
	return w.Bytes()
}

func (t *Table) appendHead(b []byte) []byte {
	if t.members.changed() {
		b = t.members.append(append(b, snapshotMembers))
	}
	switch v := t.versions.last; {
	case t.level > 0:
		b = t.appendLevel(binary.BigEndian.AppendUint32(append(b, snapshotLevel), v))
	case v > 0:
		b = binary.BigEndian.AppendUint32(append(b, snapshotVersioned), v)
	default:
		b = append(b, snapshotPlain)
	}
	b = t.cfg.append(b)
	return binary.BigEndian.AppendUint32(b, uint32(len(t.slots)))
}

// appendLevel appends the state that a table has from level 1 on.
func (t *Table) appendLevel(b []byte) []byte {
	p := &t.periods
	b = appendSessionID(binary.BigEndian.AppendUint32(b, t.level), t.leftZero)
	b = append(append(b, t.results.previous[:]...), t.results.current[:]...)
	b = appendSessionID(appendSessionID(binary.BigEndian.AppendUint64(b, p.ended), p.began), p.horizon)
	b = binary.BigEndian.AppendUint32(b, uint32(len(p.ticked)))
	for _, id := range p.ticked {
		b = binary.BigEndian.AppendUint32(b, uint32(id))
	}
	if t.level >= message.PlanLevel {
		b = t.appendReservations(t.appendOffers(t.members.appendSteps(b), t.members.current))
	}
	return b
}

// readLevel reads what appendLevel has appended.
func (t *Table) readLevel(r *reader) error {
	p, c := &t.periods, t.cfg.cluster
	t.level, t.leftZero = r.uint32(), r.sessionID()
	switch {
	case t.level == 0:
		return fmt.Errorf("%w: level", ErrSnapshot)
	case t.level > message.FoundingLevel:
		return fmt.Errorf("%w: it is of feature level %d; upgrade this program, which supports up to %d", ErrOtherConfig, t.level, message.FoundingLevel)
	case c == nil:
		return ErrOtherConfig
	}
	for _, d := range []*message.Digest{&t.results.previous, &t.results.current} {
		copy(d[:], r.next(uint64(len(d))))
	}
	p.ended, p.began, p.horizon = r.uint64(), r.sessionID(), r.sessionID()
	for range r.uint32() {
		id := message.ReplicaID(r.uint32())
		if n := len(p.ticked); t.members.current.Index(id) < 0 || n > 0 && id <= p.ticked[n-1] {
			return fmt.Errorf("%w: tick of replica %d", ErrSnapshot, id)
		}
		p.ticked = append(p.ticked, id)
	}
	if t.level >= message.PlanLevel {
		t.members.readSteps(r)
		r.offers = r.next(8 * uint64(t.members.current.Len()))
		return t.readReservations(r)
	}
	return nil
}

// Frozen is a point-in-time copy of a table, which can be written while Execute continues.
type Frozen struct {
	heads   []byte // the encoded heads of the table and of its sessions
	ends    []int  // the offset at which each head ends
	replies [][]*cached
}

// Freeze returns a point-in-time copy of the table. It shares the cached replies, which never change.
func (t *Table) Freeze() *Frozen {
	f := &Frozen{heads: t.appendHead(nil)}
	f.ends, f.replies = append(f.ends, len(f.heads)), append(f.replies, nil)
	for _, s := range t.slots {
		f.heads = s.appendHead(f.heads, t.level)
		f.ends, f.replies = append(f.ends, len(f.heads)), append(f.replies, slices.Clone(s.replies.live()))
	}
	return f
}

// Size returns how many bytes WriteTo writes.
func (f *Frozen) Size() int {
	size := len(f.heads)
	for _, list := range f.replies {
		for _, c := range list {
			size += replyHeadSize + len(c.Result)
		}
	}
	return size
}

// WriteTo writes what AppendSnapshot would have appended when the table was frozen.
func (f *Frozen) WriteTo(w io.Writer) (written int64, err error) {
	var b []byte
	for i, at := 0, 0; i < len(f.ends) && err == nil; i++ {
		b = append(b[:0], f.heads[at:f.ends[i]]...)
		at = f.ends[i]
		for _, c := range f.replies[i] {
			b = c.append(b)
		}
		_, err = w.Write(b)
		written += int64(len(b))
	}
	return written, err
}

func (c Config) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(c.Sessions))
	b = binary.BigEndian.AppendUint64(b, c.Window)
	b = binary.BigEndian.AppendUint64(b, uint64(c.ReplyBytes))
	if c.Replies {
		return append(b, 1)
	}
	return append(b, 0)
}

func (s *session) appendHead(b []byte, level uint32) []byte {
	b = appendSessionID(b, s.id)
	b = append(b, s.client[:]...)
	b = binary.BigEndian.AppendUint64(b, s.nonce)
	b = binary.BigEndian.AppendUint64(b, s.awaited)
	b = appendSessionID(b, s.used)
	for _, word := range s.bits {
		b = binary.BigEndian.AppendUint64(b, word)
	}
	if level >= message.BudgetLevel {
		b = s.appendPostponed(b)
	}
	return binary.BigEndian.AppendUint32(b, uint32(len(s.replies.live())))
}

func (c *cached) appendHead(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, c.number)
	b = binary.BigEndian.AppendUint64(b, uint64(c.Seq))
	return append(b, byte(c.Type))
}

// replyHeadSize is the length of a reply in a snapshot without its result.
const replyHeadSize = 8 + 8 + 1 + 4

func (c *cached) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(c.appendHead(b), uint32(len(c.Result)))
	return append(b, c.Result...)
}

func appendSessionID(b []byte, p message.SessionID) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(p.Seq))
	return binary.BigEndian.AppendUint32(b, p.Pos)
}

// Restore returns the table encoded in b. The config must be that of the snapshot, except that a mirror can be restored
// from an executor's snapshot, though not the reverse, since replies would be missing. Errors wrap ErrConfig,
// ErrOtherConfig or ErrSnapshot. Restore accepts only what AppendSnapshot writes, allocates memory in proportion to b,
// and keeps no reference to it. The caller must compare [Table.Digest] with the expected one.
func Restore(cfg Config, b []byte) (*Table, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	t := New(cfg)
	r := &reader{rest: b}
	kept, err := t.readConfig(r)
	if err != nil {
		return nil, err
	}
	count := r.uint32()
	most := t.cfg.Sessions
	switch {
	case t.members.root > 0:
		most = 2 * SessionsMax // former members keep their slots
	case t.level > 0:
		most += t.members.current.Len() + min(len(t.reservations), t.reservable())
	}
	if int64(count) > int64(most) {
		return nil, fmt.Errorf("%w: %d sessions", ErrSnapshot, count)
	}
	reserved := t.reservations
	for slot := range count {
		s := newSession(slot, t.cfg.Window)
		if len(reserved) > 0 && reserved[0].slot == slot {
			s.reserved, reserved = reserved[0], reserved[1:]
		}
		if err := s.read(r, kept, t.level); err != nil {
			return nil, err
		}
		t.slots = append(t.slots, s)
		t.markDirty(s)
	}
	if r.short || len(r.rest) > 0 || len(reserved) > 0 {
		return nil, fmt.Errorf("%w: length", ErrSnapshot)
	}
	if err := t.buildIndexes(); err != nil {
		return nil, err
	}
	if t.holdsOffers() {
		_ = t.setOffers(t.members.current, offersIn(r.offers)) // that function returns no error
		if !bytes.Equal(t.appendOffers(nil, t.members.current), r.offers) {
			return nil, fmt.Errorf("%w: offers", ErrSnapshot)
		}
	}
	return t, nil
}

// readConfig checks that the snapshot's config fits the table's. kept reports whether the snapshot may contain replies.
func (t *Table) readConfig(r *reader) (kept bool, err error) {
	form := r.byte()
	if form == snapshotMembers {
		if err := t.members.read(r); err != nil {
			return false, err
		}
		if form = r.byte(); form != snapshotLevel {
			return false, fmt.Errorf("%w: members", ErrSnapshot)
		}
	}
	if form == snapshotVersioned || form == snapshotLevel {
		t.versions.last = r.uint32()
	}
	switch {
	case form == snapshotLevel:
		if err := t.readLevel(r); err != nil {
			return false, err
		}
	case form != snapshotPlain && t.versions.last == 0:
		return false, fmt.Errorf("%w: version", ErrSnapshot)
	case t.level > 0: // the cluster has never been at level 0
		return false, ErrOtherConfig
	}
	full := t.cfg
	full.Replies = true
	theirs := r.next(configSize)
	kept = bytes.Equal(theirs, full.append(nil))
	if !kept && !bytes.Equal(theirs, t.cfg.append(nil)) {
		return false, ErrOtherConfig
	}
	return kept, nil
}

// read reads a session. kept says whether the snapshot may contain replies. If the snapshot ends too early, the reader
// returns zeros, which are invalid at the start of a session or a reply.
func (s *session) read(r *reader, kept bool, level uint32) error {
	s.id = r.sessionID()
	copy(s.client[:], r.next(uint64(len(s.client))))
	s.nonce = r.uint64()
	s.awaited = r.uint64()
	s.used = r.sessionID()
	for i := range s.bits {
		s.bits[i] = r.uint64()
	}
	if level >= message.BudgetLevel {
		if err := s.readPostponed(r, kept); err != nil {
			return err
		}
	}
	count := r.uint32()
	if !s.valid() || count > 0 && !kept {
		return fmt.Errorf("%w: session %v", ErrSnapshot, s.id)
	}
	for range count {
		c := &cached{number: r.uint64()}
		c.Seq = message.Seq(r.uint64())
		c.Type = message.RequestType(r.byte())
		c.Result = bytes.Clone(r.next(uint64(r.uint32())))
		if !s.acceptsReply(c) {
			return fmt.Errorf("%w: reply %d of session %v", ErrSnapshot, c.number, s.id)
		}
		s.replies.insert(c)
	}
	return nil
}

// valid checks the invariants of a session without its replies.
func (s *session) valid() bool {
	used := s.used.Compare(s.id)
	switch {
	case s.id.Seq == 0, s.nonce == 0 && s.reserved == nil, s.awaited == 0, used < 0, s.used.Seq >= seqEnd:
		return false
	case s.neverUsed() != (used == 0), s.neverUsed() && s.awaited > 1:
		return false
	}
	for over := math.MaxUint64 - s.awaited + 1; over < s.window(); over++ {
		if word, mask := s.bit(s.awaited + over); *word&mask != 0 {
			return false // the bit of a number above 2^64 - 1
		}
	}
	return true
}

// acceptsReply reports whether c may be the next reply of s in a snapshot.
func (s *session) acceptsReply(c *cached) bool {
	live := s.replies.live()
	return (len(live) == 0 || live[len(live)-1].number < c.number) &&
		c.number >= s.awaited && s.done(c.number) && c.Seq >= s.id.Seq && c.Seq <= s.used.Seq
}

// buildIndexes computes the fields that a snapshot omits, and checks the invariants across sessions: one session per
// key, and no position of the log used twice.
func (t *Table) buildIndexes() error {
	places := make(map[message.SessionID]bool, 2*len(t.slots))
	for _, s := range t.slots {
		if places[s.id] || places[s.used] || t.byClient[s.client] != nil {
			return fmt.Errorf("%w: session %v is there twice", ErrSnapshot, s.id)
		}
		places[s.id], places[s.used] = true, true
		t.byID[s.id], t.byClient[s.client] = s, s
		t.replyBytes += s.replies.bytes
		s.member = t.member(s.client) >= 0
	}
	t.recount()
	if t.occupancy.clients > t.cfg.Sessions && t.members.root == 0 {
		return fmt.Errorf("%w: %d sessions of clients", ErrSnapshot, t.occupancy.clients)
	}
	if t.replyBytes > t.cfg.ReplyBytes {
		return fmt.Errorf("%w: %d reply bytes", ErrSnapshot, t.replyBytes)
	}
	byUse := slices.Clone(t.slots)
	slices.SortFunc(byUse, func(a, b *session) int { return a.used.Compare(b.used) })
	for _, s := range byUse {
		s.linkAfter(t.lru.prev)
	}
	if !t.cfg.Replies {
		t.dropReplies()
	}
	return nil
}

// dropReplies turns an executor's table into a mirror, which does not execute either.
func (t *Table) dropReplies() {
	t.versions, t.results = versions{}, results{}
	for _, s := range t.slots {
		t.replyBytes -= s.replies.dropDownTo(0)
		s.postponed = nil
	}
}
