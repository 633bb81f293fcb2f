package pulls

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// partialAnswer returns a pull of four inherited blocks, and an answer with the first header and three links.
func partialAnswer(h *heir, kind needKind) (*openPull, *message.Blocks) {
	a := &openPull{kind: kind, want: message.Fetch{From: h.Decided(), Want: h.cert.Point(), Bodies: true}}
	h.holder.cfg.AnswerBytes = 1
	m := h.answerTo(sentPull{Fetch: &a.want})
	omitBody(m, 1)
	return a, m
}

// Spec N9, D1: an answer is progress only if it leads from the start of its pull to the goal, and beyond earlier
// answers. Its blocks are protected only if a certificate names that goal.
func TestWhichAnswersAreProgress(t *testing.T) {
	for name, tc := range map[string]struct {
		kind           needKind
		change         func(x *pullState, a *openPull)
		led, protected bool
	}{
		"toward a base":          {needBase, func(*pullState, *openPull) {}, true, true},
		"toward a single vote":   {needVotes, func(*pullState, *openPull) {}, true, false},
		"headers for a NEW-VIEW": {needReported, func(*pullState, *openPull) {}, false, false},
		"from another start":     {needBase, func(_ *pullState, a *openPull) { a.want.From.Chain[0]++ }, false, false},
		"to another digest":      {needBase, func(_ *pullState, a *openPull) { a.want.Want.Chain[0]++ }, false, false},
		"to another seq":         {needBase, func(_ *pullState, a *openPull) { a.want.Want.Seq++ }, false, false},
		"no further than before": {needBase, func(x *pullState, a *openPull) { x.goal, x.reached.Seq = a.want.Want, 1 }, false, false},
		"after another goal":     {needBase, func(x *pullState, _ *openPull) { x.reached.Seq = 1 }, true, true},
	} {
		h := newHeir(t, 4)
		a, m := partialAnswer(h, tc.kind)
		tc.change(&h.pulls.kinds[tc.kind], a)
		last := topOf(&message.Blocks{From: m.From, Blocks: m.Blocks})

		led := h.Clone(h.Env, h.peers).trackProgress(a, m, last) // on a copy, because an answer is progress only once
		h.applyAnswer(a, h.host.Verified(3, m), h.host.Kernel.Advance)

		require.Equal(t, tc.led, led, name)
		require.Equal(t, tc.protected, h.host.Kernel.Footprint().Loose == 0, name)
	}
}

// Spec N9: a vote causes a pull of the highest header that is missing between it and the local chain.
func TestWhichHeaderAVoteLacks(t *testing.T) {
	c := newBackup(t)
	c.host.Learn(c.provenBlockAbove(0, 0))
	learn := func(parent message.Point) message.Point {
		m, p := c.host.Chain(parent, 1, 0)
		c.host.Learn(m)
		return p
	}
	unknown := message.Digest{0xff}
	child := learn(c.Decided())
	orphan := learn(message.Point{Seq: 2, Chain: unknown})
	forked := learn(message.Point{Seq: 1, Chain: unknown})
	misplaced := message.Point{Seq: 3, Chain: child.Chain}
	for name, tc := range map[string]struct{ vote, missing message.Point }{
		"a known chain":              {vote: child},
		"a fork of a decided block":  {vote: forked},
		"an unknown parent":          {orphan, message.Point{Seq: 2, Chain: unknown}},
		"a header of another seq":    {misplaced, misplaced},
		"a point without its digest": {message.Point{Seq: 2}, message.Point{Seq: 2}},
	} {
		p, lacks := c.firstUnknown(tc.vote)

		require.Equal(t, tc.missing.Seq > 0, lacks, name)
		if lacks {
			require.Equal(t, tc.missing, p, name)
		}
	}
}
