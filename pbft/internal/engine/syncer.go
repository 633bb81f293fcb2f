package engine

import (
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/health"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/memsize"
	"github.com/twothirds-bft/twothirds/pbft/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// executor is what the syncer needs of apply.Executor.
type executor interface {
	Enqueue(*core.Output)
	Notify()
}

// syncer writes outputs to the log, and carries out what core.Release lets go of them (spec N7). One sync covers all
// outputs that are waiting (group commit).
type syncer struct {
	*life.Life

	cfg    *Config
	exec   executor
	defers bool // see extension.Deferrer
	server *server
	health *health.Monitor
	// onEpochs is called when a longer history of the members has become durable.
	onEpochs func(*message.Epochs)

	proof   atomic.Pointer[message.CommitCert] // of release, for all to read
	typical atomic.Int64                       // what a sync takes

	mu      sync.Mutex
	cond    *sync.Cond
	release core.Release
	proven  node.Proven
	held    int         // the memory of the outputs that are queued or being written
	keep    message.Seq // the log may give up the blocks below; 0 once it has
	ended   bool        // the loop puts nothing any more
	gone    bool        // the syncer writes nothing any more

	// Only the syncer's goroutine uses these.
	times      node.SyncTimes
	syncedAt   clock.Instant
	busy       *peers.Replies // to requests that the pool has refused
	compaction compaction
	sound      bool // it has ended, and not because the log failed or panicked
}

// These bound the outputs that wait for the disk; then the loop waits, and with it the inbox (spec D1). heldMax is
// twice the bytes that a primary may have in flight.
const (
	queueMax = 256
	heldMax  = 128 << 20
)

// heldBy returns the memory of the blocks and requests in those parts of an output that always wait for the disk. The
// core's limits do not cover them, because it may have forgotten them already.
func heldBy(o *core.Output) int {
	sum := memsize.Requests(o.Answer) + memsize.Requests(o.Busy)
	for i := range o.Send {
		sum += memsize.Message(o.Send[i].Msg)
	}
	for i := range o.Persist {
		if b := o.Persist[i].Block; b != nil {
			sum += memsize.Payload(b.Payload)
		}
	}
	return sum
}

func newSyncer(l *life.Life, cfg *Config, exec executor, release core.Release) *syncer {
	s := &syncer{Life: l, cfg: cfg, exec: exec, server: newServer(l, cfg), release: release, busy: cfg.Peers.NewReplies()}
	s.cond, s.health = l.NewCond(&s.mu), health.New(l.Clock.Now(), &cfg.Core)
	s.proof.Store(s.release.Proof())
	return s
}

// put queues an output for the disk, and carries out the part of it that need not wait.
func (s *syncer) put(o core.Output) {
	size := heldBy(&o)
	s.mu.Lock()
	for !s.fits(size) && s.Err() == nil {
		s.cond.Wait()
	}
	s.held += size
	s.proven.Take(&o)
	if o.Fault != nil {
		s.wantAllProofs()
	}
	now := s.release.Take(o)
	s.exec.Enqueue(&now) // with s.mu held, because blocks are executed in order
	s.cond.Broadcast()
	s.mu.Unlock()
	s.send(now.Early)
	s.server.read(now.Serve)
}

// fits reports whether the queue takes an output that holds size bytes. s.mu is held.
func (s *syncer) fits(size int) bool {
	return s.release.Len() < queueMax && (s.held == 0 || s.held+size <= heldMax)
}

// end says that the loop queues nothing any more.
func (s *syncer) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	s.wantAllProofs()
	s.cond.Broadcast()
}

// durableProofs returns the newest checkpoint and commit certificate that may leave this replica, because its own votes
// in them are durable (spec N7).
func (s *syncer) durableProofs() (stable message.Seq, commit *message.CommitCert) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.release.Stable(), s.release.Proof()
}

// syncTime returns what a sync takes, for the timeouts of T2.
func (s *syncer) syncTime() clock.Duration { return clock.Duration(s.typical.Load()) }

