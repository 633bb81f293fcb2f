package main

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
)

const realm = "holds.example.com " // names the deployment, so that no other accepts its operations

const (
	errMalformed result.Error = "the operation is malformed"
	errSignature result.Error = "the signature is wrong"
	errNonce     result.Error = "the nonce is not the user's next one"
)

// apply executes "USER SIGNATURE NONCE COMMAND".
func apply(tx *state.Tx, op pbft.Op) ([]byte, error) {
	fields := strings.SplitN(string(op.Data), " ", 4)
	if len(fields) != 4 {
		return nil, errMalformed
	}
	user, nonce, command := fields[0], fields[2], fields[3]
	key, keyErr := crypto.ParsePublic(user) // accepts only one spelling of each key
	signature, signatureErr := hex.DecodeString(fields[1])
	if keyErr != nil || signatureErr != nil {
		return nil, errMalformed
	}
	if !(crypto.Ed25519{}).Verify(key, []byte(realm+nonce+" "+command), signature) {
		return nil, errSignature
	}
	next := nextNonce(&tx.View, user)
	if nonce != strconv.FormatUint(next, 10) {
		return nil, errNonce
	}
	tx.Set("nonce/"+user, fmt.Append(nil, next+1))
	tx.Keep() // any refusal from here on is final
	return nil, execute(tx, user, command)
}

func nextNonce(v *state.View, user string) uint64 {
	n, _ := strconv.ParseUint(string(v.Get("nonce/"+user)), 10, 64) // 0 for a new user
	return n
}
