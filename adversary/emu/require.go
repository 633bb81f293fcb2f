package emu

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Sent is a message that the replica sent to one member or, with All, to all others.
type Sent struct {
	All   bool
	To    message.ReplicaID
	Msg   message.Message // shared; do not change it
	Frame []byte          // its encoding
}

// Sent returns the messages that the replica sent and that were neither required nor cleared, oldest first. This
// includes STATUS, which it sends regularly.
func (d *Driver) Sent() []Sent { return d.sent }

// Clear empties the list of sent messages.
func (d *Driver) Clear() { d.sent = nil }

// take removes the first wanted message and its repeats from the list. If there is none, it fails the test with the
// messages that were sent.
func (d *Driver) take(want string, wanted func(message.Message) bool) *Sent {
	d.t.Helper()
	var found *Sent
	var left []Sent
	for i := range d.sent {
		s := d.sent[i]
		if found == nil && wanted(s.Msg) {
			found = &s
		}
		if found == nil || string(s.Frame) != string(found.Frame) {
			left = append(left, s)
		}
	}
	if found == nil {
		d.t.Fatalf("emu: want %s\n%s", want, d.instead())
		return nil
	}
	d.sent = left
	return found
}

// instead describes what the replica did send, and its state.
func (d *Driver) instead() string {
	var b strings.Builder
	b.WriteString("  the replica sent")
	n := 0
	for i := range d.sent {
		if d.sent[i].Msg.Kind() != message.KindStatus {
			fmt.Fprintf(&b, "\n    %s", d.describeSent(&d.sent[i]))
			n++
		}
	}
	if n == 0 {
		b.WriteString(" nothing")
	}
	fmt.Fprintf(&b, "\n  and is %s", d.state())
	return b.String()
}

// Require returns a sent message of this kind, for kinds without a method of their own.
func (d *Driver) Require(k message.Kind) *Sent {
	d.t.Helper()
	return d.take(k.String(), func(m message.Message) bool { return m.Kind() == k })
}

// RequirePrepare requires a PREPARE of this view, from its base to a point.
func (v *View) RequirePrepare(at message.Point) *message.Prepare {
	v.d.t.Helper()
	want := v.prepare(at)
	return v.d.take(v.d.describe(want), func(m message.Message) bool {
		p, ok := m.(*message.Prepare)
		return ok && p.View == want.View && p.Base == want.Base && p.Point() == at
	}).Msg.(*message.Prepare)
}

// RequireCommit requires a COMMIT of this view at a point.
func (v *View) RequireCommit(at message.Point) *message.Commit {
	v.d.t.Helper()
	want := v.commit(at)
	return v.d.take(v.d.describe(want), func(m message.Message) bool {
		c, ok := m.(*message.Commit)
		return ok && c.View == want.View && c.Point() == at
	}).Msg.(*message.Commit)
}

// RequireProposal requires that the replica, as primary of this view, has proposed a block, and returns it. The PREPARE
// that signs it may be for a later block.
func (v *View) RequireProposal() *Block {
	v.d.t.Helper()
	h := v.d.take(fmt.Sprintf("PRE-PREPARE of view %d", v.Number), func(m message.Message) bool {
		p, ok := m.(*message.PrePrepare)
		return ok && p.Header.View == v.Number
	}).Msg.(*message.PrePrepare)
	m := v.d.take("BODY of "+v.d.point(h.Point()), func(m message.Message) bool {
		b, ok := m.(*message.Body)
		return ok && b.Parent == h.Parent && b.Header == h.Header
	}).Msg.(*message.Body)
	return &Block{Point: h.Point(), Parent: m.Parent, Header: m.Header, Raw: m.Raw}
}

// RequireNoVote requires that the replica has sent no other PREPARE or COMMIT than those already required.
func (d *Driver) RequireNoVote() {
	d.t.Helper()
	d.forbid("no vote", func(k message.Kind) bool { return k == message.KindPrepare || k == message.KindCommit })
}

