// Package access lets the packages below state call methods of state.View and state.Store that are no part of
// their API.
package access

import (
	"iter"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
)

// Store has the methods of a state.Store that package statetest needs. V is *state.View, which this package cannot import.
type Store[V any] interface {
	extension.Store
	storeprobe.Store

	Database() *statedb.DB
	// Read lends f a view of the state.
	Read(f func(V))
}

// View has the methods of a state.View.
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
