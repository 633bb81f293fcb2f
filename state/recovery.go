package state

// The replica uses these methods to rebuild the state after a fix (spec C6), and to explain failures.

// Directory returns the directory of the state.
func (s extended) Directory() string { return s.db.Dir() }

// BeginRebuild is statedb.DB.BeginRebuild.
func (s extended) BeginRebuild(again uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.BeginRebuild(again)
}

// SettleRebuild is statedb.DB.SettleRebuild.
func (s extended) SettleRebuild(logged uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.SettleRebuild(logged)
}

// Expiring returns the name of the deadline at which a panic has ended Execute, or nil.
func (s extended) Expiring() *string { return s.expiring }
