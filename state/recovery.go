package state

import "github.com/twothirds-bft/twothirds/internal/base/extension"

// The replica uses these methods to rebuild the state after a fix (spec C6), to explain failures, and to
// watch the disk.

// Directory returns the directory of the state.
func (s extended) Directory() string { return s.db.Dir() }

// FreeBytes is statedb.DB.FreeBytes.
func (s extended) FreeBytes() (free int64, known bool) { return s.db.FreeBytes() }

// UsedBytes is statedb.DB.UsedBytes.
func (s extended) UsedBytes() int64 { return s.db.UsedBytes() }

// MayRebuild reports whether the database may be replaced underneath an application. A type that embeds the Store may
// have a cache, storage or a snapshot format of its own, so not even its Restore can be used to reset it.
func (s extended) MayRebuild(application any) bool {
	_, follows := application.(extension.RebuildFollower)
	return follows || application == s.Store
}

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
