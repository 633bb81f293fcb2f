package peers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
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