// RequireQuiet requires that the replica has sent nothing except STATUS and messages already required.
func (d *Driver) RequireQuiet() {
	d.t.Helper()
	d.forbid("nothing", func(k message.Kind) bool { return k != message.KindStatus })
}

func (d *Driver) forbid(want string, bad func(message.Kind) bool) {
	d.t.Helper()
	for i := range d.sent {
		if bad(d.sent[i].Msg.Kind()) {
			d.t.Fatalf("emu: want %s\n%s", want, d.instead())
		}
	}
}

// RequireDecided requires that the replica has decided a point and passed it to the application.
func (d *Driver) RequireDecided(at message.Point) {
	d.t.Helper()
	if got, ok := d.decided[at.Seq]; !ok || got != at.Chain {
		d.t.Fatalf("emu: want %s decided\n%s", d.point(at), d.instead())
	}
}

// RequireUndecided requires that the replica has decided nothing at a sequence number.
func (d *Driver) RequireUndecided(seq message.Seq) {
	d.t.Helper()
	if got, ok := d.decided[seq]; ok {
		d.t.Fatalf("emu: want nothing decided at %d, and it is %s", seq, d.digest(got))
	}
}

// RequireCheckpoint requires a CHECKPOINT at a sequence number (spec C1).
func (d *Driver) RequireCheckpoint(seq message.Seq) *message.Checkpoint {
	d.t.Helper()
	return d.take(fmt.Sprintf("CHECKPOINT at %d", seq), func(m message.Message) bool {
		c, ok := m.(*message.Checkpoint)
		return ok && c.Seq == seq
	}).Msg.(*message.Checkpoint)
}

// RequireFetch requires a pull of blocks up to a point, and returns it with its recipient: only that member's answer
// counts (spec N9).
func (d *Driver) RequireFetch(want message.Point) *Sent {
	d.t.Helper()
	return d.take("FETCH of "+d.point(want), func(m message.Message) bool {
		f, ok := m.(*message.Fetch)
		return ok && f.Want == want
	})
}

// RequireEvidence requires that the replica has found valid evidence against a member (spec E1).
func (d *Driver) RequireEvidence(culprit message.ReplicaID) *message.Evidence {
	d.t.Helper()
	for _, e := range d.evidence {
		if e.Culprit != culprit {
			continue
		}
		if _, err := d.door.Evidence(e); err != nil {
			d.t.Fatalf("emu: the replica's evidence against %d is invalid: %v", culprit, err)
		}
		return e
	}
	d.t.Fatalf("emu: want a proof against %d, there are %d against others\n%s", culprit, len(d.evidence), d.instead())
	return nil
}

// RequireNoEvidence requires that the replica has found no evidence.
func (d *Driver) RequireNoEvidence() {
	d.t.Helper()
	for _, e := range d.evidence {
		d.t.Fatalf("emu: want no proof, and there is one of kind %d against %d", e.Kind, e.Culprit)
	}
}

// RequireStopped requires that the replica has stopped permanently with an error that matches target in errors.As, such
// as new(*core.ForkedError) (spec C2, V4).
func (d *Driver) RequireStopped(target any) {
	d.t.Helper()
	if d.fault == nil || !errors.As(d.fault, target) {
		name := strings.Replace(fmt.Sprintf("%T", target), "*kernel.", "*core.", 1) // callers know only the alias
		d.t.Fatalf("emu: want the replica stopped by %s\n%s", name, d.instead())
	}
}

// RequireRefused requires that the validator rejects a message on the link of a member.
func (d *Driver) RequireRefused(from message.ReplicaID, m message.Message) {
	d.t.Helper()
	if err := d.Deliver(from, m); err == nil || errors.Is(err, ErrDown) {
		d.t.Fatalf("emu: want %s from %d refused: %v", d.describe(m), from, err)
	}
}
