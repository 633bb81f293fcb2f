package state

import (
	"slices"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// RequireSignatures makes every later operation an envelope of package state/signed. The store verifies the signature
// and uses up the nonce. Config.Apply then gets only the payload, and its refusal is final. Only Config.Migrate may call
// this method.
//
// The name keeps an operation for one deployment from being replayed in another, so take it from [Tx.InitialData]. The
// migration fails unless signed.CheckDeployment accepts it.
func (tx *Tx) RequireSignatures(deployment string) {
	tx.requireMigration("RequireSignatures")
	if err := signed.CheckDeployment(deployment); err != nil {
		tx.end(err)
	}
	tx.put(deploymentKey, []byte(deployment))
}

// User returns the public key that has signed the operation, as crypto.FormatPublic writes it. It is empty outside
// Config.Apply, and without [Tx.RequireSignatures]. Anybody can make a key, so check what that user may do.
func (tx *Tx) User() string { return tx.user }

func (v *View) deployment() string { return string(v.get(deploymentKey)) }

// authenticate returns the payload of an envelope, and keeps the record of its nonce (spec X20).
func (tx *Tx) authenticate(deployment string, op []byte) ([]byte, error) {
	e, err := signed.Parse(op)
	switch {
	case err != nil:
		return nil, err
	case e.Deployment != deployment:
		return nil, signed.ErrDeployment
	case !tx.Verify(e.User, e.Message, e.Signature):
		return nil, signed.ErrSignature
	}
	tx.user = crypto.FormatPublic(e.User)
	if !tx.useNonce(e.Nonce) {
		return nil, signed.ErrNonce
	}
	tx.Keep()
	return e.Payload, nil
}

// nonces returns a user's highest nonces in ascending order.
func (v *View) nonces(user string) []uint64 {
	stored := v.get(noncePrefix + user)
	list := make([]uint64, len(stored)/numberBytes, len(stored)/numberBytes+1)
	for i := range list {
		list[i] = numberAt(stored, i)
	}
	return list
}

// useNonce records a nonce of the transaction's user, unless it has been used or may have been.
func (tx *Tx) useNonce(nonce uint64) bool {
	list := tx.nonces(tx.user)
	at, used := slices.BinarySearch(list, nonce)
	if used || at == 0 && len(list) == signed.Window {
		return false
	}
	list = slices.Insert(list, at, nonce)
	value := numbers(list[max(len(list)-signed.Window, 0):]...)
	replaced := tx.put(noncePrefix+tx.user, value)
	tx.charge(len(tx.user) + replaced + len(value))
	return true
}

// expectEnvelope predicts the signature that authenticate will verify.
func expectEnvelope(deployment string, op []byte) *Signature {
	e, err := signed.Parse(op)
	if err != nil || e.Deployment != deployment {
		return nil
	}
	return &Signature{Key: e.User, Message: e.Message, Bytes: e.Signature}
}
