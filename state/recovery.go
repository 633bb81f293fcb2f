package state

import (
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The replica uses these methods to keep the state behind its log (spec X7), to rebuild it after a fix (spec C6), to
// explain failures, and to watch the disk.

// Directory returns the directory of the state.
func (s extended) Directory() string { return s.db.Dir() }

// FreeBytes is statedb.DB.FreeBytes.
func (s extended) FreeBytes() (free int64, known bool) { return s.db.FreeBytes() }

// UsedBytes is statedb.DB.UsedBytes.
func (s extended) UsedBytes() int64 { return s.db.UsedBytes() }

// isAllOf reports whether an application consists of the Store alone. A type that embeds the Store may have a cache,
// storage or a snapshot format of its own.
func (s *Store) isAllOf(application any) bool {
	_, standsIn := application.(extension.StandIn)
	return standsIn || application == s
}

// Defers reports whether an application is an exec.Deferrer.
func (s extended) Defers(application any) bool { return s.isAllOf(application) && s.db.CanDefer() }

// Attach implements exec.Deferrer.
func (s extended) Attach(awaitProof func(message.Seq) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.db.Attach(awaitProof)
}

// Detach implements exec.Deferrer.
func (s extended) Detach() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.Detach()
}

// MayRebuild reports whether the database may be replaced underneath an application. Not even Restore can be used to
// reset one that has more than the Store.
func (s extended) MayRebuild(application any) bool { return s.isAllOf(application) }

// BeginRebuild is statedb.DB.BeginRebuild.
func (s extended) BeginRebuild() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.BeginRebuild()
}

// SealRebuild is statedb.DB.SealRebuild.
func (s extended) SealRebuild(again uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.SealRebuild(again)
}

// HasSealed is statedb.DB.HasSealed.
func (s extended) HasSealed(again uint64) bool { return s.db.HasSealed(again) }

// SettleRebuild is statedb.DB.SettleRebuild.
func (s extended) SettleRebuild(logged uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.SettleRebuild(logged)
}

// OnScrubFailure is statedb.DB.OnScrubFailure.
func (s extended) OnScrubFailure(report func(error)) { s.db.OnScrubFailure(report) }

// Expiring returns the name of the deadline at which a panic has ended Execute, or nil.
func (s extended) Expiring() *string { return s.expiring }
