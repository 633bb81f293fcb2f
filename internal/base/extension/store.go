package extension

import (
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Store has all that a replica needs from a state.Store, beyond the public interfaces of package pbft.
type Store interface {
	Deferrer
	Rebuilder
	measure.State

	// Application returns the *state.Store itself.
	Application() any
	// Directory returns the directory of the state.
	Directory() string
	// Admission returns state.Config.AdmitClient, which may be nil.
	Admission() func(client message.PublicKey, op []byte) error
	// Inherit takes over the callbacks and the memory budget of the store that this one replaces in an application. That
	// store may be closed. If the database fails meanwhile, its next use reports the error.
	Inherit(old Store)

	// Agenda returns what the store waits for, or nil if it has never used the time (spec X16).
	Agenda() *readings.Agenda
	// AsideProblem describes the deadlines that are set aside, or returns "".
	AsideProblem() string
	// Running returns the call that has not returned, or at which a panic has ended Execute. If there is none, its
	// Function is "". Any goroutine may call it, and it does not wait.
	Running() Call
	// TryVersions runs the migrations to the versions that have not begun, and discards their writes. It returns the
	// newest version that the replica may offer, and why the state cannot reach the newest of the rules (spec X17).
	// Rules whose past migrations contradict the state get an error even if they have no further version. level is the
	// feature level of the next block.
	TryVersions(initialData string, level uint32) (newest uint32, why error)
	// TrialWarnings describes the risks that the last TryVersions has found, and that withhold no version.
	TrialWarnings() []string
	// Edition returns the edition that the state has adopted.
	Edition() int
	// RunsEdition0 reports whether the last block that the store has executed had edition 0. Any goroutine may call it, and
	// it does not wait.
	RunsEdition0() bool
	// TrialOutdated reports whether the store has learned more about its rules since TryVersions.
	TrialOutdated() bool
	// IndexProblem describes the indexes that do not become ready by themselves, or returns "".
	IndexProblem() string

	// OnFailure has report called with the errors of Expire and Migrate, which no client gets. The subject is the name
	// of the deadline, or the version.
	OnFailure(report func(function, subject string, err error))
	// OnPanic has report called for each panic of Apply or Expire that fails only that call. The stack of report still has
	// the frames that have panicked.
	OnPanic(report func(Panic))
	// OnScrubFailure has report called when the check of the database in the background finds damage.
	OnScrubFailure(report func(error))
}

// Deferrer stores nothing of a block before the log proves it decided. It therefore executes blocks as early as a
// volatile application does (spec N6, X7).
type Deferrer interface {
	// CanDefer reports whether the other methods may be called. It is false for a store in memory.
	CanDefer() bool
	// Attach has the store call awaitProof before it stores the state after a block, and give up if that fails.
	Attach(awaitProof func(message.Seq) error)
	// Detach is called once the replica has stopped, if its log has failed. The store discards the blocks that it must
	// not store. After any other stop, awaitProof accepts every block at once.
	Detach() error
}

// Rebuilder builds the state of a new recovery generation beside the old one (spec C6). statedb.DB documents the methods.
type Rebuilder interface {
	BeginRebuild() error
	SealRebuild(again uint64) error
	HasSealed(again uint64) bool
	SettleRebuild(logged uint64) error
}
