package core_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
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

// stableAndAsking returns a replica that has decided a chain, has a stable checkpoint at block 8, and has sent member 2
// an ordinary pull.
func stableAndAsking(t *testing.T, chain []block) *lone {
	r := newLone(t, 4, 3)
	r.decideBlocks(chain...)
	r.receive(0, r.stableAt(chain[7], 0))
	r.hearDecided(2, 100)
	return r
}

func forksLogged(o core.Output) (count int) {
	for _, record := range o.Persist {
		if record.Kind == core.RecordForked {
			count++
		}
	}
	return count
}

// Spec C4, V4: a certificate proves the blocks of its answer, but they are decided only if they continue the decided
// chain. The replica has decided ten blocks of chain a, and has a stable checkpoint at block 8.
func TestProvenBlocksMustContinueTheDecidedChain(t *testing.T) {
	author := newLone(t, 4, 3)
	a, b := author.blocksFromRoot("a", 24), author.blocksFromRoot("b", 24)
	for name, tc := range map[string]struct {
		chain    []block // the last block is certified
		from, to int     // the answer has chain[from:to], and the links of the later blocks
		decided  int
		pulled   int // bodies that are new
		forks    int
	}{
		"the next blocks":                      {chain: a[:16], from: 10, to: 12, decided: 12, pulled: 2},
		"blocks that begin below the window":   {chain: a[:16], from: 4, to: 12, decided: 12, pulled: 2},
		"blocks that are decided":              {chain: a[:16], from: 8, to: 9, decided: 10},
		"blocks that are below the checkpoint": {chain: a[:8], from: 2, to: 4, decided: 10},
		"blocks above a gap":                   {chain: a[:16], from: 11, to: 12, decided: 10, pulled: 1},
		"blocks of a fork":                     {chain: b[:16], from: 10, to: 12, decided: 10, pulled: 2, forks: 1},
	} {
		for proof, attach := range proofKinds {
			t.Run(fmt.Sprintf("%s with %s", proof, name), func(t *testing.T) {
				r := stableAndAsking(t, a[:10])
				m := r.answerOf(tc.chain[tc.from:tc.to], tc.chain[tc.to:], true)
				m.From = tc.chain[tc.from-1].Point
				attach(r, m, tc.chain)

				r.receive(2, m)

				require.Equal(t, a[tc.decided-1].Point, r.progress().Decided)
				require.LessOrEqual(t, r.core.BlocksKnown(), 4, "only blocks 9 to 12 lie in the window")
				require.EqualValues(t, tc.pulled, r.progress().Stats.Pulled)
				require.Equal(t, tc.forks, forksLogged(r.core.Output()))
			})
		}
	}
}

// Spec V4: a replica logs only the first fork, although both certificates of an answer prove one.
func TestOnlyTheFirstForkIsLogged(t *testing.T) {
	r := newLone(t, 4, 3)
	r.decideBlocks(r.block(0, r.root(), "a"))
	r.hearDecided(2, 100)
	other := r.blocksFromRoot("b", 8)
	m := r.answerOf(other, nil, true)
	m.Commit = r.commitCert(0, other[7], 0, 1, 2)
	m.Stable = r.checkpointAfter(other...)

	r.receive(2, m)

	require.Equal(t, 1, forksLogged(r.core.Output()))
}

// Spec N8, N9: an answer may relay the PREPARE of a view's primary, but not that of a backup.
func TestAnswerRelaysOnlyThePrimarysPrepare(t *testing.T) {
	for signer, votes := range map[int]int{0: 1, 1: 0} {
		r := newLone(t, 4, 3)
		r.hearDecided(2, 100)
		chain := r.blocksFromRoot("a", 1)
		m := r.answerOf(chain, nil, false)
		m.Prepare = prepareFor(0, 0, chain[0])
		r.sign(signer, m.Prepare)

		r.receive(2, m)

		require.Equal(t, votes, r.core.Footprint().Votes, "signer %d", signer)
	}
}
