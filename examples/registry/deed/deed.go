// Package deed defines the operations of the example asset registry, for its replicas and its clients.
//
// An operation is one line of text with single spaces:
//
//	ASSET REVISION OWNER SIGNATURE
//
// OWNER is the Ed25519 public key of the new owner. SIGNATURE covers Realm, a space and the first three fields. Both
// are in lower-case hexadecimal. Revision 0 registers an asset, and its first owner signs it. Each transfer has the
// next revision, and the previous owner signs it.
package deed

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/result"
)

// Realm is part of every signed text. Give each deployment its own, so that a deed cannot be replayed in another. The
// cluster id would not do, because it changes when a backup is restored.
const Realm = "registry.example.com"

// The errors with which an operation can fail.
const (
	ErrMalformed result.Error = "the operation is not ASSET REVISION OWNER SIGNATURE"
	ErrRevision  result.Error = "the revision is not the asset's next one"
	ErrSignature result.Error = "the asset's owner has not signed the operation"
)

var assetName = regexp.MustCompile(`^[\w.-]{1,64}$`)

// Deed says who owns an asset.
type Deed struct {
	Asset    string // 1 to 64 ASCII letters, digits, dots, hyphens and underscores
	Revision uint64 // the number of transfers, including this one
	Owner    crypto.PublicKey
}

// String returns "ASSET REVISION OWNER".
func (d Deed) String() string { return fmt.Sprintf("%s %d %x", d.Asset, d.Revision, d.Owner[:]) }

// Parse accepts exactly the texts that String returns for valid deeds.
func Parse(text string) (Deed, error) {
	fields := strings.SplitN(text, " ", 3)
	if len(fields) != 3 || !assetName.MatchString(fields[0]) {
		return Deed{}, ErrMalformed
	}
	revision, _ := strconv.ParseUint(fields[1], 10, 64) // the comparison below finds an error
	owner, err := crypto.ParsePublic(fields[2])
	d := Deed{fields[0], revision, owner}
	if err != nil || d.String() != text {
		return Deed{}, ErrMalformed
	}
	return d, nil
}

// SignedText returns what the signature covers.
func (d Deed) SignedText() []byte { return []byte(Realm + " " + d.String()) }

// Sign returns the operation that records the deed.
func (d Deed) Sign(key crypto.Signer) ([]byte, error) {
	signature, err := key.Sign(d.SignedText())
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "%s %x", d, signature), nil
}

// ParseOp decodes an operation without verifying its signature.
func ParseOp(op string) (d Deed, signature []byte, err error) {
	space := strings.LastIndexByte(op, ' ')
	if signature, err = hex.DecodeString(op[space+1:]); err != nil || space < 0 {
		return Deed{}, nil, ErrMalformed
	}
	d, err = Parse(op[:space])
	return d, signature, err
}

// SignedBy reports whether signature is that of key for this deed.
func (d Deed) SignedBy(key crypto.PublicKey, signature []byte) bool {
	return crypto.Ed25519{}.Verify(key, d.SignedText(), signature)
}
