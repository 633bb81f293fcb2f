package verify

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

func numbered(i int) (b [32]byte) {
	binary.BigEndian.PutUint64(b[:], uint64(i))
	return b
}

// The cache has at least the newest memoryMax names, and no name that was never added.
func TestMemoryKeepsTheNewestNames(t *testing.T) {
	var memory Memory
	names := make([]message.Digest, memoryMax+2)
	for i := range names {
		names[i] = numbered(i)
	}
	last := len(names) - 1

	for i := range last {
		memory.Add(names, []int{i})
	}

	require.Equal(t, []int{last}, memory.Missing(names))
}

// New keys are free, so only the newest clients keep their credit (spec D2).
func TestTrustForgetsOldClients(t *testing.T) {
	var clients trust

	for i := range 2*trustMax + 1 {
		clients.record(numbered(i), 1, true)
	}

	require.False(t, clients.allows(numbered(0)))
	require.True(t, clients.allows(numbered(trustMax)))
}
