package pbft

import (
	"context"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/verify"
	"github.com/twothirds-bft/twothirds/transport"
)

func init() {
	measure.OfReplica = func(r any) *measure.Replica { return &r.(*Replica).life.Measures }
	measure.DelaysOf = func(r any) measure.Delays { return r.(*Replica).engine.Delays() }
}

// Status describes a replica at one moment. It is a copy. The embedded Condition says what the replica waits for, and
// Waiting says the same in words.
type Status struct {
	core.Status
	Left     []core.Left // why the previous view ended
	Replica  message.ReplicaID
	Executed message.Seq
	Frames   verify.Counts
	Checked  uint64 // signatures verified since the start, each of a batch counted
	Links    []transport.Link
	Peers    []Peer        // how the other members are reached, in the order of their ids
	SyncP99  time.Duration // the time of a slow sync: the median of the longest ones of the last seconds
	Err      error         // why the replica stopped, nil while it runs
	Versions Versions      // of the application
	Level    Level         // of the engine
	Learner  string        // if this replica never votes (Config.Learn): what that means, in words
	Wall     error         // the problem with the member's clock, once the application uses the time
	Problems []Problem     // what needs the operator, as of at most a second ago
	Room     Room          // the disk usage of log and snapshots

	// Avoided has the voters that this replica does not want as its primary, in the order of their ids. They are listed
	// in Config.Avoid, or convicted by evidence.
	Avoided []message.ReplicaID

	// AgreedTime is the time of package state or agreed, or zero if the members have not agreed on one.
	AgreedTime time.Time

	// State is the application's digest after block StateSeq: that of the newest checkpoint, or of the newest call of
	// Replica.State.
	State    Digest
	StateSeq message.Seq
	Busy     time.Duration // how long the application has been in its current call, 0 if there is none

	Views Views // zero unless the application answers queries from views
}

// Views describes the queries that run beside execution. See Viewer.
type Views struct {
	Open    int           // views that are open
	Waiting int           // reads that wait for one of them
	Longest time.Duration // how long the oldest running query has taken so far
}

// Status returns the status that the replica has published last. It never waits for the protocol, the disk or the
// application, all of which may call it.
func (r *Replica) Status() Status {
	x, e, snapshots := r.exec.Status(), r.engine.Status(), r.snapshots.Status()
	links, members := r.peers.Status()
	teller := r.teller.Load()
	s := Status{
		Status: e.Core, Left: e.Left, Level: Level(e.Level), Frames: e.Frames, SyncP99: e.SyncTime, Learner: r.engine.Learner(),
		Executed: x.Executed, Busy: x.Busy, State: x.State.Digest, StateSeq: x.State.Seq, Versions: Versions(x.Versions),
		Replica: r.cfg.Self, Checked: r.meter.Checked(), Links: links, Err: r.Err(),
		Wall: teller.Trouble(), AgreedTime: teller.Agreed(), Problems: r.problems(), Avoided: e.Avoided, Views: Views(x.Views),
		Room: Room{
			First: r.store.First(), Log: r.store.Size(), Pause: x.SnapshotPause, Snapshots: snapshots.Bytes,
			Floor: snapshots.Floor, Differ: snapshots.Differ, Unrestorable: snapshots.Unrestorable, Fetching: (*Fetching)(snapshots.Download),
		},
	}
	for _, p := range members {
		s.Peers = append(s.Peers, Peer(p))
	}
	if f := s.Room.Fetching; f != nil {
		s.Condition, s.Waiting = core.AwaitsSnapshot, fmt.Sprintf("a snapshot from its peers: %d of %d MB downloaded, %v left", f.Bytes>>20, f.Of>>20, f.Left)
	} else if s.Condition == core.Idle && s.Busy > time.Second {
		s.Condition, s.Waiting = core.AwaitsApplication, fmt.Sprintf("the application: %v in a call after block %d", s.Busy.Round(time.Second), s.Executed)
	}
	return s
}

// Evidence returns every proof of a member's fault that this replica holds (spec E1). Anyone who knows the members can
// check it with the Evidence method of a message.Door.
func (r *Replica) Evidence() []*message.Evidence {
	recs, err := r.store.States()
	if err != nil {
		r.life.Log.Warn("the evidence in the log cannot be read", "err", err)
	}
	var out []*message.Evidence
	for i := range recs {
		if recs[i].Evidence != nil {
			out = append(out, recs[i].Evidence)
		}
	}
	return out
}

// Door returns the validator of this cluster's signatures, certificates and evidence, for the epochs that this replica
// knows now.
func (r *Replica) Door() *message.Door { return r.door.Load() }

// Peer describes the link between this replica and another member. It is a copy.
type Peer struct {
	Replica   message.ReplicaID
	Addr      string // where the member is dialled, or has connected from
	Dialled   string // where this replica dials the member; a wrong address is not noticed if the member dials
	Connected bool
	Wrong     error // why they cannot communicate, nil if they can
}

// Room describes the disk usage of a replica's log and snapshots, and the progress of a state transfer (spec C5, C7).
type Room struct {
	First     message.Seq // the log has all blocks from this one up to the last executed one
	Log       uint64      // bytes
	Snapshots uint64      // bytes
	// Pause is the longest time since the start that execution has waited for a snapshot. A Freezer makes it short.
	Pause time.Duration
	// Floor says in words why the log is not compacted further.
	Floor string
	// Differ says which replicas have different snapshots of one block, and what to do. It is set once f+1 members
	// differ from this replica, and is cleared when a newer snapshot is certified. A replica compacts its log only if
	// f+1 members have produced its snapshots.
	Differ string
	// Unrestorable says why the last snapshot failed its test (Config.Scratch, SnapshotVerifier), and is empty if it
	// passed. The log is not compacted until snapshots pass.
	Unrestorable string
	// Fetching is the state transfer in progress, or nil.
	Fetching *Fetching
}

// Fetching describes the progress of a state transfer, in which a replica downloads a snapshot.
type Fetching struct {
	Seq   message.Seq   // the snapshot is of the state after this block
	Bytes uint64        // bytes that have arrived
	Of    uint64        // bytes of the whole snapshot
	Rate  uint64        // bytes per second since this process began
	Left  time.Duration // time that the rest takes at that rate
}

// Versions says by which version of the application's rules the cluster executes blocks, and who holds the next one
// back. See Versioned.
type Versions struct {
	Played  uint32              // the version by which the last block was executed
	Offered uint32              // the newest version that this replica's program supports
	Waits   []message.ReplicaID // if Offered is above Played: the members that have not offered more than Played
	Problem string              // why an application on package state cannot migrate to Offered, or contradicts its past; or empty
	Edition int                 // the edition of package state after the last block; 0 for other applications
}

// State returns the application's digest and the block after which it was computed. It waits for the block that is
// being executed, unless ctx ends or the replica stops first. An application that calls it gets ErrReentrant.
func (r *Replica) State(ctx context.Context) (message.Seq, Digest, error) {
	if r.life.Inside() {
		return 0, Digest{}, ErrReentrant
	}
	return r.exec.State(ctx)
}

// Level describes the feature level of a cluster. A level is a set of rules of the engine that all replicas must begin
// to follow at the same block. A cluster below level 3 rises to it by itself, within seconds of running with a quorum.
type Level struct {
	Current   uint32              // as of the last executed block
	Supported uint32              // the highest that this program supports
	Waits     []message.ReplicaID // members that have not confirmed the next level, which needs a quorum
}
