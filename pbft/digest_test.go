package pbft_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/leveltest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// longSignatures counts the long messages that a key signs.
type longSignatures struct {
	crypto.Signer
	count *atomic.Int32
}

func (s longSignatures) Sign(msg []byte) ([]byte, error) {
	if len(msg) > 4000 {
		s.count.Add(1)
	}
	return s.Signer.Sign(msg)
}

// Submit signs the bytes of a long operation at level 0, and its digest at level 1 (spec X12).
func TestSubmitSignsByDigest(t *testing.T) {
	for level, want := range []int32{1, 0} {
		inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
			var long atomic.Int32
			c.tune = func(cfg *pbft.Config) {
				cfg.Key = longSignatures{cfg.Key, &long}
				leveltest.Hold(cfg)
			}
			c.genesis.Level = uint32(level)
			c.genesis.Unsigned = false
			c.startAll()
			c.submit(1, strings.Repeat("x", 4000))
			require.Equal(t, want, long.Load())
		})
	}
}
