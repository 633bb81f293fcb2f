// Package storequery has the two unsigned queries that package state answers itself, so that a user's client does not depend
// on its own clock (spec X20).
//
// A signed query would not work, because it expires by the very clock that is in doubt. But an unsigned query could already
// have a meaning in some application. These two therefore begin like signed queries, which the store intercepts from edition 1
// on.
//
// An application of edition 0 does see them, and may answer anything. A valid answer therefore repeats its query, and a client
// ignores any other.
package storequery

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/twothirds-bft/twothirds/crypto"
)

// Time asks for the agreed time, in whole seconds since 1970.
const Time = "twothirds-query-1?time"

const noncePrefix = "twothirds-query-1?nonce "

// Nonce returns the query for a user's highest nonce.
func Nonce(user crypto.PublicKey) string { return noncePrefix + crypto.FormatPublic(user) }

// ParseNonce is the inverse of Nonce.
func ParseNonce(query []byte) (user crypto.PublicKey, ok bool) {
	text, ok := bytes.CutPrefix(query, []byte(noncePrefix))
	if !ok {
		return user, false
	}
	user, err := crypto.ParsePublic(string(text))
	return user, err == nil
}

// Answer encodes the answer to either query.
func Answer(query []byte, number uint64) []byte { return fmt.Appendf(nil, "%s %d", query, number) }

// Unsigned is the answer to the query for a nonce if the rules require no signatures, and so would execute a repeat.
func Unsigned(query []byte) []byte { return fmt.Appendf(nil, "%s unsigned", query) }

// ParseAnswer is the inverse of Answer.
func ParseAnswer(query string, answer []byte) (number uint64, ok bool) {
	digits, ok := bytes.CutPrefix(answer, []byte(query+" "))
	number, err := strconv.ParseUint(string(digits), 10, 64)
	return number, ok && err == nil
}
