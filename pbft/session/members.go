package session

import (
	"encoding/binary"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// membership is the replicated state of the members (spec G4).
type membership struct {
	current *message.Members // nil unless the Config comes from Agreed
	root    message.Seq      // the last block of the previous epoch, or 0
	next    *message.Members // nil unless a change has been executed in this epoch
	end     message.Seq      // the last block of this epoch, if next is set

	// The steps that have begun this epoch and that end it. Each is zero if that change has no plan (spec G15).
	began, ending message.StepID
}

// changed reports whether any change has been executed. Until then the table's encoding and digest have no members.
func (m *membership) changed() bool { return m.root > 0 || m.next != nil }

// Members returns the members of the block that is being executed, or else of the next block. It returns nil unless the
// table's Config comes from Agreed.
func (t *Table) Members() *message.Members { return t.members.current }

// Began returns the step of a plan that has begun the epoch of Members, or the zero StepID (spec G15).
func (t *Table) Began() message.StepID { return t.members.began }

// Ends returns the last block of an epoch and the members that follow it. It returns 0 and nil if no change has been
// executed in that epoch, or if the table has passed the next one too (spec G5).
func (t *Table) Ends(epoch message.Epoch) (end message.Seq, next *message.Members) {
	switch m := &t.members; {
	case !m.changed():
	case m.current.Epoch() == epoch:
		return m.end, m.next
	case m.current.Epoch() == epoch+1:
		return m.root, m.current
	}
	return 0, nil
}

// judgeChange lets the first change of an epoch take effect. Its signatures and its members are part of the block's
// validity, so they are not checked again (spec G3). A step must continue the plan that has begun the epoch (spec G15).
func (t *Table) judgeChange(r *message.Request) Verdict {
	m := &t.members
	epoch, _ := r.Changes()
	if m.current == nil || t.level < message.ChangeLevel || m.next != nil || epoch != m.current.Epoch()+1 {
		return Refused
	}
	if r.Type == message.RequestStep && (t.level < message.PlanLevel || !r.Step().Follows(m.began)) {
		return Refused
	}
	return Noted
}

// change executes a change in block seq, and so fixes the end of the epoch (spec G5).
func (t *Table) change(seq message.Seq, r *message.Request) {
	m := &t.members
	if c, _, err := r.Change(); err == nil {
		if next, err := message.NewMembers(m.current.Epoch()+1, c.To); err == nil { // no valid block has another change
			m.next, m.end = next, message.EpochEnd(seq, t.cfg.cluster.interval)
			m.ending = c.Step
		}
	}
}

// EndBlock must be called once all requests of block seq have been applied. After the last block of an epoch it passes
// to the next members (spec G12). Execute calls it itself.
func (t *Table) EndBlock(seq message.Seq) {
	m := &t.members
	if m.next == nil || seq < m.end {
		return
	}
	*m = membership{current: m.next, root: m.end, began: m.ending}
	for _, s := range t.slots {
		was := s.member
		s.member = t.member(s.client) >= 0
		if !was {
			s.offer = Offer{} // a snapshot has no offers of clients, so they must not count
		}
	}
	t.periods.ticked = nil
	t.recount()
	if v := &t.versions; v.members != nil {
		v.members, v.stale = m.current, true
	}
}

// append appends the state of the members.
func (m *membership) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(m.root)), uint64(m.end))
	for _, members := range []*message.Members{m.current, m.next} {
		var flat []byte
		if members != nil {
			flat = members.AppendFlat(nil)
		}
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(flat))), flat...)
	}
	return b
}

// read reads what append has appended.
func (m *membership) read(r *reader) (err error) {
	m.root, m.end = message.Seq(r.uint64()), message.Seq(r.uint64())
	current, next := r.next(uint64(r.uint32())), r.next(uint64(r.uint32()))
	if m.current, err = message.ParseMembers(current); err == nil && len(next) > 0 {
		m.next, err = message.ParseMembers(next)
	}
	switch {
	case err != nil, !m.changed(), max(m.root, m.end) >= seqEnd, (m.root == 0) != (m.current.Epoch() == 0):
	case m.next == nil && m.end == 0, m.next != nil && m.end > m.root && m.next.Epoch() == m.current.Epoch()+1:
		return nil
	}
	return fmt.Errorf("%w: members", ErrSnapshot)
}

// appendSteps appends the state that the members have from message.PlanLevel on.
func (m *membership) appendSteps(b []byte) []byte {
	for _, s := range []message.StepID{m.began, m.ending} {
		b = binary.BigEndian.AppendUint32(append(b, s.Plan[:]...), s.Index)
	}
	return b
}

// readSteps reads what appendSteps has appended.
func (m *membership) readSteps(r *reader) {
	for _, s := range []*message.StepID{&m.began, &m.ending} {
		copy(s.Plan[:], r.next(uint64(len(s.Plan))))
		s.Index = r.uint32()
	}
}
