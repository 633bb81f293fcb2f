package core_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pullKinds has each way in which a replica comes to ask member 2 for the blocks from the root to end.
var pullKinds = map[string]struct {
	ask    func(r *lone, end block)
	bodies bool
}{
	"an ordinary pull": {bodies: true, ask: func(r *lone, _ block) {
		r.hearDecided(2, 100)
	}},
	"a range": {bodies: true, ask: func(r *lone, _ block) {
		r.hearDecided(1, 100)
		r.hearDecided(2, 100)
	}},
	"inherited blocks": {ask: func(r *lone, end block) {
		r.receive(2, &message.Status{Tip: end.Seq})
		r.enterWithBase(1, end)
		r.letPass(100 * clock.Millisecond)
	}},
}

// proofKinds has each kind of certificate that an answer can carry. Each function attaches a valid one for the last
// block of a chain.
var proofKinds = map[string]func(r *lone, m *message.Blocks, chain []block){
	"a CC": func(r *lone, m *message.Blocks, chain []block) {
		m.Commit = r.commitCert(0, chain[len(chain)-1], 0, 1, 2)
	},
	"a CC with the most links": func(r *lone, m *message.Blocks, chain []block) {
		b := chain[len(chain)-1]
		links := make([]message.Digest, 4*r.w.cfg.Interval)
		voted := pointAt(b.Seq+message.Seq(len(links)), message.Fold(b.Chain, links))
		m.Commit = r.commitCert(0, voted, 0, 1, 2)
		m.Commit.Seq, m.Commit.Chain, m.Commit.Links = b.Seq, b.Chain, links
	},
	"a stable checkpoint": func(r *lone, m *message.Blocks, chain []block) {
		m.Stable = r.checkpointAfter(chain...)
	},
}

// answerOf returns an answer without a certificate that has blocks above the root, and then the links of further ones.
func (r *lone) answerOf(blocks, linked []block, bodies bool) *message.Blocks {
	m := &message.Blocks{From: r.w.root}
	for _, b := range blocks {
		d := message.BlockData{Header: b.body.Header}
		if bodies {
			d.Raw = b.body.Raw
		}
		m.Blocks = append(m.Blocks, d)
	}
	for _, b := range linked {
		m.Links = append(m.Links, b.body.Header.Digest())
	}
	return m
}

// Spec C4, N9: the certificate in an answer decides the answer's blocks only if they and the links lead to its point.
// A faulty member can attach any valid certificate to blocks of its choice.
func TestCertificateDecidesOnlyTheBlocksThatLeadToIt(t *testing.T) {
	author := newLone(t, 4, 3)
	a, b := author.blocksFromRoot("a", 24), author.blocksFromRoot("b", 24)
	for name, tc := range map[string]struct {
		blocks, linked []block
		certified      []block
		decided        message.Seq
	}{
		"its own blocks":                 {a[:16], nil, a[:16], 16},
		"its own blocks and links":       {a[:8], a[8:16], a[:16], 8},
		"other blocks":                   {a[:16], nil, b[:16], 0},
		"other blocks and links":         {a[:8], a[8:16], b[:16], 0},
		"other blocks and its own links": {a[:8], b[8:16], b[:16], 0},
		"other blocks that end below it": {a[:16], nil, b[:24], 0},
		"other blocks that end above it": {a[:16], nil, b[:8], 0},
		"blocks that extend it":          {a[:16], nil, a[:8], 0},
		"blocks without their links":     {a[:16], nil, a[:24], 0},
	} {
		for pull, kind := range pullKinds {
			for proof, attach := range proofKinds {
				t.Run(fmt.Sprintf("%s/%s with %s", pull, proof, name), func(t *testing.T) {
					r := newLone(t, 4, 3)
					kind.ask(r, a[15])
					m := r.answerOf(tc.blocks, tc.linked, kind.bodies)
					attach(r, m, tc.certified)

					r.receive(2, m)
					r.finishTurn()

					require.NoError(t, r.fault)
					require.Equal(t, tc.decided, r.progress().Decided.Seq)
					r.requireValidCommitCerts()
				})
			}
		}
	}
}
