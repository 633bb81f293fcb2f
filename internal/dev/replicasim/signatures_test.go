package replicasim

import (
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	kv "github.com/twothirds-bft/twothirds/state"
)

const (
	reachPredicted        = "(valid signature predicted)"
	reachPredictedForgery = "(forged signature predicted)"
	reachMispredicted     = "(only other signatures predicted)"
)

// userSignatures stand for signatures inside operations. The first is forged, and has the bytes of the second.
var userSignatures = func() (list [3]kv.Signature) {
	key, _ := crypto.Generate(rand.NewChaCha8([32]byte{}))
	for i := range list {
		signature, _ := key.Sign([]byte{byte(max(i, 1))})
		list[i] = kv.Signature{Key: key.Public(), Message: []byte{byte(i)}, Bytes: signature}
	}
	return list
}()

// signatureOf returns an index of userSignatures, or a higher number for the many operations that have none.
func signatureOf(op pbft.Op) int { return int(crc32.ChecksumIEEE(op.Data) % 8) }

// expect predicts rightly, predicts wrongly or panics. Replicas differ in that, so results must not depend on it (spec
// X18).
func (s *store) expect(_ *kv.View, op pbft.Op) *kv.Signature {
	s.predictions++
	i := signatureOf(op) + (s.predictions+s.model.process.node.id)%2
	s.predicted[i] = true // panics for most operations
	return &userSignatures[i]
}

func (s *store) verify(tx *kv.Tx, op pbft.Op) {
	i := signatureOf(op)
	if i >= len(userSignatures) {
		return
	}
	switch {
	case s.predicted[i] && i == 0:
		s.model.cluster.reach(reachPredictedForgery)
	case s.predicted[i]:
		s.model.cluster.reach(reachPredicted)
	case slices.Contains(s.predicted[:], true):
		s.model.cluster.reach(reachMispredicted)
	}
	own := userSignatures[i]
	if tx.Verify(own.Key, own.Message, own.Bytes) != (i > 0) {
		s.model.cluster.fail("store", "signature %d has got the wrong verdict in block %d", i, tx.Block())
	}
}

// A load has one operation in each block, for which nothing is predicted. So this test needs bursts.
func TestStoresPredictDifferently(t *testing.T) {
	longtest.Slow(t)
	burst := action{Do: "burst", N: 6, Ms: 20}
	s := schedule{
		config{Seed: 1, Replicas: 4, Interval: 4, Segment: 4 << 10, App: appStore, Level: message.NewestLevel(), Bursts: true},
		[]action{burst, burst, {Do: "power-failure", On: []int{0, 1, 2, 3}}, burst, burst},
	}

	r := run(t, s)

	require.True(t, passed(t, s, r))
	for _, what := range []string{reachPredicted, reachPredictedForgery, reachMispredicted} {
		require.Positive(t, r.reached[what], what)
	}
}
