package core_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// history returns the root and n blocks of view 0 above it, so that the index of a block is its seq.
func (r *lone) history(client string, n int) []block {
	list := []block{r.root()}
	for i := range n {
		list = append(list, r.block(0, list[i], fmt.Sprint(client, i+1)))
	}
	return list
}

// answerWith returns an answer with the blocks above the first one, and a CC for the last.
func (r *lone) answerWith(blocks []block) *message.Blocks {
	m := &message.Blocks{From: blocks[0].Point, Commit: r.commitCert(0, blocks[len(blocks)-1], 0, 1, 2)}
	for _, b := range blocks[1:] {
		m.Blocks = append(m.Blocks, message.BlockData{Header: b.body.Header, Raw: b.body.Raw})
	}
	return m
}

// lagging returns replica 3 of four after some members have reported 100 decided blocks, one after the other. The first
// of them gets the ordinary pull, and the ranges go to all in turn.
func lagging(t *testing.T, ahead ...int) *lone {
	r := newLone(t, 4, 3)
	for _, i := range ahead {
		r.hearDecided(i, 100)
	}
	return r
}

// hearDecided gives the replica a member's status, and lets the pulls that it causes become due.
func (r *lone) hearDecided(from int, decided message.Seq) {
	r.receive(from, &message.Status{Decided: decided})
	r.finishTurn()
	r.tick(100 * clock.Millisecond)
	r.finishTurn()
}

// Spec N9: a replica prefetches only once a weak quorum is more than eight blocks ahead.
func TestPrefetchNeedsAWeakQuorum(t *testing.T) {
	for decided, pulls := range map[message.Seq]int{8: 1, 9: 9} {
		r := lagging(t, 1)

		r.hearDecided(2, decided)

		require.Len(t, r.sentKind(message.KindFetch), 1+pulls)
	}
}

// Spec N9: prefetched blocks wait for those below them, and for the window.
func TestPrefetchedBlocksWait(t *testing.T) {
	r := lagging(t, 1, 2)
	blocks := r.history("a", 18)

	r.receive(2, r.answerWith(blocks[8:]))
	r.finishTurn()
	require.Zero(t, r.progress().Decided.Seq)

	r.receive(1, r.answerWith(blocks[:9]))
	require.EqualValues(t, 8, r.progress().Decided.Seq, "the answer to the ordinary pull is applied at once")

	r.finishTurn()
	require.EqualValues(t, 16, r.progress().Decided.Seq)

	for i := range 2 {
		r.receive(i, &message.Checkpoint{CheckpointBody: r.sentKind(message.KindCheckpoint)[0].(*message.Checkpoint).CheckpointBody})
	}
	r.finishTurn()
	require.EqualValues(t, 18, r.progress().Decided.Seq)
}

// Spec N9, D1: an answer to a range is kept only if its sender was asked and it has a proof. It does not count as the
// answer to the sender's ordinary pull, and neither does an answer without blocks.
func TestAnswersThatLeaveAPullOpen(t *testing.T) {
	for name, c := range map[string]struct {
		from   int
		change func(m *message.Blocks)
		stored bool
	}{
		"a range":                 {1, func(*message.Blocks) {}, true},
		"a range without a proof": {2, func(m *message.Blocks) { m.Commit = nil }, false},
		"a range without a body":  {2, func(m *message.Blocks) { m.Blocks[0].Raw = nil }, false},
		"an unsolicited range":    {0, func(*message.Blocks) {}, false},
		"no blocks":               {1, func(m *message.Blocks) { m.Blocks = nil }, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := lagging(t, 1, 2)
			m := r.answerWith(r.history("a", 17)[16:])
			c.change(m)

			r.receive(c.from, m)

			require.Equal(t, c.stored, r.core.Footprint().Held > 0)
			require.Equal(t, c.stored, r.progress().Stats.Drops[core.DropUnasked] == 0)
			require.Equal(t, 1, r.core.Footprint().Pulls)
		})
	}
}

// Spec V4: a replica that finds a fork among its prefetched blocks halts, and decides none of the others.
func TestForkEndsCatchingUp(t *testing.T) {
	r := lagging(t, 1, 2)
	blocks, c := r.history("a", 3), r.core
	r.receive(1, r.answerWith(blocks[:2]))
	r.receive(2, r.answerWith(r.history("b", 2)))
	r.receive(2, r.answerWith(blocks[1:]))

	require.ErrorAs(t, c.Output().Fault, new(*core.ForkedError))
	require.Equal(t, blocks[1].Point, c.Status().Decided)
}

