// Package statesync does the disk and network I/O of snapshots and state transfer in a real replica, as package
// transfer directs. It makes, certifies, serves and downloads snapshots, which determines how far the log is compacted.
// Files writes and reads the snapshot files, and Service does the rest.
//
// A Service owns two goroutines. One carries out those decisions, so that hashing and copying long snapshots delays
// neither votes nor execution. The other, the scrub, tests and rereads the snapshots on the disk. Files starts one more
// for each snapshot that is being written.
package statesync

import (
	"context"
	"errors"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// Host is what a Service needs of the engine.
type Host interface {
	// SendTo sends a message to a member.
	SendTo(to message.ReplicaID, m message.Message)
	// Sign signs a vote for a snapshot.
	Sign(vote message.Signed) (message.Verified, error)
	// Compact has the blocks below first removed from the log.
	Compact(first message.Seq)
	// Fill has the primary propose filler blocks up to a block, or none if that is 0.
	Fill(through message.Seq)
}

// Start is what a Service begins with.
type Start struct {
	Kept     []transfer.Own // the snapshots that the replica relies on, oldest first
	Untested []transfer.Own // the newest of those, which this program has not restored
	Lost     []message.Seq  // the snapshots that were found damaged
	Executed message.Seq
	Version  uint32 // of the application after that block
	Stable   message.Seq
	Durable  bool // the application keeps its own state

	// Inherited says that this program has executed the backup on which the cluster was founded.
	Inherited bool

	// These decode the session table of a download.
	Sessions session.Config
	Founders *message.Members
}

// Service has snapshots certified, serves them to other members, downloads one if this replica needs it, and decides
// how far the log is compacted (spec C3, C5, C7). It carries out the decisions of package transfer. Its methods are
// safe for concurrent use. A replica without snapshots has a nil Service, on which they do nothing.
type Service struct {
	*life.Life

	files       *Files
	store       *logstore.Store
	logOffset   uint64        // plus store.Written() is the length of the log, as the machine counts it
	resumeAfter atomic.Uint64 // the block after which a durable application would resume; for others the highest number
	wake        chan struct{} // has an element if there may be something to do
	ran         <-chan struct{}

	sessions  session.Config
	founders  *message.Members
	inherited bool            // see Start
	verified  <-chan struct{} // closed when the last test of a download has ended; nil before the first

	scrubbed <-chan struct{}
	damaged  chan struct{}  // has an element if a snapshot or blocks were found lost
	losing   sync.Mutex     // is held while a lost snapshot is withdrawn
	untested []transfer.Own // see Start
	tested   atomic.Bool    // checkUntested is done with them

	// Only the goroutine of run uses these.
	host         Host
	unsavedCerts []*message.SnapshotCert // certificates that are not durable yet
	obsolete     []message.Seq           // snapshots to remove once they are
	certified    message.Seq             // the block of a certificate stored since snapshots were last removed, or 0
	resumed      *transfer.State         // the download that the last process began
	partial      *snapshot.Partial       // the file of the download, or nil
	served       *snapshot.Snapshot      // the last snapshot of which a part was sent; it stays open
	servedRoot   message.Digest          // of served; hashing a long manifest takes as long as hashing a chunk

	mu           sync.Mutex // is never held while the disk is used
	machine      *transfer.Machine
	members      *message.Members
	parts        map[message.ReplicaID][]*message.State // downloaded parts that are not checked yet
	unrestorable string                                 // why the last snapshot failed its test, or empty if it passed
	refused      *refusal                               // the last download that failed its test
	differ       string                                 // the warning about a snapshot that differs from those of f+1 members
	differAt     message.Seq                            // the block of that snapshot
	fetchBegan   clock.Instant                          // when this process began the download
	bytesBefore  uint64                                 // bytes of it that were here then
	lastReport   clock.Instant                          // when its progress was logged last
}

// partsMax bounds the unchecked parts of each member. A Fetcher requests fewer.
const partsMax = 16

// New returns a service that does not run yet. If the last process was downloading a snapshot that this replica still
// needs, the download will go on.
func New(files *Files, store *logstore.Store, cfg transfer.Config, start Start) (*Service, error) {
	marks := logMarks(store, start.Executed)
	e := &Service{
		Life: files.Life, members: cfg.Members, files: files, store: store, logOffset: marks[len(marks)-1].Bytes - store.Written(),
		wake: make(chan struct{}, 1), damaged: make(chan struct{}, 1), parts: make(map[message.ReplicaID][]*message.State),
		machine: transfer.NewMachine(cfg, start.Kept, marks, store.First()), sessions: start.Sessions, founders: start.Founders,
		inherited: start.Inherited,
	}
	if !start.Durable {
		e.resumeAfter.Store(math.MaxUint64) // otherwise 0, until its first session table is durable
	}
	if files.digestOf != nil {
		e.untested = start.Untested
	}
	for _, seq := range start.Lost {
		e.machine.Lost(seq)
	}
	e.machine.SetTrials(files.Trial().Charges, files.Trial().Phase == Tried)
	e.machine.Stable(start.Stable)
	e.machine.SetVersion(start.Version)
	files.onSaved, store.OnLost = e.onSaved, e.onBlocksLost
	opened, err := e.loadFetching()
	if errors.Is(err, snapshot.ErrDamaged) {
		opened, err = nil, nil // it is downloaded again
	}
	if err != nil || opened == nil || opened.Cert.Seq <= start.Executed {
		return e, errors.Join(err, e.removeFetching())
	}
	e.resumed = opened
	return e, nil
}

// Run starts the goroutines. saveLocal is called when a restart would find no snapshot to begin with (spec C8).
func (e *Service) Run(host Host, saveLocal func()) {
	if e != nil {
		e.host = host
		e.ran, e.scrubbed = e.Go("snapshot service", e.run), e.Go("scrub", func() error { return e.scrub(saveLocal) })
	}
}

// Wait waits for the goroutines once the replica stops. ctx bounds the wait for those that call the application. No
// snapshot can begin afterwards.
func (e *Service) Wait(ctx context.Context) {
	if e == nil {
		return
	}
	<-e.ran
	select {
	case e.files.writing <- struct{}{}:
	case <-ctx.Done():
	}
	life.Await(ctx, e.scrubbed)
	if e.verified != nil {
		life.Await(ctx, e.verified)
	}
}

// logMarks returns the length of the log at the beginning of each of its parts, and at the last executed block.
func logMarks(log *logstore.Store, applied message.Seq) (marks []transfer.Mark) {
	length := uint64(0)
	for _, p := range log.Parts() {
		if p.First > 0 {
			marks = append(marks, transfer.Mark{Seq: message.Seq(p.First), Bytes: length})
		}
		length += p.Bytes
	}
	return append(marks, transfer.Mark{Seq: applied, Bytes: length})
}

// onSaved takes the outcome of a snapshot.
func (e *Service) onSaved(seq message.Seq, m *snapshot.Manifest, err error) {
	switch {
	case err == nil:
		e.Update(func(x *transfer.Machine) { x.Written(seq, m.Root(), m.Size); e.unrestorable = "" })
		return
	case e.Err() != nil:
	case errors.Is(err, life.ErrApplication) || errors.As(err, new(scratchError)):
		e.onUnrestorable(seq, err)
	default:
		e.Log.Warn("no snapshot was made, so a restart will execute more of the log", "err", err)
	}
	e.Update(func(x *transfer.Machine) { x.Failed(seq) })
}

// BeginLocal reports whether the executor must make a snapshot now, for this replica's own restart.
func (e *Service) BeginLocal() (begin bool) {
	e.Update(func(m *transfer.Machine) { begin = m.BeginLocal() })
	return begin
}

// signal puts an element into a channel, unless it has one.
func signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Update calls the machine, and has run look for what is to be done then.
func (e *Service) Update(f func(m *transfer.Machine)) {
	if e == nil {
		return
	}
	e.mu.Lock()
	f(e.machine)
	e.mu.Unlock()
	signal(e.wake)
}

// SetEpoch passes to the newest epoch of a longer history.
func (e *Service) SetEpoch(history *message.Epochs) {
	members := history.Members()
	e.Update(func(m *transfer.Machine) {
		e.members = members
		maps.DeleteFunc(e.parts, func(id message.ReplicaID, _ []*message.State) bool { return members.Index(id) < 0 })
		m.SetEpoch(members, history.Root().Seq)
	})
}

// SetResumeAfter sets the block after which a durable application would go on after a restart.
func (e *Service) SetResumeAfter(seq message.Seq) {
	if e != nil {
		e.resumeAfter.Store(uint64(seq))
	}
}

// OnExecuted says that a block was executed. It reports whether the executor must make a snapshot of the state.
func (e *Service) OnExecuted(seq message.Seq) (begin bool) {
	if e == nil {
		return false
	}
	at := transfer.Mark{Seq: seq, Bytes: e.logOffset + e.store.Written()}
	e.mu.Lock()
	defer e.mu.Unlock()
	if begin = e.machine.Executed(at); begin && e.files.Trial().Pending() { // it would outlive a failed trial
		e.machine.Failed(seq)
		return false
	}
	return begin
}

// OnMessage takes a message of a member. It reports whether the message concerns only the service.
func (e *Service) OnMessage(from message.ReplicaID, m message.Message) bool {
	switch m := m.(type) {
	case *message.Fetch:
		if !m.Bodies {
			e.Update(func(x *transfer.Machine) { x.Take(from, m, e.Clock.Now()) })
		}
		return false
	case *message.Blocks:
		ignored := false
		e.Update(func(x *transfer.Machine) {
			x.Take(from, m, e.Clock.Now())
			ignored = x.IgnoresBlocks(from)
		})
		return ignored
	case *message.Status, *message.CheckpointCert:
		if e != nil { // without waking run, which has a timer while it waits for a certificate
			e.mu.Lock()
			defer e.mu.Unlock()
			e.machine.Take(from, m, clock.Instant{})
		}
		return false
	case *message.Snapshot, *message.Holds, *message.FetchState:
		e.Update(func(x *transfer.Machine) { x.Take(from, m, e.Clock.Now()) })
	case *message.State:
		e.Update(func(*transfer.Machine) {
			if len(e.parts[from]) < partsMax {
				e.parts[from] = append(e.parts[from], m)
			}
		})
	default:
		return false
	}
	return true
}

// run is the goroutine that carries out the machine's decisions.
func (e *Service) run() error {
	defer e.closeServed()
	defer e.closePartial()
	if e.resumed != nil && !e.beginFetch(e.resumed) { // blocks have brought this replica further meanwhile
		if err := e.removeFetching(); err != nil {
			e.Log.Warn("an obsolete partial download cannot be removed", "err", err)
		}
	}
	timer, began := time.NewTimer(0), e.Clock.Now()
	defer timer.Stop()
	for {
		select {
		case <-e.Done():
			return nil
		case <-e.wake:
		case <-timer.C:
		}
		next, err := e.turn()
		if err == nil {
			next, err = e.limitTrial(began, next)
		}
		if err != nil {
			return err
		}
		timer.Reset(e.Until(next))
	}
}

// turn carries out all outputs of the machine. It returns when the machine may have another one if nothing happens.
func (e *Service) turn() (next clock.Instant, err error) {
	for busy := true; busy && e.Err() == nil; {
		busy = false
		for k := 0; k < partsMax && e.takeParts(); k++ { // to write their chunks together
			busy = true
		}
		e.mu.Lock()
		now := e.Clock.Now()
		out := e.machine.Output(now)
		e.mu.Unlock()
		next = out.Next
		e.logProgress(now)
		e.host.Fill(out.Fill)
		busy = e.carryOutKeeper(&out.KeeperOutput) || busy
		for _, m := range out.Send {
			e.host.SendTo(m.To, m.Msg)
		}
		opened, err := e.carryOutFetcher(&out.FetcherOutput)
		if err != nil {
			return next, err
		}
		if out.Answer != nil {
			e.sendPart(out.Answer)
		}
		busy = busy || opened || out.Answer != nil
	}
	return next, nil
}

// takeParts has the machine check one waiting part of each member, and reports whether there was any. Each takes about
// a millisecond, so others get the lock in between.
func (e *Service) takeParts() (took bool) {
	e.mu.Lock()
	members := e.members
	e.mu.Unlock()
	for i := range members.Len() {
		id := members.At(i).ID
		e.mu.Lock()
		if list := e.parts[id]; len(list) > 0 {
			e.parts[id], took = list[1:], true
			e.machine.Take(id, list[0], e.Clock.Now())
		}
		e.mu.Unlock()
	}
	return took
}
