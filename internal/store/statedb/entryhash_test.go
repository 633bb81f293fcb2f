package statedb

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	reference "github.com/zeebo/blake3"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Release 0.4 hashes with the reference library. CI also runs this test on a platform without vector code.
func TestEntryHashAtEveryLength(t *testing.T) {
	longtest.Slow(t)
	input := make([]byte, 5+ValueMax)
	_, _ = rand.NewChaCha8([32]byte{}).Read(input)
	copy(input, "\x00\x00\x00\x01k")
	l := newLattice()
	check := func(length int) {
		var want [sumBytes]byte
		reference.DeriveKey("twothirds state entry 1", input[:length], want[:])
		l.expand([]byte("k"), input[5:length])
		require.Equal(t, want[:], l.entry[:], "length %d", length)
	}
	for length := 5; length <= 17<<10; length++ {
		check(length)
	}
	for length := 32 << 10; length <= ValueMax; length += 16 << 10 {
		check(length - 1)
		check(length)
		check(length + 1)
	}
}