// Spec N9, V3: the next primary pulls the blocks of a reported PC without waiting, because the view has ended and
// nothing is in flight.
func TestReportedBlocksArePulledAtOnce(t *testing.T) {
	r := newLone(t, 4, 1)
	pc := r.prepareCert(0, r.block(0, r.root(), "a"), 0, 2, 3)
	r.receive(0, r.leaveWith(0, 2, 3))
	r.receive(2, r.viewChange(2, 1, pc))
	r.receive(2, pc)
	r.receive(3, r.viewChange(3, 1, nil))
	r.finishTurn()

	r.tick(0)
	r.finishTurn()

	require.Equal(t, 1, r.asked(2, message.KindFetch))
}

// Spec N9, D2: in one turn, a peer gets one answer from memory, whatever it gets from the log in between. Only a pull
// by seq ends an answer from the log early.
func TestAnswersInOneTurn(t *testing.T) {
	s := play(t, "new n=4 interval=4", "submit 0 a b c d e", "run", "expect 0 decided=5! stable=4!")
	inMemory := &message.Fetch{From: s.at("d"), Bodies: true}

	s.receive(1, 0, inMemory)
	s.receive(1, 0, &message.Fetch{From: s.root, Want: message.Point{Seq: 2}})
	s.receive(1, 0, &message.Fetch{From: s.root, Want: s.at("b")})
	s.receive(1, 0, inMemory)

	out := s.hosts[0].core.Output()
	require.Len(t, out.Send, 1)
	require.Equal(t, []core.Serve{{To: 1, Last: 4, End: 2}, {To: 1, Last: 4}}, out.Serve)
}

// Spec C4: an answer from the log is bounded by bytes, by blocks and by the pull's end, and has at least one block.
// Links stand for the others.
func TestAnswerFromTheLogIsBounded(t *testing.T) {
	logged := make([]core.RestoredBlock, 200)
	for i := range logged {
		logged[i].Block.Header = message.Header{Seq: message.Seq(i + 1), PayloadSize: 10}
		logged[i].Block.Payload = &message.Payload{Raw: make([]byte, 10)}
	}
	logged[1].Block.Payload = nil // the caller fills it in
	for name, c := range map[string]struct {
		serve         core.Serve
		bytes, blocks int
	}{
		"bytes":           {core.Serve{Bodies: true}, 35, 3},
		"one large block": {core.Serve{Bodies: true}, 1, 1},
		"headers":         {core.Serve{}, 1, 128},
		"the end":         {core.Serve{End: 5}, 1, 5},
	} {
		m := core.Answer(c.serve, logged, nil, c.bytes)

		require.Len(t, m.Blocks, c.blocks, name)
		require.Len(t, m.Links, len(logged)-c.blocks, name)
		require.Equal(t, c.serve.Bodies, m.Blocks[0].Raw != nil, name)
	}
}

// Spec N9: a replica that lacks the first body answers with headers.
func TestAnswerWithoutTheBody(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	r.receive(0, &message.PrePrepare{Parent: a.body.Parent, Header: a.body.Header})

	r.receive(1, &message.Fetch{From: r.w.root, Want: a.Point, Bodies: true})
	r.finishTurn()

	require.Equal(t, []message.BlockData{{Header: a.body.Header}}, r.sentKind(message.KindBlocks)[0].(*message.Blocks).Blocks)
}

// Spec S3, D2: a peer gets the NEW-VIEW once in a turn, and only if it asks for no later view and no other epoch.
func TestNewViewIsServedOnce(t *testing.T) {
	r := newLone(t, 4, 3)
	r.receive(1, r.newView(1, nil, 0, 1, 2))

	r.receive(0, &message.FetchView{View: 1})
	r.receive(0, &message.FetchView{View: 1})
	r.receive(2, &message.FetchView{View: 2})
	r.receive(2, &message.FetchView{Epoch: 1, View: 1})
	r.finishTurn()

	require.Equal(t, 1, r.asked(0, message.KindNewView))
	require.Zero(t, r.asked(2, message.KindNewView))
}
