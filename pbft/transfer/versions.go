package transfer

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A replica that resumes from its database never executes old blocks. So nobody notices if a release changes or drops the rules of
// an ended version, until a repair or a new member begins at block 1. Two rules make those independent of the old rules:
//
//   - A replica requests a snapshot until it has a certified one of its current version (spec C5).
//   - A replica without a state downloads a snapshot although its peers have block 1 (spec C7). Its driver withholds their
//     BLOCKS from the core meanwhile, to which that looks like compacted logs.
//
// A faulty member must not keep such a replica waiting for a snapshot. If the program supports version 0, the replica therefore
// turns to block 1 permanently as soon as it is not downloading one that a correct member offers, after some time to begin.

// waitForDownload is that time, from the first offer. It lets further links come up.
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
