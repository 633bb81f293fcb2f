package replicasim

import (
	"hash/crc32"
	"math/rand/v2"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	kv "github.com/twothirds-bft/twothirds/state"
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
func signatureOf(op pbft.Op) int { return int(crc32.ChecksumIEEE(op.Data) % 24) }

// expect predicts rightly, predicts wrongly or panics. Replicas differ in that, so results must not depend on it (spec
// X18).
func (s *store) expect(_ *kv.View, op pbft.Op) *kv.Signature {
	s.predictions++
	return &userSignatures[signatureOf(op)+s.predictions%2]
}

func (s *store) verify(tx *kv.Tx, op pbft.Op) {
	i := signatureOf(op)
	if i >= len(userSignatures) {
		return
	}
	own := userSignatures[i]
	if tx.Verify(own.Key, own.Message, own.Bytes) != (i > 0) {
		s.model.cluster.fail("store", "signature %d has got the wrong verdict in block %d", i, tx.Block())
	}
}
