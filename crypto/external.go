package crypto

import (
	"bytes"
	stdcrypto "crypto"
	stded25519 "crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
)

// ErrSigner is returned, wrapped with the cause, when a signer outside this library fails, panics, does not answer in
// time or returns an invalid signature. A later attempt may succeed.
var ErrSigner = errors.New("crypto: the signer failed")

var errInvalid = errors.New("its signature is not valid; check that it signs with the key that it reports, and with pure Ed25519")

// ExternalSigner is a Signer whose private key stays in a hardware security module (HSM), a key management service
// (KMS) or another process. Make it with NewExternalSigner. It is safe for concurrent use. docs/keys.md has the steps.
type ExternalSigner struct {
	signer stdcrypto.Signer
	public PublicKey
}

var _ Signer = (*ExternalSigner)(nil)

// NewExternalSigner adapts a signer of the standard library's type. Its public key must be an ed25519.PublicKey, and it
// must be safe for concurrent use. It is given whole messages and crypto.Hash(0), which selects pure Ed25519 (RFC
// 8032). NewExternalSigner calls its method Public once, and signs nothing.
//
// The device must also meet these requirements:
//   - Its key never changes. Vault's transit engine signs with the latest version unless each call passes key_version, and
//     min_encryption_version must not rise above that version.
//   - It accepts messages of 4,096 bytes, as AWS KMS does. Only a request with all members' signatures for a change of
//     members or of the level can be longer, from about 20 members on.
//   - Its calls return eventually. A call is abandoned after 5 seconds, and closing a replica waits that long. While 1,024
//     calls for one purpose have not returned, signing for that purpose fails.
//   - It signs conflicting votes, and discloses signatures to nobody else. After a crash, a replica may contradict a vote
//     that it has signed but never sent.
//
// Signatures need not be deterministic. A replica starts while its device is down, unless it is still waiting to join.
func NewExternalSigner(signer stdcrypto.Signer) (*ExternalSigner, error) {
	if signer == nil {
		return nil, errors.New("crypto: the signer is nil")
	}
	public := signer.Public()
	key, ok := public.(stded25519.PublicKey)
	if !ok || len(key) != PublicKeySize {
		return nil, fmt.Errorf("%w: the signer has a %T, and an ed25519.PublicKey of %d bytes is required", ErrPublicKey, public, PublicKeySize)
	}
	if err := ValidatePublic(PublicKey(key)); err != nil {
		return nil, err
	}
	return &ExternalSigner{signer: signer, public: PublicKey(key)}, nil
}

// Public returns the public key.
func (s *ExternalSigner) Public() PublicKey { return s.public }

// Sign implements Signer. It verifies the signature before it returns it (spec D4). Its errors match ErrSigner.
func (s *ExternalSigner) Sign(msg []byte) ([]byte, error) {
	sig, err := s.signer.Sign(rand.Reader, bytes.Clone(msg), stdcrypto.Hash(0))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSigner, err)
	}
	if sig = bytes.Clone(sig); !(Ed25519{}).Verify(s.public, msg, sig) {
		return nil, fmt.Errorf("%w: %w", ErrSigner, errInvalid)
	}
	return sig, nil
}
