package story

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// sentHistory records what a faulty replica has sent so far.
type sentHistory struct {
	s       *Story
	votes   map[voteKey][]message.Point
	bases   map[message.View]message.Seq
	blocks  map[voteKey][]message.Point
	changes map[message.View]message.ViewChange
	views   map[message.View]message.Digest
	commit  message.Rank // rank of the highest COMMIT
	states  map[message.Seq]message.Digest
}

// voteKey identifies a slot in which a correct replica makes only one statement.
type voteKey struct {
	kind message.Kind
	view message.View
	seq  message.Seq // 0 for votes, because they are cumulative
}

// markLies marks the messages that contradict earlier ones of their sender, are obviously false, or that the simulator
// reports as the work of a Byzantine behaviour.
func (s *Story) markLies() {
	type speaker struct {
		replica int
		epoch   message.Epoch // views begin anew in each
	}
	said := make(map[speaker]*sentHistory)
	for i := range s.Events {
		e := &s.Events[i]
		if e.Kind != sim.EventSend || !s.participants[e.Replica].untrusted {
			continue
		}
		who := speaker{s.identity(e.Replica), epochOf(e.Msg)}
		w := said[who]
		if w == nil {
			w = &sentHistory{
				s: s, votes: make(map[voteKey][]message.Point), bases: make(map[message.View]message.Seq),
				blocks: make(map[voteKey][]message.Point), changes: make(map[message.View]message.ViewChange),
				views: make(map[message.View]message.Digest), states: make(map[message.Seq]message.Digest),
			}
			said[who] = w
		}
		c := s.copies[e.ID]
		lie := cmp.Or(w.check(e.Msg), e.Note)
		c.lie = strings.Join(applying([]phrase{
			{lie != "", lie},
			{c.sender != "", "sent by its behaviour while the process is " + c.sender},
		}), "; ")
	}
}

// epochOf returns the epoch of a message that check compares with others of its view, and otherwise 0.
func epochOf(m message.Message) message.Epoch {
	switch m := m.(type) {
	case *message.PrePrepare:
		return m.Header.Epoch
	case *message.Body:
		return m.Header.Epoch
	case *message.Prepare:
		return m.Epoch
	case *message.Commit:
		return m.Epoch
	case *message.ViewChange:
		return m.Epoch
	case *message.NewView:
		return m.Epoch
	}
	return 0
}

// check records a message and returns what is false about it, or "".
func (w *sentHistory) check(m message.Message) string {
	switch m := m.(type) {
	case *message.PrePrepare:
		return w.block(m.Parent, &m.Header)
	case *message.Body:
		return w.block(m.Parent, &m.Header)
	case *message.Prepare:
		return w.prepare(m)
	case *message.Commit:
		if r := (message.Rank{Epoch: m.Epoch, View: m.View, Seq: m.Seq}); r.Compare(w.commit) > 0 {
			w.commit = r
		}
		return w.vote(m.Kind(), m.View, m.Point())
	case *message.ViewChange:
		return w.change(m)
	case *message.NewView:
		old, ok := w.views[m.View]
		w.views[m.View] = m.BodyDigest()
		if ok && old != m.BodyDigest() {
			return "already sent a different NEW-VIEW for this view"
		}
	case *message.Checkpoint:
		old, ok := w.states[m.Seq]
		w.states[m.Seq] = m.State
		if ok && old != m.State {
			return "already signed a different state for this sequence number"
		}
	case *message.Status:
		if top := w.s.names.highest; m.Tip > top || m.Decided > top || m.Certified > top || m.Stable > top {
			return "claims blocks that were never proposed"
		}
	}
	return ""
}

func (w *sentHistory) prepare(m *message.Prepare) string {
	old, ok := w.bases[m.View]
	w.bases[m.View] = m.Base
	switch {
	case m.Seq < m.Base:
		return "votes below its own base"
	case ok && old != m.Base:
		return fmt.Sprintf("already voted with base %s in this view", seqName(old))
	}
	return w.vote(m.Kind(), m.View, m.Point())
}

func (w *sentHistory) change(m *message.ViewChange) string {
	old, ok := w.changes[m.View]
	w.changes[m.View] = *m
	switch {
	case ok && (old.Rank != m.Rank || old.Chain != m.Chain):
		return "already reported " + w.s.rank(old.Rank, old.Chain) + " for this view"
	case m.Rank.View >= m.View && m.Rank != (message.Rank{}):
		return "reports a certificate from the target view or a later one"
	case m.Rank.Compare(w.commit) < 0 && w.commit.View < m.View:
		return fmt.Sprintf("reports a certificate older than its own COMMIT in view %d", w.commit.View)
	}
	return ""
}

// block records a proposal. A correct primary proposes one block per view and seq.
func (w *sentHistory) block(parent message.Digest, h *message.Header) string {
	n := &w.s.names
	at := voteKey{message.KindPrePrepare, h.View, h.Seq}
	p := message.Point{Seq: h.Seq, Chain: parent.Extend(h.Digest())}
	for _, old := range w.blocks[at] {
		if old != p {
			return fmt.Sprintf("already proposed %s for this view and sequence number", n.of(old))
		}
	}
	w.blocks[at] = append(w.blocks[at], p)
	return ""
}

// vote records a vote. All votes of a correct replica of one kind in one view lie on one chain.
func (w *sentHistory) vote(k message.Kind, v message.View, p message.Point) string {
	n := &w.s.names
	at := voteKey{kind: k, view: v}
	if !n.known(p) && w.s.Missing == 0 {
		return "votes for a block that was never proposed"
	}
	for _, old := range w.votes[at] {
		if n.conflict(old, p) {
			return fmt.Sprintf("already voted for %s in this view", n.of(old))
		}
	}
	w.votes[at] = append(w.votes[at], p)
	return ""
}
