package snapshot

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Limits.
const (
	// ChunkBytes is the length of every chunk but the last, which may be shorter.
	ChunkBytes = message.ChunkBytes
	// ChunksMax bounds a snapshot to 128 GiB. The manifest of such a snapshot takes 4 MiB.
	ChunksMax = message.ChunksMax
)

// Errors of snapshots, for errors.Is.
var (
	// ErrDamaged reports that a snapshot's bytes differ from those that were written.
	ErrDamaged = errors.New("snapshot: damaged")
	// ErrTooLarge reports a snapshot of more than ChunksMax chunks.
	ErrTooLarge = errors.New("snapshot: more than 128 GiB")
)

// Manifest describes a snapshot and its chunks.
type Manifest struct {
	Point   message.Point  // the last block that the snapshot includes
	Version uint32         // of the application at that block
	State   message.Digest // of the application
	Clients message.Digest // of the session table
	Size    uint64         // bytes of all chunks together
	Chunks  []message.Digest

	// Again is the recovery generation in which the snapshot was made (spec C6). It is encoded after the chunks, and
	// only if it is not 0, so that other snapshots have the roots that release 0.2 computes.
	Again uint64
}

// headBytes is the length of an encoded manifest without chunks.
const headBytes = 8 + 32 + 4 + 32 + 32 + 8

// rootDomain separates the root of a manifest from all other digests.
const rootDomain = "twothirds snapshot 1\n"

// Append appends the canonical encoding of the manifest.
func (m *Manifest) Append(b []byte) []byte {
	b = slices.Grow(b, headBytes+len(m.Chunks)*sha256.Size)
	b = binary.BigEndian.AppendUint64(b, uint64(m.Point.Seq))
	b = append(b, m.Point.Chain[:]...)
	b = binary.BigEndian.AppendUint32(b, m.Version)
	b = append(append(b, m.State[:]...), m.Clients[:]...)
	b = binary.BigEndian.AppendUint64(b, m.Size)
	for i := range m.Chunks {
		b = append(b, m.Chunks[i][:]...)
	}
	if m.Again != 0 {
		b = binary.BigEndian.AppendUint64(b, m.Again)
	}
	return b
}

// ParseManifest parses the output of Append. The number of chunks must match the size. It fails with ErrDamaged.
func ParseManifest(b []byte) (*Manifest, error) {
	if len(b) < headBytes {
		return nil, fmt.Errorf("%w: a manifest of %d bytes", ErrDamaged, len(b))
	}
	m := &Manifest{Size: binary.BigEndian.Uint64(b[headBytes-8:])}
	m.Point.Seq = message.Seq(binary.BigEndian.Uint64(b))
	m.Version = binary.BigEndian.Uint32(b[40:])
	copy(m.Point.Chain[:], b[8:])
	copy(m.State[:], b[44:])
	copy(m.Clients[:], b[76:])
	b = b[headBytes:]
	if end := len(b) - 8; len(b)%sha256.Size == 8 && binary.BigEndian.Uint64(b[end:]) != 0 {
		b, m.Again = b[:end], binary.BigEndian.Uint64(b[end:])
	}
	if m.Size > ChunksMax*ChunkBytes || uint64(len(b)) != sha256.Size*((m.Size+ChunkBytes-1)/ChunkBytes) {
		return nil, fmt.Errorf("%w: a manifest with %d bytes of digests for a state of %d", ErrDamaged, len(b), m.Size)
	}
	m.Chunks = make([]message.Digest, len(b)/sha256.Size)
	for i := range m.Chunks {
		copy(m.Chunks[i][:], b[i*sha256.Size:])
	}
	return m, nil
}

// Root returns the digest that identifies the snapshot.
func (m *Manifest) Root() message.Digest { return sha256.Sum256(m.Append([]byte(rootDomain))) }

// Matches reports whether a checkpoint certificate names the block and the digests of the snapshot.
func (m *Manifest) Matches(c *message.CheckpointCert) bool {
	return c.Point() == m.Point && c.State == m.State && c.Clients == m.Clients
}

// CheckChunk returns nil if b is chunk i, else an error that wraps ErrDamaged.
func (m *Manifest) CheckChunk(i int, b []byte) error {
	if i < 0 || i >= len(m.Chunks) || len(b) != m.chunkSize(i) || sha256.Sum256(b) != m.Chunks[i] {
		return fmt.Errorf("%w: chunk %d of %d of the state after block %d", ErrDamaged, i, len(m.Chunks), m.Point.Seq)
	}
	return nil
}

func (m *Manifest) chunkSize(i int) int { return int(min(m.Size-uint64(i)*ChunkBytes, ChunkBytes)) }
