package longhash

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	reference "github.com/zeebo/blake3"
)

// Release 0.4 hashes with the reference library. The lengths surround each multiple of BLAKE3's chunk at first, and
// then some of them. CI also runs this test on a platform without vector code.
func TestHashMatchesTheReference(t *testing.T) {
	input := make([]byte, 3<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(input)
	for chunks := 4; chunks <= 2048; chunks += 1 + chunks/128*64 {
		for _, extra := range []int{-1, 0, 1, 64, 500} {
			b := input[:chunks<<10+extra]
			want := reference.Sum256(b)
			require.Equal(t, want, Sum(b), "length %d", len(b))
			require.Equal(t, want, SumJoined(b[:100], b[100:]), "length %d", len(b))
		}
	}
}

// A faulty primary may choose BLAKE3 for a payload of any length, and all releases must agree on its digest.
func TestHashAtEveryLength(t *testing.T) {
	input := make([]byte, 17<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(input)
	for length := range len(input) {
		b := input[:length:length] // the library takes another path if there is spare capacity
		want := reference.Sum256(b)
		require.Equal(t, want, Sum(b), "length %d", length)
		require.Equal(t, want, SumJoined(b[:length%200], b[length%200:]), "length %d", length)
	}
}
