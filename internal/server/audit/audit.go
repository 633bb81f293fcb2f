// Package audit checks and prints a replica's log and snapshots without running the replica. It implements the command
// 'twothirds log'.
//
// [Open] returns an [Auditor], which offers three levels of detail: Read summarizes the log, Verify also checks the
// snapshots and computes the recovery plan, and Records lists the records. An audit never locks, changes or repairs a
// file, so the log may be damaged or in use. The package starts no goroutines.
package audit

import (
	"errors"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// ErrForeign reports a log in the format of package wal that was not written by a replica.
var ErrForeign = errors.New("not a replica's log: a different program wrote it")

// Severity says what a finding means for the replica. Every severity above Remark counts as a fault.
type Severity int

// The severities, in ascending order.
const (
	Remark      Severity = iota // nothing is wrong, or the damage has been repaired
	Unusable                    // the disk is intact, but the replica cannot use all that is on it
	Faulty                      // something is damaged, but the replica can start
	Refused                     // the replica does not start
	MustNotVote                 // the replica does not start, and may have lost a record of its votes
)

// findingsMax bounds the findings that are listed. Further ones are only counted.
const findingsMax = 1000

// Report is the result of an audit.
type Report struct {
	Findings []string // sentences for the operator, in the order of discovery
	Omitted  int      // the number of findings that are not listed
	Faults   int      // the number of findings other than remarks
	Worst    Severity

	Owner   *pbft.LogOwner // nil if no replica has written to the log
	Genesis bool           // the genesis is known and is that of the log's cluster, so signatures were checked
	InUse   bool           // a process has the log open
	Extent  wal.Extent
	Segment uint64 // the segment with the last record

	First, Last message.Seq     // the lowest and the highest block in the log, or 0
	Contiguous  message.Seq     // the log claims to hold every block from this one on; 0 if it was never compacted
	Root        message.Seq     // the block after which the chain of a restored cluster begins, else 0
	Decided     message.Seq     // the highest block that a certificate proves to be decided
	Stable      message.Seq     // the highest stable checkpoint
	Checkpoints int             // the number of stable checkpoints
	Operations  int             // the number of operations in the decided blocks
	State       *core.HardState // nil if the replica has not taken part in the protocol yet

	Epochs   []message.EpochCert // the certificates of the epochs that have ended; only Verify reports invalid ones
	Members  *message.Members    // of the newest epoch, or nil in epoch 0
	Evidence []*message.Evidence // the proofs of misbehaviour, of all epochs; only Verify checks them

	// FirstSession and LastSession are the times at which sessions were opened, by the clients' clocks, or zero.
	FirstSession, LastSession time.Time

	// Only Verify sets these fields.
	Snapshots int    // the number of snapshots
	Plan      string // what the replica would do at startup, one sentence per line; meaningless if Worst >= Refused
}

// Auditor examines one log in a single pass. Call one of its methods, once. It does not keep payloads in memory.
type Auditor struct {
	Report

	log       *setup.FoundLog
	reader    *wal.Reader
	now       time.Time
	progress  func(format string, args ...any)
	validator *message.Door // of the newest epoch so far; nil unless Report.Genesis is set
	epochsErr error         // why the epoch certificates are not valid

	newest      map[uint8]pbft.Logged // the last value of each slot
	chain       decidedChain
	certs       map[message.Seq]*message.CheckpointCert // without their signatures
	skipped     []skippedDamage
	loggedAgain uint64        // the recovery generation that the log records
	tables      []message.Seq // the blocks whose session tables the log refers to
	backup      bool          // the backup on which the cluster was founded is there and whole
	saved       map[message.Seq]savedState
}

// Open prepares the audit of a log. The time now serves to recognize clients with wrong clocks. Read and Verify call
// progress periodically with a line for a status display. An Auditor does not need to be closed.
func Open(log *setup.FoundLog, now time.Time, progress func(format string, args ...any)) (*Auditor, error) {
	r, err := wal.NewReader(log.Dir, wal.Options{SkipDamaged: true}) // classify damage as a starting replica does
	if err != nil {
		return nil, err
	}
	return &Auditor{
		log: log, reader: r, now: now, progress: progress, chain: decidedChain{links: make(map[message.Digest]chainLink)},
		newest: make(map[uint8]pbft.Logged), certs: make(map[message.Seq]*message.CheckpointCert), saved: make(map[message.Seq]savedState),
	}, nil
}

// note adds a finding.
func (r *Report) note(s Severity, format string, args ...any) {
	r.Worst = max(r.Worst, s)
	if s > Remark {
		r.Faults++
	}
	if len(r.Findings) == findingsMax {
		r.Omitted++
		return
	}
	r.Findings = append(r.Findings, fmt.Sprintf(format, args...))
}
