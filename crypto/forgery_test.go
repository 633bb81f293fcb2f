package crypto_test

import (
	"math/big"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
)

// noPoint encodes no point of the curve.
var noPoint = crypto.PublicKey{2}

// forgeries returns a valid signature, and variants of it that are each wrong in one way.
func forgeries(t *testing.T) (honest vector, forged []vector) {
	signer, msg := generate(t), []byte("a vote")
	key := signer.Public()
	sig, err := signer.Sign(msg)
	require.NoError(t, err)
	s := slices.Clone(sig[32:])
	slices.Reverse(s)
	unreduced := littleEndian(add(new(big.Int).SetBytes(s), orderL))

	return vector{key: key, msg: msg, sig: sig}, []vector{
		{name: "another message", key: key, msg: []byte("a veto"), sig: sig},
		{name: "no signature", key: key, msg: msg},
		{name: "a long signature", key: key, msg: msg, sig: slices.Concat(sig, []byte{0})},
		{name: "S + L", key: key, msg: msg, sig: slices.Concat(sig[:32], unreduced)},
		{name: "R is no point", key: key, msg: msg, sig: slices.Concat(noPoint[:], sig[32:])},
		{name: "A is no point", key: noPoint, msg: msg, sig: sig},
	}
}

// columns returns the arguments of VerifyAll.
func columns(list ...vector) (keys []crypto.PublicKey, msgs, sigs [][]byte) {
	for _, v := range list {
		keys, msgs, sigs = append(keys, v.key), append(msgs, v.msg), append(sigs, v.sig)
	}
	return keys, msgs, sigs
}

// A forged signature is refused alone and at each position of a list, whether or not its key is known in advance.
func TestForgeryAtEachPosition(t *testing.T) {
	honest, forged := forgeries(t)
	for name, verifier := range map[string]crypto.Verifier{
		"Ed25519": crypto.Ed25519{},
		"Keyring": crypto.NewKeyring(honest.key, noPoint),
	} {
		require.True(t, verifier.VerifyAll(columns(honest, honest, honest)), name)
		for _, v := range forged {
			require.False(t, verifier.Verify(v.key, v.msg, v.sig), "%s: %s", name, v.name)
			for at := range 3 {
				list := slices.Insert([]vector{honest, honest}, at, v)
				require.False(t, verifier.VerifyAll(columns(list...)), "%s: %s at %d", name, v.name, at)
			}
		}
	}
}

// Batches reuse their memory. An R of small order adds nothing to the equation, so a forgery must not be able to hide
// behind one that an earlier batch has left at its position.
func TestEarlierBatchHidesNoForgery(t *testing.T) {
	honest, forged := forgeries(t)
	small := vector{key: crypto.PublicKey(neutral.bytes()), sig: append(neutral.bytes(), make([]byte, 32)...)}

	for _, v := range forged {
		require.True(t, verifyAll(honest, small))
		require.False(t, verifyAll(honest, v), v.name)
	}
}

func TestKeyringRefusesListsOfDifferentLengths(t *testing.T) {
	honest, _ := forgeries(t)
	ring := crypto.NewKeyring(honest.key)
	keys, msgs, sigs := columns(honest, honest)

	require.False(t, ring.VerifyAll(keys[:1], msgs, sigs))
	require.False(t, ring.VerifyAll(keys, msgs[:1], sigs))
	require.False(t, ring.VerifyAll(keys, msgs, sigs[:1]))
}
