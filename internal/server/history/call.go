// Package history is the subcommand that executes a backup or a log again with the program's own rules, checks it, and
// prints what each operation has done (spec K11).
package history

import (
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Store has the methods of a state.Store that the subcommand needs.
type Store interface {
	// OnCall has report called after each operation that is not postponed, and after each deadline and migration. The
	// Call is only lent.
	OnCall(report func(*Call))
	// Walk visits the application's entries in order, until visit returns false.
	Walk(visit func(key string, value []byte) bool) error
	// CopyTo writes the state to a new state directory.
	CopyTo(dir string) error
	SetBudget(bytes int64) (applies bool, err error)
}

// Kind says which function of the application a Call is.
type Kind string

// The kinds, as the output names them.
const (
	Operation Kind = "operation"
	Deadline  Kind = "deadline"
	Migration Kind = "migration"
	Index     Kind = "index" // a step of a build
)

// Call is one call of the application, with its lasting effects.
type Call struct {
	Kind    Kind
	Block   message.Seq
	Version uint32
	Time    time.Time // the agreed time, or zero

	Client message.PublicKey // of an operation
	User   string            // who has signed its envelope, or ""
	Data   []byte            // the operation, the name of the deadline or index, or the version in decimal
	Result []byte            // as package state/result decodes it

	Writes    []Write
	Events    []Event
	Deadlines []string // those that it has set or removed, in printable ASCII
}

// Write is a change of an application's key. A nil value means that the key is absent.
type Write struct {
	Key      string
	Old, New []byte
}

// Event is an event that a Call has emitted.
type Event struct {
	Number uint64
	Data   []byte
}
