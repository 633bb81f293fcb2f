package state

import "github.com/twothirds-bft/twothirds/pbft/message"

// The replica uses these methods to keep the state behind its log (spec X7), to rebuild it after a fix (spec C6), to
// explain failures, and to watch the disk.

// Directory implements extension.Store.
func (s extended) Directory() string { return s.db.Dir() }

// FreeBytes is statedb.DB.FreeBytes.
func (s extended) FreeBytes() (free int64, known bool) { return s.db.FreeBytes() }

// UsedBytes is statedb.DB.UsedBytes.
func (s extended) UsedBytes() int64 { return s.db.UsedBytes() }

// Missing is statedb.DB.Missing.
func (s extended) Missing() string { return s.db.Missing() }

// CanDefer implements extension.Deferrer.
func (s extended) CanDefer() bool { return s.db.CanDefer() }

// Attach implements extension.Deferrer.
func (s extended) Attach(awaitProof func(message.Seq) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.db.Attach(awaitProof)
}

// Detach implements extension.Deferrer.
func (s extended) Detach() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.Detach()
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
