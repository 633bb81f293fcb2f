package message_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

// A HELLO keeps the last vote of each kind, and nothing else.
func TestHelloKeeps(t *testing.T) {
	w := newNewViewFixture(t)
	_, messages := eachKind(t)
	var h Hello
	require.Empty(t, h.Votes())
	for _, m := range messages {
		h.Keep(m)
	}
	newer := w.prepare(0, 2, 1, w.at(6))
	h.Keep(newer)
	kinds := []Kind{}
	for _, v := range h.Votes() {
		kinds = append(kinds, v.Kind())
	}
	require.Equal(t, []Kind{KindPrepare, KindCommit, KindViewChange, KindCheckpoint}, kinds)
	require.Same(t, newer, h.Prepare)
}

// The votes in a HELLO are verified. Those of another cluster are removed, and a client may not send any.
func TestHelloIsChecked(t *testing.T) {
	w := newNewViewFixture(t)
	for _, v := range []Message{
		w.prepare(1, 2, 1, w.at(5)), w.commit(1, 2, w.at(5)), w.viewChange(1, 3, w.rank(2, 8), Digest{}), w.checkpoint(1, CheckpointBody{Epoch: 7, Seq: 128}),
	} {
		h := &Hello{Cluster: w.cluster}
		h.Keep(v)
		_, err := w.validator.Verify(memberID(0), h)
		require.NoError(t, err)
		_, sig := v.(Signed).Author()
		sig[0] ^= 1
		_, err = w.validator.Verify(memberID(0), h)
		require.ErrorIs(t, err, ErrSignature)
		_, err = w.validator.VerifyClient(PublicKey{1}, h)
		require.ErrorIs(t, err, ErrSender)
		h.Cluster[0] ^= 1
		_, err = w.validator.Verify(memberID(0), h)
		require.NoError(t, err)
		require.Empty(t, h.Votes())
	}
	v, err := w.validator.VerifyClient(PublicKey{1}, &Hello{Cluster: w.cluster})
	require.NoError(t, err)
	require.True(t, v.FromClient())
}

// A nil vote removes the kept vote of its kind.
func TestHelloKeepsANilVote(t *testing.T) {
	h := Hello{Commit: &Commit{Epoch: 3}}

	h.Keep((*Commit)(nil))

	require.Empty(t, h.Votes())
}
