// Package access lets the packages below state call methods of state.View and state.Store that are no part of
// their API.
package access

import (
	"iter"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Store has the methods of a state.Store that package statetest needs. V is *state.View, which this package cannot import.
type Store[V any] interface {
	extension.Store
	storeprobe.Store

	Database() *statedb.DB
	// Read lends f a view of the state.
	Read(f func(V))
	// Observe has the tables report to o.
	Observe(o Observer)
	// Expect calls state.Config.Expect as a block with several operations would.
	Expect(op pbft.Op)
}

// Observer learns how the rules use their keys and tables, so that package statetest can report mistakes. It changes no outcome.
type Observer interface {
	// Used is called for each read or write of a table. The declaration is comparable, and identifies the call of table.New.
	Used(table string, declaration any)
	// MetTwice is called if one loop over an index yields the record with this printable key for the second time.
	MetTwice(index, record string)
	// NotReady is called if a call needs an index that is not ready, in a version that has the index. That includes a
	// successful write that passes by an index which nothing builds, but not a deadline that View.Need ends.
	NotReady(index string)
	// Mistyped is called if a prefix or a bound does not match the keys of a table or an index.
	Mistyped(name string, argument any)
	// LookedUp is called for each single key that the rules ask for.
	LookedUp(key string, found bool)
	// Building is called, from edition 1 on, if table.Index.Build sets a deadline for its next step.
	Building(index Index, deadline string)
}

// View has the methods of a state.View.
type View interface {
	// Fail ends the operation, deadline, migration or query with an error, as a limit does. It does not return.
	Fail(err error)
	// Descend is like state.View.Range in the opposite order. to must not be empty.
	Descend(from, to string) iter.Seq2[string, []byte]
	// Lend is like state.View.Get for a key in two parts. The value must not be changed, and is valid only until the state
	// is read or written again.
	Lend(prefix string, rest []byte) []byte
	// CountRead counts an entry towards the limit of the call's reads.
	CountRead(bytes int)
	// BeginUpkeep keeps reads from being counted until the matching EndUpkeep, because the rules have not asked for them.
	BeginUpkeep()
	EndUpkeep()
	// Need is called before a call gets err because an index is not ready. From edition 2 on, it ends a deadline, which
	// runs again later.
	Need(index Index, err error)
	// NoteReady is called in the transaction in which an index becomes ready.
	NoteReady()
	// Edition returns the edition that a migration has adopted, or 0.
	Edition() int
	// Observer returns the store's Observer, which is nil outside package statetest.
	Observer() Observer
	// FailsOnPanic reports whether a test wants to see the panics that a replica survives.
	FailsOnPanic() bool
	// Lists reports whether state.Config.Indexes has an index.
	Lists(index Index) bool
	// Notice tells the store that the rules have an index, for its problems and trials. It changes no outcome.
	Notice(index Index)
	// FirstUse reports whether the store is asked about an index for the first time. It is false unless the genesis has
	// founded the state's edition, because an older history may have lived with a faulty index.
	FirstUse(index Index) bool
	// Stop stops the replica for a mistake in the rules, even if they recover. It does not return.
	Stop(err error)
	// Deployment returns the name for which users must sign, or "".
	Deployment() string
	// HighestNonce returns the highest nonce that a user has used, or 0.
	HighestNonce(user string) uint64
	// HasReadNow reports whether state.View.Now has been called.
	HasReadNow() bool
	// Needed returns the index at which Need has ended the call, or nil.
	Needed() Index
}

// Of returns the View of a *state.View or a *state.Tx. Package state sets it.
var Of func(view any) View
