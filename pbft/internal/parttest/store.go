package parttest

import (
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Store is an extension.Store that does nothing. A test embeds it, and adds the methods that it is about.
type Store struct{ extension.Store }

// Application implements extension.Store.
func (Store) Application() any { return nil }

// Directory implements extension.Store.
func (Store) Directory() string { return "" }

// Admission implements extension.Store.
func (Store) Admission() func(message.PublicKey, []byte) error { return nil }

// Agenda implements extension.Store.
func (Store) Agenda() *readings.Agenda { return nil }

// TrialWarnings implements extension.Store.
func (Store) TrialWarnings() []string { return nil }

// Edition implements extension.Store.
func (Store) Edition() int { return 0 }

// RunsEdition0 implements extension.Store.
func (Store) RunsEdition0() bool { return false }

// TrialOutdated implements extension.Store.
func (Store) TrialOutdated() bool { return false }

// IndexProblem implements extension.Store.
func (Store) IndexProblem() string { return "" }

// AsideProblem implements extension.Store.
func (Store) AsideProblem() string { return "" }

// Running implements extension.Store.
func (Store) Running() extension.Call { return extension.Call{} }

// OnFailure implements extension.Store.
func (Store) OnFailure(func(function, subject string, err error)) {}

// OnScrubFailure implements extension.Store.
func (Store) OnScrubFailure(func(error)) {}

// HasSealed implements extension.Store.
func (Store) HasSealed(uint64) bool { return false }

// SettleRebuild implements extension.Store.
func (Store) SettleRebuild(uint64) error { return nil }
