package kernel_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// history checks what leaves the replicas of TestRandomPolicy against the lemmas of docs/protocol/proof.md.
type history struct {
	t       *testing.T
	members *message.Members
	parents map[message.Point]message.Point // of the proposed blocks
	decided map[message.Seq]message.Point
	signers []signer
}

// signer holds the highest messages that a member has sent.
type signer struct {
	prepare message.Prepare
	commit  message.Commit
	change  message.ViewChange
}

func newHistory(t *testing.T, members *message.Members) *history {
	return &history{
		t: t, members: members, signers: make([]signer, members.Len()),
		parents: map[message.Point]message.Point{}, decided: map[message.Seq]message.Point{},
	}
}

func (h *history) sent(from int, m message.Message) {
	s := &h.signers[from]
	if m, ok := m.(*message.PrePrepare); ok {
		require.EqualValues(h.t, from, h.members.Primary(m.Header.View), "a backup proposes")
		h.parents[message.Point{Seq: m.Header.Seq, Chain: m.Parent.Extend(m.Header.Digest())}] = message.Point{Seq: m.Header.Seq - 1, Chain: m.Parent}
	}
	if from == byzantine {
		return
	}
	switch m := m.(type) {
	case *message.Prepare: // Lemma 2
		require.GreaterOrEqual(h.t, m.View, max(s.prepare.View, s.change.View), "a PREPARE in a view that was left")
		if s.prepare.Sig != nil && s.prepare.View == m.View {
			require.Equal(h.t, s.prepare.Base, m.Base)
			require.True(h.t, h.extends(m.Point(), s.prepare.Point()), "PREPAREs on two chains")
		}
		s.prepare = *m
	case *message.Commit: // Lemma 4
		require.GreaterOrEqual(h.t, m.View, max(s.commit.View, s.change.View), "a COMMIT in a view that was left")
		s.commit = *m
	case *message.ViewChange:
		require.True(h.t, m.View > s.change.View || m.View == s.change.View && m.Rank == s.change.Rank, "a VIEW-CHANGE takes back another")
		require.GreaterOrEqual(h.t, m.Rank.Compare(message.Rank{View: s.commit.View, Seq: s.commit.Seq}), 0, "a VIEW-CHANGE reports less than a COMMIT")
		s.change = *m
	}
}

func (h *history) extends(p, q message.Point) bool {
	for p.Seq > q.Seq {
		p = h.parents[p]
	}
	return p == q
}

// executed checks Theorem 1.
func (h *history) executed(by int, p message.Point) {
	if other, ok := h.decided[p.Seq]; ok {
		require.Equal(h.t, other, p, "replica %d forks", by)
	}
	h.decided[p.Seq] = p
}

// target returns the highest view that a correct member has asked for.
func (h *history) target() message.View {
	return slices.MaxFunc(h.signers, func(a, b signer) int { return int(a.change.View) - int(b.change.View) }).change.View
}
