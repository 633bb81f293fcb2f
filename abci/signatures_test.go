package abci_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
)

// Applications know a member by its key in CometBFT's type, so both libraries must agree on what that key has signed.
func TestSignaturesAgreeWithCometBFT(t *testing.T) {
	for _, size := range []int{0, 1, 64, 1000} {
		t.Run(fmt.Sprintf("%d bytes", size), func(t *testing.T) {
			theirKey := ed25519.GenPrivKeyFromSecret(fmt.Append(nil, size))
			ourKey, err := crypto.Generate(bytes.NewReader(theirKey[:ed25519.SeedSize]))
			require.NoError(t, err)
			public := ourKey.Public()
			require.Equal(t, theirKey.PubKey().Bytes(), public[:])
			msg := bytes.Repeat([]byte{'m'}, size)

			ours, err := ourKey.Sign(msg)
			require.NoError(t, err)
			theirs, err := theirKey.Sign(msg)
			require.NoError(t, err)

			require.True(t, theirKey.PubKey().VerifySignature(msg, ours), "CometBFT refuses our signature")
			require.True(t, crypto.Ed25519{}.Verify(public, msg, theirs), "we refuse CometBFT's signature")
			require.Equal(t, theirs, ours)

			other := fmt.Append(msg, "!")
			require.False(t, theirKey.PubKey().VerifySignature(other, ours))
			require.False(t, crypto.Ed25519{}.Verify(public, other, theirs))
		})
	}
}
