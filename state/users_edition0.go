package state

import (
	"slices"

	"github.com/twothirds-bft/twothirds/state/signed"
)

// Edition 0 keeps a list of each user's highest nonces, without outcomes. Edition 1 never changes that list, and goes on
// refusing the nonces that it excludes.

// nonces returns a user's list in ascending order.
func (v *View) nonces(user string) []uint64 {
	stored := v.get(noncePrefix + user)
	list := make([]uint64, len(stored)/numberBytes, len(stored)/numberBytes+1)
	for i := range list {
		list[i] = numberAt(stored, i)
	}
	return list
}

// admitsNonce reports whether a list proves that a nonce is unused.
func admitsNonce(list []uint64, nonce uint64) bool {
	at, used := slices.BinarySearch(list, nonce)
	return !used && (at > 0 || len(list) < signed.Window)
}

// useNonce records a nonce of the transaction's user, unless it has been used or may have been.
func (tx *Tx) useNonce(nonce uint64) error {
	list := tx.nonces(tx.user)
	if !admitsNonce(list, nonce) {
		return signed.ErrNonce
	}
	at, _ := slices.BinarySearch(list, nonce)
	list = slices.Insert(list, at, nonce)
	value := numbers(list[max(len(list)-signed.Window, 0):]...)
	replaced := tx.put(noncePrefix+tx.user, value)
	tx.charge(len(tx.user) + replaced + len(value))
	tx.Keep()
	return nil
}
