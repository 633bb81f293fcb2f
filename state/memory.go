package state

// The replica uses these methods to size and watch the memory of the database.

// SetBudget is statedb.DB.SetBudget.
func (s extended) SetBudget(bytes int64) (applies bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.SetBudget(bytes)
}

// Lookups is statedb.DB.Lookups.
func (s extended) Lookups() (hits, misses uint64) { return s.db.Lookups() }

// CompactionBacklog is statedb.DB.CompactionBacklog.
func (s extended) CompactionBacklog() (bytes uint64, known bool) { return s.db.CompactionBacklog() }
