// Package recovery plans crash recovery: it chooses the state from which a replica restarts, given what is on its disk
// (spec R7).
//
// [Decide] is a pure function from a description of the disk to a [StartPlan]. The replica, the simulator and
// `twothirds log verify` each describe their disk and follow or print that plan, so they cannot disagree. [Files]
// describes the snapshot files of a real replica.
package recovery

import "github.com/twothirds-bft/twothirds/pbft/message"

// Disk describes what a replica has when it starts.
type Disk struct {
	Interval message.Seq // blocks between checkpoints
	Stable   message.Seq // the newest stable checkpoint in the log
	Decided  message.Seq // the newest block that a certificate in the log shows as decided, at least Stable

	// Gaps lists the blocks up to Decided that the log lacks, in ascending order. The blocks that compaction has
	// removed are a gap that begins at block 1.
	Gaps []Range

	// Backup is the root of a cluster that was founded on a backup, if the disk has that backup, and otherwise 0. The
	// blocks up to the root are a gap, and Stable is at least the root (spec K6, K8).
	Backup message.Seq

	Snapshots []Snapshot
	App       App

	Again       uint64      // the recovery generation of this start, at least LoggedAgain (spec C6)
	LoggedAgain uint64      // the recovery generation in which the log was last executed
	Accept      message.Seq // the snapshot that the operator has chosen as the start of generation Again, or 0
}

// Range is the blocks from First to Last, inclusive. The zero Range is empty.
type Range struct{ First, Last message.Seq }

// App describes the application.
type App struct {
	Restores bool // it can restore a snapshot
	// Oldest rules out the snapshots of earlier versions. If it is above 0, block 1 counts as missing for the empty state.
	Oldest uint32

	// Applied is the last block in the state that a durable application has kept. It is 0 for other applications.
	Applied message.Seq
	// Tables lists the blocks after which the session table is known and from which the application's stored results
	// can carry it forward to Applied. Block 0 stands for the empty table.
	Tables []message.Seq
}

// Snapshot describes a snapshot on the disk.
type Snapshot struct {
	Seq       message.Seq // it holds the state after this block
	Condition Condition
	Certified bool   // f+1 members have signed its root (spec C3)
	Confirmed bool   // a checkpoint certificate of the current generation names its state
	Again     uint64 // the recovery generation in which it was made
	Version   uint32 // of the application after its block; 0 if it is InLog
	InLog     bool   // it is stored in log entries and not in a file
}

// Condition says whether a snapshot can be used.
type Condition uint8

// The conditions of a snapshot.
const (
	// Whole means that no problem with the snapshot is known.
	Whole Condition = iota
	// Damaged means that its file is missing or does not hold the bytes that were written.
	Damaged
	// Wrong means that a checkpoint certificate contradicts it, or that nothing shows it to be what the replica wrote.
	Wrong
	// Unfaithful means that restoring it gave a state other than the one that was saved.
	Unfaithful
)

// Confirm records what the checkpoint certificate of the snapshot's block says about the snapshot's state. cert is nil
// if the log has none. A certificate of a generation below again says nothing (spec C6).
func (s *Snapshot) Confirm(cert *message.CheckpointCert, state, clients message.Digest, again uint64) {
	if cert == nil || cert.Again() < again {
		return
	}
	if s.Confirmed = cert.State == state && cert.Clients == clients; !s.Confirmed {
		s.Condition = Wrong
	}
}

// outdated reports whether the snapshot was made by an application that has been fixed since (spec C6).
func (d *Disk) outdated(s *Snapshot) bool { return s.Again < d.Again && !s.Confirmed }

// NeedsAccepting reports whether a replica starts from the snapshot only if the operator has chosen it. Either it does
// not restore faithfully, or it is outdated and no other member has vouched for it, so that it may hold a state that
// only this replica computed (spec C6).
func (d *Disk) NeedsAccepting(s *Snapshot) bool {
	return s.Condition == Unfaithful || s.Condition == Whole && d.outdated(s) && !s.Certified && !s.InLog
}

// trusted reports whether other members vouch for the snapshot's state.
func (s *Snapshot) trusted() bool { return s.Certified || s.Confirmed }

// reach returns the last block to which the log leads without a gap from the state after block from.
func (d *Disk) reach(from message.Seq) message.Seq {
	if gap := d.gapAfter(from); gap != (Range{}) {
		return gap.First - 1
	}
	return max(from, d.Decided)
}

// gapAfter returns the first missing blocks above block from.
func (d *Disk) gapAfter(from message.Seq) Range {
	for _, gap := range d.Gaps {
		if gap.Last > from {
			return Range{max(gap.First, from+1), gap.Last}
		}
	}
	return Range{}
}

// First returns the lowest block from which the log has all blocks up to block last, or last+1 if it lacks that block.
func (d *Disk) First(last message.Seq) message.Seq {
	if last > d.Decided {
		return last + 1
	}
	first := message.Seq(1)
	for _, gap := range d.Gaps {
		if gap.First <= last {
			first = min(gap.Last, last) + 1
		}
	}
	return first
}
