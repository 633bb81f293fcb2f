package liar_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// forgeries returns the messages of the same kind that the forger sends in place of m, in several runs.
func forgeries[M message.Message](t *testing.T, m M) (list []M) {
	t.Helper()
	for seed := range uint64(40) {
		b := newBench(t, 4, 1, "forge", sim.Seed(seed))
		b.lie(2, m)
		for _, sent := range b.sent {
			if forged, ok := sent.(M); ok {
				list = append(list, forged)
			}
		}
	}
	return list
}

func TestForgerRepairsTheRootOfAPiece(t *testing.T) {
	pieces := make([]*message.Piece, 3)
	for i := range pieces {
		pieces[i] = &message.Piece{Seq: 1, Size: 100, Data: bytes.Repeat([]byte{byte(i)}, 64)}
	}
	message.SealPieces(pieces)
	genuine := pieces[0]
	door := newBench(t, 4, 1, "forge", sim.Seed(1)).door
	repaired := 0

	for _, forged := range forgeries(t, genuine) {
		_, err := door.Verify(1, forged)
		if err == nil && !bytes.Equal(forged.Data, genuine.Data) {
			repaired++
		}
	}

	require.GreaterOrEqual(t, repaired, 10)
}

func TestForgerRepairsTheHeaderOfABody(t *testing.T) {
	genuine := &message.Body{Header: message.Header{Seq: 1}, Raw: []byte("a payload")}
	genuine.Header.SetPayload(genuine.Raw)
	repaired := 0

	for _, forged := range forgeries(t, genuine) {
		fitting := forged.Header
		fitting.SetPayload(forged.Raw)
		if fitting == forged.Header && !bytes.Equal(forged.Raw, genuine.Raw) {
			repaired++
		}
	}

	require.GreaterOrEqual(t, repaired, 10)
}
