package crypto

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Eight points have small order, and ZIP-215 accepts 14 encodings of them. If that many keys are refused and anyone can
// sign under each, then the refused keys are exactly the right ones.
func TestExactlyTheKeysOfSmallOrderAreRefused(t *testing.T) {
	neutral := [SignatureSize]byte{0: 1}
	refused := 0
	for _, last := range []byte{0x00, 0x05, 0x7a, 0x7f, 0x80, 0x85, 0xfa, 0xff} {
		for m := range smallMiddles {
			for first := range 256 {
				key := PublicKey{0: byte(first), PublicKeySize - 1: last}
				copy(key[1:], m[:])
				if ValidatePublic(key) != nil {
					refused++
					require.True(t, Ed25519{}.Verify(key, nil, neutral[:]), "%x", key)
				}
			}
		}
	}
	require.Equal(t, 14, refused)
}
