package peers

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/pbft/wire/wiretest"
	"github.com/twothirds-bft/twothirds/transport"
)

// A repeated PREPARE waits for a sync, and newer ones of a primary do not. It must not replace them in the queue of a
// slow peer (spec D1, N7). The newest one may be repeated.
func TestOldPrepareIsNotSentAfterNewer(t *testing.T) {
	s, net := newSet(t, 0)
	members := s.members.Load()
	send := func(list []core.Outgoing) {
		for i := range list {
			s.Send(&list[i])
		}
	}
	prepare := func(view message.View, seq message.Seq) message.Message {
		return &message.Prepare{View: view, Seq: seq, Chain: message.Digest{1}, Sig: make([]byte, message.SignatureSize)}
	}
	commit := &message.Commit{View: 1, Seq: 4, Chain: message.Digest{1}, Sig: make([]byte, message.SignatureSize)}
	send([]core.Outgoing{{All: true, Msg: prepare(1, 5)}, {All: true, Msg: prepare(1, 6)}})
	send([]core.Outgoing{{To: 1, Msg: prepare(1, 5)}, {To: 1, Msg: commit}, {To: 1, Msg: prepare(1, 6)}})
	send([]core.Outgoing{{All: true, Msg: prepare(2, 3)}, {To: 1, Msg: prepare(1, 6)}})
	want := []message.Message{prepare(1, 5), prepare(1, 6), commit, prepare(1, 6), prepare(2, 3)}
	require.Len(t, net.sent[members.At(1).Key], len(want))
	for i, frame := range net.sent[members.At(1).Key] {
		m, err := wire.Decode(frame)
		require.NoError(t, err)
		require.Equal(t, want[i], m)
	}
}

// Parts of a snapshot go behind blocks, which go behind votes (spec D2). Only of cumulative votes does a newer one take
// the place of an older: SNAPSHOTs of two blocks are both needed.
func TestQueuesOfFrames(t *testing.T) {
	for k, want := range map[message.Kind]transport.Frame{
		message.KindPrepare:    {Slot: 3},
		message.KindSnapshot:   {},
		message.KindHolds:      {},
		message.KindFetchState: {},
		message.KindBlocks:     {Class: transport.Bulk},
		message.KindState:      {Class: transport.Bulk, Yields: true},
		message.KindBody:       {Class: transport.Bulk, Urgent: true},
		message.KindPiece:      {Class: transport.Bulk, Urgent: true},
	} {
		require.Equal(t, want, frameOf(k, nil), k)
	}
}

// receivers returns the members to which something was sent.
func receivers(s *Set, net *sink) (ids []message.ReplicaID) {
	for _, m := range s.members.Load().List() {
		if net.sent[m.Key] != nil {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// A message goes to exactly the members that it is for, and to nobody once the replica has stopped (spec R3).
func TestWhoReceivesAMessage(t *testing.T) {
	commit, piece := wiretest.Sample(message.KindCommit), wiretest.Sample(message.KindPiece).(*message.Piece)
	send := func(o core.Outgoing) func(*Set) { return func(s *Set) { s.Send(&o) } }
	pieces := func(p *message.Piece, to ...message.ReplicaID) func(*Set) {
		return func(s *Set) { s.SendPieces([]dispersal.Send{{Piece: p, To: to}}) }
	}
	ofOtherEpoch := wiretest.Sample(message.KindBody).(*message.Body)
	ofOtherEpoch.Header.Epoch = 7
	tooLong := &message.Piece{Data: make([]byte, wire.FrameMax)}
	for name, c := range map[string]struct {
		send func(*Set)
		want []message.ReplicaID
	}{
		"all":              {send(core.Outgoing{All: true, Msg: commit}), []message.ReplicaID{1, 2, 3}},
		"one":              {send(core.Outgoing{To: 2, Msg: commit}), []message.ReplicaID{2}},
		"a former member":  {send(core.Outgoing{To: 9, Msg: commit}), nil},
		"a whole body":     {send(core.Outgoing{All: true, Disperse: true, Msg: ofOtherEpoch}), []message.ReplicaID{1, 2, 3}},
		"too long":         {send(core.Outgoing{All: true, Msg: tooLong}), nil},
		"a piece":          {pieces(piece, 9, 1), []message.ReplicaID{1}},
		"too long a piece": {pieces(tooLong, 1), nil},
	} {
		s, net := newSet(t, 0)
		s.Log = slog.New(slog.DiscardHandler)
		c.send(s)
		require.Equal(t, c.want, receivers(s, net), name)

		clear(net.sent)
		s.Stop(nil)
		c.send(s)
		require.Empty(t, net.sent, name)
	}
}

// full is an endpoint that keeps the last frame that it has refused.
type full struct {
	transport.Endpoint
	last transport.Frame
}

func (e *full) Send(_ transport.Peer, f transport.Frame) bool {
	e.last = f
	return false
}

// Only a copy waits behind other frames, and the sender learns that a queue is full (spec D2).
func TestOnlyACopyYields(t *testing.T) {
	s, _ := newSet(t, 0)
	net := new(full)
	s.net = net
	for _, isCopy := range []bool{false, true} {
		_, taken := s.Send(&core.Outgoing{To: 1, Copy: isCopy, Msg: wiretest.Sample(message.KindCommit)})

		require.False(t, taken)
		require.Equal(t, isCopy, net.last.Yields)
	}
}

// A new link gets the newest votes again, but no blocks (spec S2).
func TestGreetingRepeatsOnlyVotes(t *testing.T) {
	s, net := newSet(t, 0)
	peer := s.members.Load().At(1).Key
	s.Send(&core.Outgoing{All: true, Msg: wiretest.Sample(message.KindCommit)})
	s.Send(&core.Outgoing{All: true, Msg: wiretest.Sample(message.KindBody)})
	commit := net.sent[peer][0]
	clear(net.sent)

	s.Greet(peer, new(message.Hello))

	require.Equal(t, [][]byte{commit}, net.sent[peer][1:])
}

// A body of the current epoch may leave in pieces (spec P3).
func TestDispersedBodyLeavesInPieces(t *testing.T) {
	s, net := newSet(t, 0)
	body := wiretest.Sample(message.KindBody).(*message.Body)
	body.Header.Epoch, body.Header.View = 0, 0

	s.Send(&core.Outgoing{All: true, Disperse: true, Msg: body})

	m, err := wire.Decode(net.sent[s.members.Load().At(1).Key][0])
	require.NoError(t, err)
	require.Equal(t, message.KindPiece, m.Kind())
}