// run is the syncer's goroutine. When the replica stops, what is queued is still written, so that evidence and the
// cause of a fault survive, and that the stop was graceful (spec R2). A fault of the core comes last in the queue and
// is returned once all before it has been released.
func (s *syncer) run() error {
	for {
		s.mu.Lock()
		compact := s.compactionStep()
		for ; compact == nil && s.idle() && !s.ended; compact = s.compactionStep() {
			s.cond.Wait()
		}
		if compact != nil {
			s.mu.Unlock()
			s.health.Writing(s.Clock.Now())
			err := compact()
			s.health.Writing(clock.Instant{})
			if err != nil {
				return err
			}
			continue
		}
		if s.idle() {
			s.mu.Unlock()
			s.sound = true
			return nil
		}
		batch, sync := s.release.Write()
		sync = sync || s.proven.Due()
		s.proven.Write()
		size := s.held // the batch is the whole queue
		s.cond.Broadcast()
		s.mu.Unlock()
		sync, err := s.persist(batch, sync)
		if err != nil {
			return err
		}
		if s.Err() == nil {
			s.noteEpochs(batch)
			s.written(sync)
		}
		s.free(size, sync)
		if n := len(batch); n > 0 && batch[n-1].Fault != nil {
			s.sound = true
			s.cfg.Peers.Drain()
			return batch[n-1].Fault
		}
	}
}

// idle reports whether there is nothing to write or to sync. s.mu is held.
func (s *syncer) idle() bool { return s.release.Len() == 0 && !s.proven.Due() }

// free wakes those who wait for space in the queue or for a sync, once outputs that held size bytes have been carried
// out.
func (s *syncer) free(size int, synced bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held -= size
	if synced {
		s.proven.Synced()
	}
	s.cond.Broadcast()
}

// resultsPatience is how long after the last sync results cause one of their own. In an idle cluster, whose only
// outputs are statuses, a crash would otherwise lose them however old they are (spec X9).
const resultsPatience = clock.Second

// persist writes outputs to the log, syncs it if that is asked for or due, and reports whether it was synced.
func (s *syncer) persist(batch []core.Output, sync bool) (bool, error) {
	start := s.Clock.Now()
	s.health.Writing(start)
	defer s.health.Writing(clock.Instant{})
	due := s.cfg.Store.HasUnsyncedResults() && start.Sub(s.syncedAt) >= resultsPatience
	synced, err := s.cfg.Store.Write(batch, s.cfg.Core.Members, sync || due)
	now := s.Clock.Now()
	if synced && err == nil {
		s.syncedAt = now
		s.times.Note(now, now.Sub(start))
		s.Measures.Sync.Observe(now.Sub(start), 1)
	}
	s.typical.Store(int64(s.times.Typical(now)))
	return synced, err
}

// noteEpochs passes on the histories in outputs that were written. They come with a barrier or a fault, so they are
// durable.
func (s *syncer) noteEpochs(batch []core.Output) {
	for i := range batch {
		for k := range batch[i].Persist {
			if history := batch[i].Persist[k].Epochs; history != nil {
				s.onEpochs(history)
			}
		}
	}
}

// written carries out what had to wait for the last write.
func (s *syncer) written(synced bool) {
	s.mu.Lock()
	free := s.release.Written(synced)
	entered := false
	for i := range free {
		s.exec.Enqueue(&free[i]) // as in put
		entered = entered || free[i].Barrier
	}
	s.proof.Store(s.release.Proof())
	s.exec.Notify() // the log may have a new certificate for callers of Replica.Blocks
	if entered {
		// The loop waits meanwhile: a proposal that overtook the NEW-VIEW would find nobody in the view (spec V4).
		s.sendAll(free)
	}
	s.mu.Unlock()
	if !entered {
		s.sendAll(free)
	}
}

// sendAll sends all that outputs have for other replicas and for clients.
func (s *syncer) sendAll(free []core.Output) {
	for i := range free {
		o := &free[i]
		s.send(o.Early)
		s.send(o.Send)
		exec.Busy(o.Busy, s.busy)
		s.busy.Flush()
		s.server.read(o.Serve)
	}
}

// send sends messages of the core. Answers to FETCHes are left to the server, because they take long to encode.
func (s *syncer) send(list []core.Outgoing) {
	for i := range list {
		if m, ok := list[i].Msg.(*message.Blocks); ok {
			s.server.pass(list[i].To, m, list[i].Copy)
		} else {
			s.cfg.Peers.Send(&list[i])
		}
	}
}
