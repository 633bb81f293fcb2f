package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// still returns a run of four replicas, the last of them Byzantine, before its first event.
func still() *World {
	w := &World{sc: Scenario{Replicas: 4, Byzantine: []Liar{{Replica: 3, Behaviour: "silent"}}}.withDefaults(), now: clock.At(1), marks: map[string]uint64{}}
	w.build(Seed(1))
	return w
}

// grow builds a chain of three blocks in view 0, and a fork on each of the first two.
func grow(o *oracle) (chain []message.Point, fork [2]message.Point) {
	at := o.w.root
	add := func(up message.Point, size uint32) message.Point {
		h := message.Header{Seq: up.Seq + 1, PayloadSize: size}
		o.recordParent(up.Chain, &h)
		return message.Point{Seq: h.Seq, Chain: up.Chain.Extend(h.Digest())}
	}
	chain = append(chain, at)
	for i := range 3 {
		at = add(at, 0)
		chain = append(chain, at)
		if i < 2 {
			fork[i] = add(at, 1)
		}
	}
	return chain, fork
}

// A decision needs COMMITs from three of four replicas in one view, for the block or for blocks that extend it.
func TestDecisionsAreBacked(t *testing.T) {
	w := still()
	o := w.oracle
	chain, fork := grow(o)
	commit := func(id message.ReplicaID, v message.View, p message.Point) {
		o.recordVotes(&message.Commit{View: v, Seq: p.Seq, Chain: p.Chain, Signer: id})
	}
	commit(0, 1, chain[2])
	commit(1, 1, chain[3])
	commit(2, 1, fork[0]) // conflicts with chain[2]
	commit(2, 0, chain[2])
	commit(0, 1, chain[3])
	require.True(t, o.hasCommitQuorum(chain[1]))
	require.False(t, o.hasCommitQuorum(chain[2]), "two in view 1, one in view 0")
	o.recordVotes(&message.CommitCert{View: 1, Seq: 2, Chain: chain[2].Chain, Votes: []message.CertVote{{Signer: 3, Seq: 3}}})
	require.True(t, o.hasCommitQuorum(chain[2]), "the liar's vote came in a certificate")
	require.False(t, o.hasCommitQuorum(chain[3]), "and says no more than that")

	o.checkCommitQuorum(w.hosts[0], chain[2])
	require.Nil(t, w.failure)
	o.checkCommitQuorum(w.hosts[0], chain[3])
	require.Equal(t, "I4", w.failure.Oracle)
}

// A vote above its base must be for a block that the view's primary has signed.
func TestVotesAreForProposals(t *testing.T) {
	o := still().oracle
	chain, fork := grow(o)
	vote := func(v message.View, p message.Point) string {
		return o.checkProposal(&message.Prepare{View: v, Seq: p.Seq, Chain: p.Chain, Signer: 1})
	}
	require.NotEmpty(t, vote(0, chain[1]), "nothing is signed")
	o.recordVotes(&message.Prepare{Seq: 2, Chain: chain[2].Chain, Signer: 2})
	require.NotEmpty(t, vote(0, chain[1]), "by the primary")
	o.recordVotes(&message.Prepare{Seq: 2, Chain: chain[2].Chain, Signer: 0})
	require.Empty(t, vote(0, chain[1]))
	require.NotEmpty(t, vote(0, fork[0]))
	require.NotEmpty(t, vote(4, chain[1]), "a block of another view")
	require.Empty(t, vote(4, chain[0]), "the base is nobody's proposal")
}

