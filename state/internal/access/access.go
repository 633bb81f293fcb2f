// Package access lets the packages below state call methods of state.View that are no part of its API.
package access

import "iter"

// View has those methods.
type View interface {
	// Fail ends the operation, deadline, migration or query with an error, as a limit does. It does not return.
	Fail(err error)
	// Descend is like state.View.Range in the opposite order. to must not be empty.
	Descend(from, to string) iter.Seq2[string, []byte]
	// Deployment returns the name for which users must sign, or "".
	Deployment() string
	// HighestNonce returns the highest nonce that a user has used, or 0.
	HighestNonce(user string) uint64
}

// Of returns the View of a *state.View or a *state.Tx. Package state sets it.
var Of func(view any) View
