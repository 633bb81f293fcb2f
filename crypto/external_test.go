package crypto_test

import (
	stdcrypto "crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing/signingtest"
)

// The adapter accepts only Ed25519, and returns only valid signatures (spec D4).
func TestExternalSigner(t *testing.T) {
	_, err := crypto.NewExternalSigner(nil)
	require.Error(t, err)
	other, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	_, err = crypto.NewExternalSigner(other)
	require.ErrorIs(t, err, crypto.ErrPublicKey)

	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	fault, msg := signingtest.None, []byte("a vote")
	s := signingtest.Device{Key: key, Before: func([]byte) signingtest.Fault { return fault }}.Signer()
	first, err := s.Sign(msg)
	require.NoError(t, err)
	require.True(t, crypto.Ed25519{}.Verify(key.Public(), msg, first))
	second, err := s.Sign(msg)
	require.NoError(t, err)
	require.NotEqual(t, first, second, "other tests rely on a device that is not deterministic")
	for _, fault = range []signingtest.Fault{signingtest.Fail, signingtest.Corrupt} {
		_, err = s.Sign(msg)
		require.ErrorIs(t, err, crypto.ErrSigner)
	}
}

// unreachableSigner reports any public key, and fails to sign.
type unreachableSigner ed25519.PublicKey

func (s unreachableSigner) Public() stdcrypto.PublicKey { return ed25519.PublicKey(s) }

func (unreachableSigner) Sign(io.Reader, []byte, stdcrypto.SignerOpts) ([]byte, error) {
	return nil, io.ErrClosedPipe
}

func TestExternalSignerNeedsAValidKey(t *testing.T) {
	key := generate(t).Public()
	for name, public := range map[string][]byte{
		"short":          key[:31],
		"long":           append(key[:], 0),
		"of small order": neutral.bytes(),
	} {
		_, err := crypto.NewExternalSigner(unreachableSigner(public))

		require.ErrorIs(t, err, crypto.ErrPublicKey, name)
	}
}

func TestExternalSignerReportsTheCause(t *testing.T) {
	key := generate(t).Public()
	s, err := crypto.NewExternalSigner(unreachableSigner(key[:]))
	require.NoError(t, err)

	_, err = s.Sign([]byte("a vote"))

	require.ErrorIs(t, err, io.ErrClosedPipe)
}
