// Package measure holds the counters and histograms that replicas and clients keep for package metrics. It lets them
// measure without depending on Prometheus, and without exporting what they measure.
//
// Nothing here is updated for each operation: callers count whole blocks, messages or requests, or take samples. All
// types are safe for concurrent use, their zero values are ready, and no reader delays a writer.
package measure

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Packages pbft and client set these functions when they are initialized.
var (
	// OfReplica returns the measurements of a *pbft.Replica.
	OfReplica func(replica any) *Replica
	// OfClient returns the measurements of a *client.Client.
	OfClient func(client any) *Client
)

// Replica holds the measurements of one run of a replica.
type Replica struct {
	Operations atomic.Uint64 // executed by the application
	Postponed  atomic.Uint64 // operations that did not fit into the budget of their block
	Sessions   atomic.Int64  // in the session table
	Reads      [ReadKinds]atomic.Uint64
	Rejections [RejectionKinds]atomic.Uint64
	// Interruptions counts the interrupted jobs on views, in the order of the values of reads.Interruption (spec Q8).
	Interruptions [3]atomic.Uint64

	BodiesWhole, BodiesDecoded atomic.Uint64 // received in one frame, and in pieces

	ClientPauses atomic.Int64 // microseconds for which the throttle has paused links, summed over all clients
	ClientWaste  atomic.Int64 // nanoseconds for which their links were paused for waste (spec D6)
	HeldRequests atomic.Int64 // that have waited for the agreed time

	// The stages of a request: from its arrival to a block, from there to the decision, from there to the start of the
	// block's execution, and from there to the replies.
	Propose, Agree, Wait, Execute Histogram
	// Blocks says when each recent block began its current stage.
	Blocks Stopwatch

	Sync Histogram // writes of the log that end with a sync

	Snapshot, SnapshotPause Histogram // the time to write a snapshot, and the part of it for which execution waits
	SnapshotFailures        atomic.Uint64

	ViewChanges [256]atomic.Uint64 // by core.Cause

	ClientComplaints atomic.Uint64 // terms that the complaint of a client has ended (spec T13)
	Peers            atomic.Pointer[[]Peer]
	Evidence         atomic.Pointer[[]Offence] // without duplicates
	Problems         atomic.Pointer[Problems]
	Waits            atomic.Pointer[message.Waits] // nil unless the replica finds a primary slow (spec S7)
	ChangesLeft      atomic.Int64                  // see message.Epochs.ChangesLeft

	primaries sync.Map // from message.ReplicaID to *Primary
	waste     sync.Map // from message.ReplicaID to *atomic.Int64

	// These do not change once the replica has started.
	SessionsMax int
	FreeBytes   func() (free int64, known bool) // of the log's disk
	State       func() State                    // returns the current store, or nil unless the application is on package state
	// CallHook calls a function of state.Config, and reports its panic as a problem. It is nil if there is no store.
	CallHook func(function string, hook func())
}

// Primary holds what a replica has seen under one member as the primary.
type Primary struct {
	Operations  atomic.Uint64 // in the decided blocks that it has proposed
	Led         atomic.Int64  // nanoseconds for which it was the primary of the target view
	LongestWait atomic.Int64  // nanoseconds for which a request or block has waited in its latest turn
	ShortTerms  atomic.Uint64 // its terms that a complaint has ended (spec T13)
	Complaints  atomic.Uint64 // the terms of others that its own complaints have ended
}

// Under returns the measurements under a member as the primary.
func (r *Replica) Under(id message.ReplicaID) *Primary {
	p, ok := r.primaries.Load(id)
	if !ok {
		p, _ = r.primaries.LoadOrStore(id, new(Primary))
	}
	return p.(*Primary)
}

// MemberWaste returns the nanoseconds for which a member's link was paused for waste (spec D6).
func (r *Replica) MemberWaste(id message.ReplicaID) *atomic.Int64 {
	p, ok := r.waste.Load(id)
	if !ok {
		p, _ = r.waste.LoadOrStore(id, new(atomic.Int64))
	}
	return p.(*atomic.Int64)
}

// State measures the database of package state. Its methods are safe for concurrent use.
type State interface {
	FreeBytes() (free int64, known bool)
	UsedBytes() int64
	Missing() (path string) // of a file that has been deleted or replaced, or ""
	Lookups() (hits, misses uint64)
	CompactionBacklog() (bytes uint64, known bool)
}

// The kinds of reads.
const (
	ReadLinearizable = iota
	ReadStale
	ReadOrdered
	ReadLocal
	ReadKinds
)

// The reasons for which a replica rejects a request.
const (
	RejectedBusy = iota
	RejectedByApplication
	RejectedSessionExpired
	RejectedSessionsFull
	RejectedOutsideWindow
	RejectionKinds
)

// Peer is what a replica knows of another member.
type Peer struct {
	Replica    message.ReplicaID
	Responsive bool          // it has recently answered a ping
	RoundTrip  time.Duration // smoothed; 0 while unknown
	Lag        message.Seq   // how many blocks its last report is behind this replica's last decision
	LagKnown   bool          // it has reported
}

// Offence identifies a piece of evidence (spec E1).
type Offence struct {
	Culprit message.ReplicaID
	Kind    message.EvidenceKind
}

// Client holds the measurements of a client.
type Client struct {
	Operations Histogram // from the submission of a request's first operation to its outcome
	Reads      Histogram // a sample of the calls that read
}
