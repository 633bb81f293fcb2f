// Package signingtest imitates a hardware security module for tests.
package signingtest

import (
	stdcrypto "crypto"
	"crypto/ed25519"
	"errors"
	"io"

	voi "github.com/oasisprotocol/curve25519-voi/primitives/ed25519"

	"github.com/twothirds-bft/twothirds/crypto"
)

// Fault is what a Device does in place of signing.
type Fault int

// The faults. A device that is slow or hangs is one whose Before takes long.
const (
	None Fault = iota
	Fail
	Panic
	Corrupt // it returns an invalid signature
)

// ErrDown is the error of Fail and the value of Panic.
var ErrDown = errors.New("the device is down")

// Device is a signer of the standard library's type. Like some real devices it adds randomness, so two signatures of
// one message differ.
type Device struct {
	Key *crypto.PrivateKey
	// Before is called for each message, possibly concurrently, and decides what happens to it.
	Before func(msg []byte) Fault
}

// Public implements the standard library's crypto.Signer.
func (d Device) Public() stdcrypto.PublicKey {
	key := d.Key.Public()
	return ed25519.PublicKey(key[:])
}

// Sign implements the standard library's crypto.Signer.
func (d Device) Sign(rand io.Reader, msg []byte, opts stdcrypto.SignerOpts) ([]byte, error) {
	switch d.Before(msg) {
	case Fail:
		return nil, ErrDown
	case Panic:
		panic(ErrDown)
	case Corrupt:
		msg = []byte("another message")
	}
	return voi.PrivateKey(d.Key.TLSKey()).Sign(rand, msg, &voi.Options{Hash: opts.HashFunc(), AddedRandomness: true})
}

// Signer returns the device behind the library's adapter.
func (d Device) Signer() *crypto.ExternalSigner {
	s, err := crypto.NewExternalSigner(d)
	if err != nil {
		panic(err)
	}
	return s
}
