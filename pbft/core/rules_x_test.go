package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec N1, X1: the primary orders the same opening in three blocks. The backups vote for all of them, and execute the
// request once.
func TestDuplicateIsVotedForAndExecutedOnce(t *testing.T) {
	s := play(t, "new n=4 byz=0", "byz 0 propose on=root op=a", "byz 0 propose on=a op=a", "byz 0 propose on=a' op=a", "byz 0 PREPARE at=a''", "run",
		"expect 1,2,3 executed=3 view=0!")
	require.Equal(t, 1, s.hosts[1].table.Len())
}

// Spec N1: backups also vote for a request that they have already executed. Voters' states differ, so only execution
// may reject duplicates.
func TestDuplicateOfAnExecutedRequestIsVotedFor(t *testing.T) {
	play(t, "new n=4 byz=0", "byz 0 propose on=root op=a", "byz 0 PREPARE at=a", "run", "expect 1,2,3 executed=1", "byz 0 propose on=a op=a",
		"byz 0 PREPARE at=a'", "run", "expect 1,2,3 executed=2 view=0!")
}

// Spec X1: a request whose outcome is known is left to the executor to answer.
func TestKnownOutcomeIsAnswered(t *testing.T) {
	s := play(t, "new n=4", "submit 0 a", "run")
	h := s.hosts[1]
	h.submit("a")
	require.Len(t, h.core.Output().Answer, 1, "executed")
	s.operate(1, "b", message.SessionID{Seq: 1}, 1)
	require.Len(t, h.core.Output().Answer, 1, "not the session's key: expired")
	s.operate(1, "a", message.SessionID{Seq: 1}, 1)
	require.Empty(t, h.core.Output().Answer, "to be executed")
	require.Equal(t, 1, h.core.Status().Pending)
}

// Spec X1: a lagging replica does not answer that a session has expired if the session names a block that it has not
// executed, within its window or beyond it.
func TestLaggingReplicaCallsNoSessionExpired(t *testing.T) {
	s := play(t, "new n=4 interval=2", "submit 0 a", "run")
	for _, seq := range []message.Seq{2, 3, 5, 1000} {
		s.operate(1, "b", message.SessionID{Seq: seq}, 1)
		require.Empty(t, s.hosts[1].core.Output().Answer, "session of block %d", seq)
	}
}

// Spec X1: a replica holds one pending opening per key.
func TestOnePendingOpeningPerKey(t *testing.T) {
	s := play(t, "new n=4", "mute 1->*", "submit 1 a")
	s.hosts[1].submit("a2")
	o := s.hosts[1].core.Output()
	require.Len(t, o.Busy, 1)
	require.Equal(t, 1, s.hosts[1].core.Status().Pending)
}

// Spec X1: requests of one session arrive out of order and repeatedly at different replicas. Each is executed once.
func TestNumbersInAnyOrder(t *testing.T) {
	s := play(t, "new n=4 interval=16", "submit 0 a", "run")
	for i, number := range []uint64{3, 1, 4, 2, 3, 1} {
		s.operate(i%4, "a", message.SessionID{Seq: 1}, number)
	}
	s.play(t, "run", "run in=1s", "expect all pending=0! view=0!")
	for _, h := range s.hosts {
		for number := range uint64(4) {
			require.True(t, h.table.Executed(message.SessionID{Seq: 1}, number+1))
		}
		require.Equal(t, s.hosts[0].state, h.state)
	}
	require.LessOrEqual(t, len(s.hosts[0].written(core.RecordBlock)), 7)
}

// Spec X7: a block is executed only if a restart could prove it decided. A faulty peer sends a lagging replica a CC
// with the maximum number of links, then the headers below it, and then a few bodies.
func TestExecutedBlocksAreProven(t *testing.T) {
	s := play(t, "new n=4 interval=4 byz=3", "mute 3->* STATUS", "cut 0,1,3|2", "submit 0 a b c d e f g h i j k l", "run", "submit 0 m n o p q r s t", "run", "submit 0 u v w x", "run")
	top := s.hosts[0].core.Status().Decided
	require.GreaterOrEqual(t, top.Seq, message.Seq(22))
	blocks := s.hosts[0].replay(top)

	cc := &message.CommitCert{Seq: 8, Chain: blocks[7].Point.Chain}
	highest := message.Seq(8)
	for _, id := range []message.ReplicaID{0, 1, 3} {
		var best *message.Commit
		for _, m := range s.seen {
			if v, ok := m.(*message.Commit); ok && v.Signer == id && v.Seq >= 8 && v.Seq <= 24 && (best == nil || v.Seq > best.Seq) {
				best = v
			}
		}
		require.NotNil(t, best)
		highest = max(highest, best.Seq)
		cc.Votes = append(cc.Votes, message.CertVote{Signer: id, Seq: best.Seq, Sig: best.Sig})
	}
	for i := 8; i < int(highest); i++ {
		cc.Links = append(cc.Links, blocks[i].Block.Header.Digest())
	}
	require.NoError(t, s.door.CommitCert(cc))

	answer := func(from, to int, bodies bool) *message.Blocks {
		m := &message.Blocks{From: message.Point{Seq: message.Seq(from), Chain: blocks[from].Parent}}
		for i := from; i < to; i++ {
			b := message.BlockData{Header: blocks[i].Block.Header}
			if bodies {
				b.Raw = blocks[i].Block.Payload.Raw
			}
			m.Blocks = append(m.Blocks, b)
		}
		return m
	}
	s.receive(3, 2, cc)
	for range 20 { // whenever it asks replica 3
		s.play(t, "run in=100ms")
		if s.hosts[2].core.Status().Decided.Seq < 8 {
			s.receive(3, 2, answer(0, 8, false))
		} else {
			s.receive(3, 2, answer(0, 2, true))
		}
	}
	s.play(t, "run", "expect 2 decided=8")
	if executed := s.hosts[2].core.Status().Applied; executed > 0 {
		r := core.Assemble(s.hosts[2].disk, s.root)
		require.NotNil(t, r.Commit, "the log does not show that block %d is decided", executed)
		require.GreaterOrEqual(t, r.Commit.Seq, executed)
	}
}

// Spec X1: a client that repeats an executed request is answered, even while a duplicate waits in a decided block.
func TestRepeatIsAnsweredBeforeItsDuplicateIsExecuted(t *testing.T) {
	r := newLone(t, 4, 3)
	first := r.block(0, r.root(), "a")
	duplicate := r.block(0, first, "a")
	r.busy = true
	r.submit("a")
	r.receiveBodies(first, duplicate)
	r.receive(0, r.commitCert(0, duplicate, 0, 1, 2))
	r.finishTurn()
	r.core.Executed(r.now, r.apply(&r.run[0]))

	r.submit("a")

	require.Len(t, r.core.Output().Answer, 1)
}
