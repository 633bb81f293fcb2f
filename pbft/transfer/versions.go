package transfer

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file makes repairs independent of the rules of ended application versions (spec C5, C7). The package comment
// explains how.

// waitForDownload is how long after the first offer a replica without a state may turn to block 1. It lets further links
// come up.
const waitForDownload = 5 * clock.Second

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

// IgnoresBlocks reports whether the caller must keep a member's BLOCKS from the core, after passing them to Take.
func (m *Machine) IgnoresBlocks(from message.ReplicaID) bool {
	f := m.fetcher
	s := f.source(from)
	return f.prefersSnapshot() || f.skipsHistory && s != nil && s.hasSnapshot()
}

// prefersSnapshot reports whether offers of blocks do not count.
func (f *Fetcher) prefersSnapshot() bool {
	return f.skipsHistory && (f.cfg.Oldest > 0 || f.weak((*source).hasSnapshot))
}

// skipsAtOnce reports whether there is no reason to wait for further links, because a correct member has the best snapshot.
func (f *Fetcher) skipsAtOnce(now clock.Instant) bool {
	if !f.skipsHistory {
		return false
	}
	_, best := f.best(now)
	return best != nil && f.offered(best)
}

// limitSkipping turns to block 1 if that is possible, and no download has come about.
func (m *Machine) limitSkipping(now clock.Instant, out *Output) {
	f := m.fetcher
	if !f.skipsHistory || f.cfg.Oldest > 0 {
		return
	}
	if slices.ContainsFunc(f.sources, func(s source) bool { return s.hasSnapshot() }) {
		m.skipping.note(true, now)
		out.wakeAt(now.Add(tick))
	}
	downloading := f.target != nil && f.target.trusted && f.offered(&f.target.Cert)
	f.skipsHistory = downloading || !m.skipping.lasted(waitForDownload, now)
}
