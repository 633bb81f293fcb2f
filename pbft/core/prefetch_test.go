package core_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pulled returns the start of each range of blocks that replica i has pulled, by member.
func (s *script) pulled(i int) map[message.ReplicaID][]message.Seq {
	list := map[message.ReplicaID][]message.Seq{}
	for _, o := range s.hosts[i].sent {
		if m, ok := o.Msg.(*message.Fetch); ok {
			list[o.To] = append(list[o.To], m.From.Seq)
		}
	}
	return list
}

// Spec N9: replica 3 was offline for 15 checkpoint intervals. It pulls different ranges from all backups in parallel.
func TestAwayAsksAllAtOneTime(t *testing.T) {
	s := play(t, "new n=4 interval=2", "cut 0,1,2|3", "load 0 every=10ms in=300ms", "expect 0,1,2 decided=30", "heal", "mute *->3 BLOCKS",
		"run in=1s who=3 fetches=6")
	require.Equal(t, map[message.ReplicaID][]message.Seq{1: {0, 2, 4, 6, 8}, 2: {1, 3, 5, 7}}, s.pulled(3),
		"single blocks until their size is known, and none from the primary")
	s.play(t, "unmute", "run in=2s who=3 executed=30")
}

// Spec N9: a pull may name its start by the seq alone. A lagging replica therefore prefetches the blocks above the
// stable checkpoint too, and pulls each block once.
func TestAwayAsksForTheNewestToo(t *testing.T) {
	s := play(t, "new n=4 interval=8", "cut 0,1,2|3", "load 0 every=10ms in=200ms", "expect 0,1,2 decided=20! stable=16!", "heal",
		"run in=1s who=3 executed=20")
	require.Equal(t, map[message.ReplicaID][]message.Seq{1: {0, 2, 4, 6, 8}, 2: {1, 3, 5, 7, 16}}, s.pulled(3))

	s = play(t, "new n=4 interval=2", "cut 0,1,2|3", "load 0 every=10ms in=300ms", "heal", "run in=1s who=3 executed=30")
	require.EqualValues(t, 9+10, s.hosts[3].core.Status().Stats.Fetches, "nine single blocks, and then each interval once")
}

// Spec N9: a member that answers no pull is asked less and less often, and does not delay catching up.
func TestAwayAmongSilence(t *testing.T) {
	s := play(t, "new n=4 interval=2", "cut 0,1,2|3", "load 0 every=10ms in=800ms", "heal", "mute 1->3 BLOCKS", "run in=3s who=3 executed=80")
	n := s.pulled(3)
	require.Less(t, 3*len(n[1]), len(n[0])+len(n[2]))
}

// A member that answers at once, but without a proof, is asked no more often than a silent one (spec N9).
func TestAnswersWithoutProofDoNotCount(t *testing.T) {
	s := play(t, "new n=4 interval=2", "cut 0,1,2|3", "load 0 every=10ms in=800ms", "heal")
	s.mute = append(s.mute, func(from, to int, m message.Message) bool {
		if b, ok := m.(*message.Blocks); ok && from == 1 && len(s.pulled(3)[1]) < 200 {
			b.Stable, b.Commit, b.Links = nil, nil, nil
		}
		return false
	})
	s.play(t, "run in=3s who=3 executed=80")
	n := s.pulled(3)
	require.Less(t, 3*len(n[1]), len(n[0])+len(n[2]))
}

// Spec N9: however many members are silent, their unanswered pulls do not reduce what is asked of the others.
func TestSilenceTakesNoRoom(t *testing.T) {
	require.Equal(t, slices.Repeat([]int{9}, 20), core.AskedInVain(25, 20))
}

// Spec N9: an answer holds only a few large blocks. The following pulls ask for adjacent ranges of that size, and not
// for the starts of later intervals.
func TestLongBlocksAhead(t *testing.T) {
	answer := func(from message.Seq, bytes int) *message.Blocks { // an answer holds at most 1000 bytes
		m := &message.Blocks{From: message.Point{Seq: from}, Links: make([]message.Digest, core.HeldInterval-4-from)}
		at := m.From
		for i := range message.Seq(4) {
			h := message.Header{Seq: from + i + 1}
			m.Blocks = append(m.Blocks, message.BlockData{Header: h, Raw: make([]byte, bytes/4), Payload: &message.Payload{}})
			at = message.Point{Seq: h.Seq, Chain: at.Chain.Extend(h.Digest())}
		}
		m.Stable = &message.CheckpointCert{CheckpointBody: message.CheckpointBody{Seq: core.HeldInterval, Chain: message.Fold(at.Chain, m.Links)}}
		return m
	}
	require.Equal(t, [][2]message.Seq{{4, 9}, {9, 14}, {14, 19}}, core.AskedAhead(answer(0, 800))[:3])
	require.Equal(t, [][2]message.Seq{{4, 14}, {14, 24}, {24, 34}}, core.AskedAhead(answer(0, 400))[:3], "more would have fitted into this one")
	require.Equal(t, [][2]message.Seq{{0, 5}, {5, 6}, {10, 15}}, core.AskedAhead(answer(6, 800))[:3], "nothing twice")
	require.Equal(t, [][2]message.Seq{{0, 1}, {1, 2}, {2, 3}}, core.AskedAhead()[:3], "the size of blocks is unknown")
}

// Spec N9: a replica stores only prefetched blocks that a certificate proves, and at most 64 MiB of them.
func TestBlocksAheadAreProved(t *testing.T) {
	answer := func(from message.Seq, bytes int) *message.Blocks {
		m := &message.Blocks{From: message.Point{Seq: from}}
		b := message.BlockData{Header: message.Header{Seq: from + 1}, Raw: make([]byte, bytes)}
		b.Payload = &message.Payload{Raw: b.Raw}
		m.Blocks = append(m.Blocks, b)
		m.Stable = &message.CheckpointCert{CheckpointBody: message.CheckpointBody{Seq: from + 1, Chain: m.From.Chain.Extend(b.Header.Digest())}}
		return m
	}
	require.Equal(t, 5, core.HeldAhead(answer(3, 5)))
	require.Equal(t, 5, core.HeldAhead(answer(3, 5), answer(3, 5)), "twice the same")
	for what, spoil := range map[string]func(m *message.Blocks){
		"no certificate":      func(m *message.Blocks) { m.Stable = nil },
		"one of other blocks": func(m *message.Blocks) { m.Stable.Chain[0]++ },
		"a body is missing":   func(m *message.Blocks) { m.Blocks[0].Payload = nil },
		"no blocks":           func(m *message.Blocks) { m.Blocks = nil },
		"out of reach":        func(m *message.Blocks) { *m = *answer(9*core.HeldInterval, 5) },
	} {
		m := answer(3, 5)
		spoil(m)
		require.Zero(t, core.HeldAhead(m), what)
	}
	var flood []*message.Blocks
	for i := range message.Seq(40) {
		flood = append(flood, answer(i, 4<<20))
	}
	require.Equal(t, 64<<20, core.HeldAhead(flood...))

	parsed := answer(3, 5)
	parsed.Blocks[0].Payload.Requests = make([]message.Request, 1)
	require.Greater(t, core.HeldAhead(parsed), 100, "parsed requests count too")
}
