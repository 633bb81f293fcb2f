package signed

import (
	"bytes"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/result"
)

// The refusals of a signed query, besides ErrSignature. The application does not see such a query.
const (
	ErrQueryMalformed  result.Error = "signed: the signed query is malformed"
	ErrQueryDeployment result.Error = "signed: the query is for another deployment"
	ErrQueryExpired    result.Error = "signed: the query has expired; check the clock of the device that signs it"
)

const queryMagic = "twothirds-query-1"

// SignQuery returns a query that tells the application who asks. It needs edition 1 of package state.
//
// A signed query is like an envelope, but begins with "twothirds-query-1", and has the expiry in whole seconds since 1970
// in place of the nonce. Anybody who has a copy can use it until the agreed time is later than that. Five minutes from
// now is a good expiry.
func SignQuery(key crypto.Signer, deployment string, expires time.Time, payload []byte) ([]byte, error) {
	return sign(queryMagic, key, deployment, uint64(max(expires.Unix(), 0)), payload)
}

// Query has the fields of a signed query. Payload and Message refer to the bytes that were parsed.
type Query struct {
	Deployment string
	User       crypto.PublicKey
	Expires    uint64 // in seconds since 1970
	Payload    []byte

	Message, Signature []byte // the arguments for crypto.Ed25519.Verify
}

// IsQuery reports whether a query claims to be signed. All others are anonymous.
func IsQuery(query []byte) bool { return bytes.HasPrefix(query, []byte(queryMagic)) }

// ParseQuery splits a signed query, or returns ErrQueryMalformed. It does not verify the signature.
func ParseQuery(query []byte) (Query, error) {
	e, err := parse(queryMagic, query)
	if err != nil {
		return Query{}, ErrQueryMalformed
	}
	return Query{Deployment: e.Deployment, User: e.User, Expires: e.Nonce, Payload: e.Payload, Message: e.Message, Signature: e.Signature}, nil
}
