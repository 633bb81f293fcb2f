// Package signed puts an operation into an envelope that an end user has signed. An application on package state accepts
// only such envelopes once its migration has called Tx.RequireSignatures. Unlike that package, this one does not depend
// on Pebble.
//
// An envelope is the text "twothirds-user-1 DEPLOYMENT USER NONCE PAYLOAD SIGNATURE", with single spaces. The user is an
// Ed25519 public key, and the signature covers all that precedes the last space. Both are in lower-case hexadecimal. The
// nonce is a decimal number below 2^64 without leading zeros, and the payload may have any bytes.
//
// From edition 1 of package state on, submitting an envelope again tells its outcome ([DecodeOutcome]), and users can
// sign queries too ([SignQuery]).
//
// # Limits
//
// The state keeps up to 35 KB for a user, which 270 operations fill. One forgery in each batch of 64 envelopes nearly
// doubles the cost of verifying all of them. A query expires by the agreed time, which operations advance and queries do
// not. A lagging replica judges the expiry by its own state. docs/editions.md says what differs before edition 3.
package signed

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/result"
)

// The refusals of an envelope. They have no effect, and the application does not see the operation.
const (
	ErrMalformed  result.Error = "signed: the operation is not a signed envelope"
	ErrDeployment result.Error = "signed: the operation is for another deployment"
	ErrSignature  result.Error = "signed: the signature is invalid"
	// ErrNonce is final. It does not say whether an earlier submission of the same envelope has succeeded. Edition 1
	// of package state returns it only for nonces that were used or too old before its adoption.
	ErrNonce result.Error = "signed: the nonce is used or too old"
)

// Window is how many of a user's highest nonces edition 0 of package state remembers; edition 1 has [Remembered]. A nonce
// is accepted once, unless that many higher ones have been used. It is not enough to limit the operations in flight,
// because those that have overtaken a delayed one count against it even after they have finished.
const Window = 64

// Withdrawal is the payload with which a client uses up the nonce of an envelope that it withdraws. The store refuses it,
// and Config.AdmitClient must let it pass. Before edition 3, Config.Apply gets it, and must refuse it without keeping a write.
const Withdrawal = "twothirds-withdrawal"

const (
	envelopeMagic      = "twothirds-user-1"
	deploymentBytesMax = 128
	suffixBytes        = 1 + 2*crypto.SignatureSize
)

// Sign returns the envelope of a payload. The nonce must be new for this key, and should rise: use a counter, or the time
// in microseconds. To retry after an unknown outcome, submit the same envelope, because a new one is another operation.
func Sign(key crypto.Signer, deployment string, nonce uint64, payload []byte) ([]byte, error) {
	return sign(envelopeMagic, key, deployment, nonce, payload)
}

func sign(magic string, key crypto.Signer, deployment string, number uint64, payload []byte) ([]byte, error) {
	if err := CheckDeployment(deployment); err != nil {
		return nil, err
	}
	text := fmt.Appendf(nil, "%s %s %x %d %s", magic, deployment, key.Public(), number, payload)
	signature, err := key.Sign(text)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(text, " %x", signature), nil
}

// errName can be a result, so its text must never change.
const errName result.Error = "signed: the name of a deployment must have 1 to 128 printable ASCII characters, and no space"

// CheckDeployment returns an error unless a name has 1 to 128 printable ASCII characters, and no space.
func CheckDeployment(name string) error {
	unfit := func(r rune) bool { return r <= ' ' || r > '~' }
	if name == "" || len(name) > deploymentBytesMax || strings.ContainsFunc(name, unfit) {
		return errName
	}
	return nil
}

// Envelope has the fields of an envelope. Payload and Message refer to the bytes that were parsed.
type Envelope struct {
	Deployment string
	User       crypto.PublicKey
	Nonce      uint64
	Payload    []byte

	Message, Signature []byte // the arguments for crypto.Ed25519.Verify
}

// Parse splits an envelope, or returns ErrMalformed. It does not verify the signature. Use it to read the operation in a
// receipt, or in state.Config.AdmitClient.
func Parse(op []byte) (Envelope, error) { return parse(envelopeMagic, op) }

func parse(magic string, op []byte) (Envelope, error) {
	end := len(op) - suffixBytes
	if end < 0 || op[end] != ' ' {
		return Envelope{}, ErrMalformed
	}
	fields := bytes.SplitN(op[:end:end], []byte(" "), 5)
	if len(fields) < 5 || string(fields[0]) != magic || CheckDeployment(string(fields[1])) != nil {
		return Envelope{}, ErrMalformed
	}
	user, userErr := crypto.ParsePublic(string(fields[2]))
	nonce, isNumber := parseNumber(fields[3])
	digits := op[end+1:]
	signature, signatureErr := hex.AppendDecode(nil, digits)
	if userErr != nil || !isNumber || signatureErr != nil || bytes.ContainsAny(digits, "ABCDEF") {
		return Envelope{}, ErrMalformed
	}
	return Envelope{Deployment: string(fields[1]), User: user, Nonce: nonce, Payload: fields[4], Message: op[:end:end], Signature: signature}, nil
}
