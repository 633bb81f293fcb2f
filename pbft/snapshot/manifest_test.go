package snapshot_test

import (
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// A manifest has one encoding, so it is refused if it is cut at any byte or padded with zeros.
func TestManifestOfAnotherLengthIsRefused(t *testing.T) {
	m := about(7)
	m.Size, m.Chunks = mib+1, []message.Digest{{1}, {2}}
	whole := len(m.Append(nil))
	padded := append(m.Append(nil), make([]byte, 2*sha256.Size)...)

	for size := range len(padded) + 1 {
		_, err := snapshot.ParseManifest(padded[:size:size])

		if size == whole {
			require.NoError(t, err)
		} else {
			require.ErrorIs(t, err, snapshot.ErrDamaged, "%d bytes", size)
		}
	}
}

// A checkpoint certificate confirms a snapshot only if its block and both digests are equal (spec C7).
func TestCertificateMustMatchEveryDigest(t *testing.T) {
	m := about(7)
	right := message.CheckpointBody{Seq: 7, Chain: m.Point.Chain, State: m.State, Clients: m.Clients}
	require.True(t, m.Matches(&message.CheckpointCert{CheckpointBody: right}))

	for name, change := range map[string]func(*message.CheckpointCert){
		"block":    func(c *message.CheckpointCert) { c.Seq++ },
		"chain":    func(c *message.CheckpointCert) { c.Chain[31]++ },
		"state":    func(c *message.CheckpointCert) { c.State[31]++ },
		"sessions": func(c *message.CheckpointCert) { c.Clients[31]++ },
	} {
		c := &message.CheckpointCert{CheckpointBody: right}
		change(c)

		require.False(t, m.Matches(c), name)
	}
}

// A chunk needs the right index, length and digest, even if the manifest lists a digest of bytes of another length.
func TestChunkMustFitItsPlace(t *testing.T) {
	full, short := make([]byte, mib), []byte("last")
	digest := sha256.Sum256(short)
	m := snapshot.Manifest{Size: mib + 4, Chunks: []message.Digest{digest, digest}}
	require.NoError(t, m.CheckChunk(1, short))

	require.ErrorIs(t, m.CheckChunk(-1, full), snapshot.ErrDamaged)
	require.ErrorIs(t, m.CheckChunk(2, full), snapshot.ErrDamaged)
	require.ErrorIs(t, m.CheckChunk(0, short), snapshot.ErrDamaged)
	require.ErrorIs(t, m.CheckChunk(1, []byte("lost")), snapshot.ErrDamaged)
}
