package caller

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A long request is signed by its digest at once, unless the cluster may be unable to accept that (spec X12).
func TestLongRequestIsSignedByDigest(t *testing.T) {
	byDigest := func(cfg Config, size int) bool {
		b := newBench(t, cfg)
		b.Open()
		b.openSession(session1())
		x, _ := b.submit(make([]byte, size))
		b.turn()
		return x.req.ByDigest
	}
	whole := config(1, 1, 1, 1)
	whole.Whole = true

	require.True(t, byDigest(config(1, 1, 1, 1), 256))
	require.False(t, byDigest(config(1, 1, 1, 1), 255))
	require.False(t, byDigest(whole, 256))
	require.False(t, byDigest(unauthenticated(1, 1, 1, 1), 256))
}