// A replica may leave a view only for a valid reason, and must leave it for some (V1, V6, R2).
func TestViewsAreLeftForAReason(t *testing.T) {
	w := still()
	o, h := w.oracle, w.hosts[1]
	x := o.received[1]
	told := func(from message.ReplicaID, m message.Message) { o.onMessage(h, from, m) }
	left := func(v message.View, send ...message.Message) string {
		out := &core.Output{}
		for _, m := range send {
			out.Send = append(out.Send, core.Outgoing{All: true, Msg: m})
		}
		return x.checkLeave(h, v, out)
	}
	require.NotEmpty(t, left(1))
	told(3, &message.Suspect{View: 0, Signer: 3})
	require.NotEmpty(t, left(1), "f is not weak")
	told(2, &message.Leave{View: 1, Suspects: []message.Suspect{{View: 0, Signer: 2}}})
	require.Empty(t, left(1))
	x.endTurn(h)
	require.NotEmpty(t, left(1), "what was passed on counts when it comes")
	told(2, &message.Suspect{View: 0, Signer: 2})
	require.Empty(t, left(1))
	x.endTurn(h)
	w.now = w.now.Add(h.core.Status().Timeout + 1)
	require.NotEmpty(t, left(1), "a SUSPECT counts for one timeout")
	require.NotEmpty(t, x.checkSuspectEntry(&message.Suspect{View: 1, Signer: 1}), "nobody waits for view 1")

	proof := &message.Evidence{Kind: message.EvidencePrepareFork, Culprit: 0, First: &message.Prepare{View: 0}}
	require.Empty(t, left(1, &message.Leave{View: 1, Proof: proof}))
	require.NotEmpty(t, left(2, &message.Leave{View: 2, Proof: proof}))

	require.Empty(t, x.checkFollow(h))
	told(0, &message.ViewChange{View: 1, Signer: 0})
	require.Empty(t, left(1), "a resignation")
	require.Empty(t, x.checkFollow(h))
	told(2, &message.ViewChange{View: 2, Signer: 2})
	require.NotEmpty(t, x.checkFollow(h), "weak power is gone")
	told(3, &message.Leave{Changes: []message.ViewChange{{View: 1, Signer: 3}}})
	require.Empty(t, x.checkSuspectEntry(&message.Suspect{View: 1, Signer: 1}))
}

// A replica must notice when a quorum of correct replicas has voted for a block that it has accepted.
func TestVotesAreCounted(t *testing.T) {
	w := still()
	o, h := w.oracle, w.hosts[1]
	x := o.received[1]
	chain, fork := grow(o)
	x.state.Tip = chain[2]
	counts := func(known message.Seq) string { return x.checkQuorum(o, h, x.commits, 0, known, "") }
	for i, p := range []message.Point{chain[2], chain[1], chain[2]} {
		require.Empty(t, counts(0))
		o.onMessage(h, 0, &message.Commit{Seq: p.Seq, Chain: p.Chain, Signer: message.ReplicaID(i)})
	}
	require.NotEmpty(t, counts(0))
	require.Empty(t, counts(1), "two of them go on to the second block")
	x.commits[0].at = fork[0]
	require.Empty(t, counts(0), "another chain")
	x.commits[0].at = chain[3]
	require.Empty(t, counts(0), "headers are missing")
}

// A replica that has caught up beyond its tip must accept the next block of its view (N1).
func TestCaughtUpAccepts(t *testing.T) {
	w := still()
	o, h := w.oracle, w.hosts[1]
	x := o.received[1]
	chain, fork := grow(o)
	for _, p := range chain[:3] {
		o.chain[p.Seq] = p.Chain
	}
	x.state.Tip, h.app.seq = chain[1], 2
	x.nextBlock = vote{at: chain[3], base: 2}
	require.Empty(t, x.checkAccept(o, h, 2), "its primary has not signed it")
	o.onMessage(h, 0, &message.Prepare{Seq: 3, Chain: chain[3].Chain})
	require.NotEmpty(t, x.checkAccept(o, h, 2))
	require.Empty(t, x.checkAccept(o, h, 3), "it is decided")
	x.state.Tip = fork[0]
	require.Empty(t, x.checkAccept(o, h, 2), "its tip is not what was decided")
	x.state.Tip, x.changes[1] = chain[1], 1
	require.Empty(t, x.checkAccept(o, h, 2), "it has left the view")
}
