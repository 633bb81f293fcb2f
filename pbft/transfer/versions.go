package transfer

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file lets a release drop the rules of ended application versions (spec C5, C7). The package comment
// explains how.

// SetVersion records the application's version in the executed state. It comes before Executed for the same block.
func (m *Machine) SetVersion(version uint32) { m.keeper.version = version }

// hasSnapshotFrom reports whether the log continues a certified snapshot of a version, or of a later one.
func (m *Machine) hasSnapshotFrom(version uint32) bool {
	return slices.ContainsFunc(m.keeper.list, func(s *localSnapshot) bool { return s.Version >= version && m.keeper.continues(s) })
}

// needsOldRules reports whether a rebuild of the state would execute blocks of an ended version.
func (m *Machine) needsOldRules() bool {
	return m.cfg.Versioned && m.keeper.version > 0 && !m.hasSnapshotFrom(m.keeper.version)
}

// limitRequests does without a snapshot of the current version once the request with the longest delay has failed too. The others
// may make no snapshots, or different ones, and each request adds filler blocks to logs that then cannot be compacted.
func (m *Machine) limitRequests(now clock.Instant) {
	r := &m.repair
	failed := r.seq+2*m.cfg.Interval <= m.keeper.stable && !now.Before(r.next)
	if failed && r.tries >= backoffMax && !m.Unrebuildable() {
		m.abandoned = m.keeper.version
	}
}

// Unrebuildable reports whether the log and the certified snapshots lead to the executed state only through versions that the
// program does not support.
func (m *Machine) Unrebuildable() bool {
	return m.cfg.Oldest > 0 && m.keeper.version > 0 && !m.hasSnapshotFrom(m.cfg.Oldest)
}

// IgnoresBlocks reports whether the caller must keep BLOCKS from the core, after passing them to Take. That is so while the
// replica has no state and its program cannot execute block 1. The answer is the same for all members.
func (m *Machine) IgnoresBlocks(message.ReplicaID) bool {
	return m.fetcher.skipsHistory
}
