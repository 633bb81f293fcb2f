// Package crypto provides the keys and signatures of replicas and clients. Applications need [Generate], [SaveKey],
// [LoadKey] and [FormatPublic], or [NewExternalSigner] for a key in an HSM or a KMS. Signatures are Ed25519 under the
// rules of ZIP-215, by which a signature is valid alone if and only if it is valid in a batch (spec D3).
//
// # Why not crypto/ed25519
//
// A signer can craft signatures on which the standard library's Verify and batch verification disagree, because one
// compares points and the other compares them times eight. If both were in use, one correct replica could count a vote
// that another drops, and replicas could disagree on whether a certificate is valid. So replicas and clients verify
// votes, requests and proofs only with this package. They use crypto/ed25519 for TLS handshakes ([PrivateKey.TLSKey]),
// including the pass that a member shows in them, where a verdict affects only one connection. Signing is not affected:
// both produce the same bytes, and every verifier accepts an honest signer's signatures.
//
// # What a public key proves
//
// ZIP-215 also accepts keys of small order, under which anyone can sign any message. The zero PublicKey is one of them.
// Check every key that enters the system with [ValidatePublic].
//
// # Cost
//
// Curve arithmetic is that of curve25519-voi. The process caches up to 16,384 keys in expanded form, at 1.5 KB each.
// Verification is faster for a cached key, and faster still in a batch, above all if keys repeat in it. A [Keyring] is
// given its keys in advance, which speeds up single signatures under them.
package crypto

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

const (
	// PublicKeySize is the length of a public key in bytes.
	PublicKeySize = 32
	// SignatureSize is the length of a signature in bytes.
	SignatureSize = 64
)

// PublicKey is an Ed25519 public key in its 32-byte encoding, and identifies a signer. Two keys are equal only if their
// bytes are.
type PublicKey = [PublicKeySize]byte

// Signer signs with the private half of one public key.
//
// An implementation is safe for concurrent use, does not modify msg, and returns SignatureSize bytes that belong to the
// caller. Two signatures of one message may differ. An error means that there is no signature, as when a remote signer
// is unreachable; later attempts may succeed.
type Signer interface {
	Public() PublicKey
	Sign(msg []byte) ([]byte, error)
}

// Verifier verifies signatures.
//
// An implementation is safe for concurrent use, treats every input as hostile, keeps none of the slices, and returns
// the same result for the same input at any time and in every process.
type Verifier interface {
	// Verify reports whether sig is key's signature of msg. It returns false for a sig of the wrong length and for a
	// key that is not a point.
	Verify(key PublicKey, msg, sig []byte) bool
	// VerifyAll reports whether Verify(keys[i], msgs[i], sigs[i]) holds for every i, faster than these calls would. It
	// does not tell which one failed. It returns false for lists of different lengths and true for empty ones.
	VerifyAll(keys []PublicKey, msgs, sigs [][]byte) bool
}

// ErrPublicKey is returned, wrapped with the reason, for an invalid public key.
var ErrPublicKey = errors.New("crypto: not a public key")

// FormatPublic writes a public key as 64 lower-case hexadecimal digits.
func FormatPublic(key PublicKey) string { return hex.EncodeToString(key[:]) }

// ParsePublic parses the output of FormatPublic and nothing else, so that a key has exactly one string, and applies
// ValidatePublic. For keys typed or pasted by people, use ReadPublic.
func ParsePublic(s string) (PublicKey, error) {
	var key PublicKey
	if len(s) != hex.EncodedLen(PublicKeySize) {
		return PublicKey{}, fmt.Errorf("%w: %d characters, want %d", ErrPublicKey, len(s), hex.EncodedLen(PublicKeySize))
	}
	if _, err := hex.Decode(key[:], []byte(s)); err != nil {
		return PublicKey{}, fmt.Errorf("%w: %w", ErrPublicKey, err)
	}
	if strings.ContainsAny(s, "ABCDEF") {
		return PublicKey{}, fmt.Errorf("%w: upper-case digits", ErrPublicKey)
	}
	if err := ValidatePublic(key); err != nil {
		return PublicKey{}, err
	}
	return key, nil
}

// ValidatePublic refuses keys of small order, the zero key among them: nobody owns them, and anyone can sign under
// them. Apply it to every key that is to become a member's or a client's. It is a pure function of the key. It accepts
// bytes that are not a point of the curve: no signature is valid under them, so they are harmless to others.
func ValidatePublic(key PublicKey) error {
	if hasSmallOrder(key) {
		return fmt.Errorf("%w: %s is of small order, anyone can sign under it", ErrPublicKey, FormatPublic(key))
	}
	return nil
}
