package pulls

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/ranges"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// heldInterval is the checkpoint interval that heldAhead, askedAhead and askedInVain use.
const heldInterval = 128

// heldAhead returns how many bytes of the given answers a replica without decided blocks stores.
func heldAhead(list ...*message.Blocks) int {
	a := prefetch{active: true}
	for _, m := range list {
		a.store(m, message.Verified{}, 0, heldInterval)
	}
	return a.bytes()
}

// askedAhead returns the ranges that such a replica pulls next if nobody answers.
func askedAhead(list ...*message.Blocks) (asked [][2]message.Seq) {
	a := prefetch{active: true, interval: 128, answerMax: 1000, pulls: make([]rangePull, 3*ranges.PerMember)}
	for _, m := range list {
		a.store(m, message.Verified{}, 0, heldInterval)
	}
	for i := range len(a.pulls) {
		from, to := a.nextRange(0, heldInterval, clock.At(1))
		a.notePull(i%3, from, message.Point{Seq: to}, clock.At(1), clock.Second)
		asked = append(asked, [2]message.Seq{from, to})
	}
	return asked
}

// askedInVain returns the number of pulls in each round if none of the members answers.
func askedInVain(members, rounds int) (asked []int) {
	a := prefetch{active: true, interval: 128, answerMax: 1000, pulls: make([]rangePull, members*ranges.PerMember)}
	for round := range rounds {
		now, n := clock.At(int64(1+round)*int64(1000*clock.Second)), 0
		for a.fits(1<<20, now) {
			from, to := a.nextRange(0, heldInterval, now)
			i := a.nextMember(func(int) bool { return true }, now)
			if from == to || i < 0 {
				break
			}
			a.notePull(i, from, message.Point{Seq: to}, now, clock.Second)
			n++
		}
		asked = append(asked, n)
	}
	return asked
}

// Spec N9: however many members are silent, their unanswered pulls do not reduce what is asked of the others.
func TestSilenceTakesNoRoom(t *testing.T) {
	require.Equal(t, slices.Repeat([]int{9}, 20), askedInVain(25, 20))
}

// Spec N9: an answer holds only a few large blocks. The following pulls ask for adjacent ranges of that size, and not
// for the starts of later intervals.
func TestLongBlocksAhead(t *testing.T) {
	answer := func(from message.Seq, bytes int) *message.Blocks { // an answer holds at most 1000 bytes
		m := &message.Blocks{From: message.Point{Seq: from}, Links: make([]message.Digest, heldInterval-4-from)}
		at := m.From
		for i := range message.Seq(4) {
			h := message.Header{Seq: from + i + 1}
			m.Blocks = append(m.Blocks, message.BlockData{Header: h, Raw: make([]byte, bytes/4), Payload: &message.Payload{}})
			at = message.Point{Seq: h.Seq, Chain: at.Chain.Extend(h.Digest())}
		}
		m.Stable = &message.CheckpointCert{Seq: heldInterval, Chain: message.Fold(at.Chain, m.Links)}
		return m
	}
	require.Equal(t, [][2]message.Seq{{4, 9}, {9, 14}, {14, 19}}, askedAhead(answer(0, 800))[:3])
	require.Equal(t, [][2]message.Seq{{4, 14}, {14, 24}, {24, 34}}, askedAhead(answer(0, 400))[:3], "more would have fitted into this one")
	require.Equal(t, [][2]message.Seq{{0, 5}, {5, 6}, {10, 15}}, askedAhead(answer(6, 800))[:3], "nothing twice")
	require.Equal(t, [][2]message.Seq{{0, 1}, {1, 2}, {2, 3}}, askedAhead()[:3], "the size of blocks is unknown")
}

// Spec N9: a replica stores only prefetched blocks that a certificate proves, and at most 64 MiB of them.
func TestBlocksAheadAreProved(t *testing.T) {
	answer := func(from message.Seq, bytes int) *message.Blocks {
		m := &message.Blocks{From: message.Point{Seq: from}}
		b := message.BlockData{Header: message.Header{Seq: from + 1}, Raw: make([]byte, bytes)}
		b.Payload = &message.Payload{Raw: b.Raw}
		m.Blocks = append(m.Blocks, b)
		m.Stable = &message.CheckpointCert{Seq: from + 1, Chain: m.From.Chain.Extend(b.Header.Digest())}
		return m
	}
	require.Equal(t, 5, heldAhead(answer(3, 5)))
	require.Equal(t, 5, heldAhead(answer(3, 5), answer(3, 5)), "twice the same")
	for what, spoil := range map[string]func(m *message.Blocks){
		"no certificate":      func(m *message.Blocks) { m.Stable = nil },
		"one of other blocks": func(m *message.Blocks) { m.Stable.Chain[0]++ },
		"a body is missing":   func(m *message.Blocks) { m.Blocks[0].Payload = nil },
		"no blocks":           func(m *message.Blocks) { m.Blocks = nil },
		"out of reach":        func(m *message.Blocks) { *m = *answer(9*heldInterval, 5) },
	} {
		m := answer(3, 5)
		spoil(m)
		require.Zero(t, heldAhead(m), what)
	}
	var flood []*message.Blocks
	for i := range message.Seq(40) {
		flood = append(flood, answer(i, 4<<20))
	}
	require.Equal(t, 64<<20, heldAhead(flood...))

	parsed := answer(3, 5)
	parsed.Blocks[0].Payload.Requests = make([]message.Request, 1)
	require.Greater(t, heldAhead(parsed), 100, "parsed requests count too")
}
