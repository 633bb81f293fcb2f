package replicasim

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

const reachByDigest = "(request signed by its digest)"

// clientKey notes when a client signs the digest of a request.
type clientKey struct {
	crypto.Signer
	cluster *cluster
}

func (k clientKey) Sign(msg []byte) ([]byte, error) {
	if bytes.HasPrefix(msg, []byte("twothirds\x01\x48")) {
		k.cluster.reach(reachByDigest)
	}
	return k.Signer.Sign(msg)
}

// Long requests are signed by digest, and wait for level 1. They are then read from the log after a power failure, and
// fetched by a replica that missed the start of the level (spec X12, F5).
func TestDigestsAcrossTheStartOfALevel(t *testing.T) {
	longtest.Slow(t)
	cfg := config{Seed: 1, Replicas: 4, Interval: 2, Segment: 4 << 10, App: appVolatile, Padding: 300, Signed: true, Hold: []int{2, 3}}
	load := action{Do: "load", N: 4}
	s := schedule{cfg, []action{
		load, {Do: "kill", On: []int{0}, Ms: 60_000}, {Do: "hold-level", On: []int{2, 3}}, load, load,
		{Do: "power-failure", On: []int{1, 2}}, load,
	}}

	r := run(t, s)

	require.True(t, passed(t, s, r))
	require.Positive(t, r.reached[reachByDigest])
}
