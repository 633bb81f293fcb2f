package engine

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
)

// queue stands for the executor, and keeps the blocks that it is given.
type queue struct {
	mu   sync.Mutex
	seqs []message.Seq
}

func (q *queue) Notify() {}

func (q *queue) Enqueue(o *core.Output) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, d := range o.Execute {
		q.seqs = append(q.seqs, d.Point.Seq)
	}
}

// gatedLog counts syncs, and each waits at the gate if there is one.
type gatedLog struct {
	storage.Log
	syncs, written atomic.Int64
	gate           chan struct{}
}

func (l *gatedLog) Write(recs []storage.Record) error {
	l.written.Add(int64(len(recs)))
	return l.Log.Write(recs)
}

func (l *gatedLog) Sync() error {
	l.syncs.Add(1)
	if l.gate != nil {
		<-l.gate
	}
	return l.Log.Sync()
}

// post counts what leaves.
type post struct {
	transport.Endpoint
	sent   atomic.Int64
	onSend func() // may be nil
}

func (*post) Links() []transport.Link { return nil }

func (p *post) Send(transport.Peer, transport.Frame) bool {
	p.sent.Add(1)
	if p.onSend != nil {
		p.onSend()
	}
	return true
}

// idleSyncer returns a syncer that does not run yet.
func idleSyncer(t *testing.T, durable bool, log storage.Log, out *post) *syncer {
	members, err := message.NewMembers(0, []message.Member{{Power: 1}})
	require.NoError(t, err)
	l := parttest.NewLife(t)
	cfg := &Config{Core: core.Config{Members: members}, Store: openStore(t, log), Peers: peers.New(l, peers.Config{}, members)}
	cfg.Peers.Connect(out)
	return newSyncer(l, cfg, new(queue), core.NewRelease(0, durable, new(core.Restored)))
}

// syncing runs a syncer whose executor nobody runs, and ends it.
func syncing(t *testing.T, durable bool, test func(s *syncer, log *gatedLog, out *post)) {
	synctest.Test(t, func(t *testing.T) {
		log, out := &gatedLog{Log: memory.New()}, &post{}
		s := idleSyncer(t, durable, log, out)
		ended := make(chan error, 1)
		go func() { ended <- s.run() }()
		test(s, log, out)
		s.Stop(nil)
		s.end()
		require.NoError(t, <-ended)
	})
}

// executed returns the seqs that were handed to execution.
func (s *syncer) executed() (list []message.Seq) {
	synctest.Wait()
	q := s.exec.(*queue)
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.seqs)
}

func accepted() core.Output {
	return core.Output{Persist: []core.Record{{Kind: core.RecordState, State: new(core.HardState)}}}
}

func committed(view message.View, seq message.Seq) core.Output {
	o := accepted()
	o.Send = []core.Outgoing{{Msg: &message.Commit{View: view, Seq: seq, Sig: make([]byte, 64)}}}
	return o
}

func decided(view message.View, seqs ...message.Seq) (o core.Output) {
	cert := &message.CommitCert{View: view, Seq: seqs[len(seqs)-1]}
	o.Persist = []core.Record{{Kind: core.RecordCommit, Message: cert}}
	for _, s := range seqs {
		o.Execute = append(o.Execute, core.Decided{Point: message.Point{Seq: s}})
	}
	return o
}

// Outputs wait for one sync together, and session tables for the next that comes (spec N7).
func TestSyncsServeWhoWaits(t *testing.T) {
	syncing(t, false, func(s *syncer, log *gatedLog, out *post) {
		s.put(accepted())
		synctest.Wait()
		require.EqualValues(t, 1, log.written.Load())
		require.Zero(t, log.syncs.Load(), "nothing waits for it")
		log.gate = make(chan struct{})
		s.put(committed(0, 1))
		synctest.Wait()
		s.put(committed(0, 2))
		s.put(committed(0, 3))
		synctest.Wait()
		require.Zero(t, out.sent.Load())
		log.gate <- struct{}{}
		synctest.Wait()
		require.EqualValues(t, 1, out.sent.Load())
		log.gate <- struct{}{}
		synctest.Wait()
		require.EqualValues(t, 3, out.sent.Load())
		require.EqualValues(t, 2, log.syncs.Load())

		close(log.gate)
		table := session.New(session.Config{})
		require.NoError(t, table.Follow(s.cfg.Core.Members, nil))
		s.cfg.Store.PutTable(1, table, nil, []message.Seq{1})
		synctest.Wait()
		require.Zero(t, s.cfg.Store.SavedTable(), "tables wait for other records")
		s.put(accepted())
		synctest.Wait()
		require.EqualValues(t, 1, s.cfg.Store.SavedTable())
		require.EqualValues(t, 3, log.syncs.Load())
	})
}

// A block is handed to execution while its certificate is on its way to the disk, if an own COMMIT covers it. The
// certificate is shown to nobody before the COMMIT is durable (spec N6, N7).
func TestExecutesBeforeTheSync(t *testing.T) {
	syncing(t, false, func(s *syncer, log *gatedLog, _ *post) {
		log.gate = make(chan struct{})
		s.put(committed(0, 1))
		synctest.Wait()
		o := decided(0, 1, 2)
		s.put(o)
		require.Empty(t, s.executed())
		log.gate <- struct{}{}
		require.Equal(t, []message.Seq{1}, s.executed())
		require.Nil(t, s.proof.Load())
		close(log.gate)
		require.Equal(t, []message.Seq{1, 2}, s.executed())
		require.Equal(t, o.Persist[0].Message, s.proof.Load())
	})
}

// An application that keeps its own state is never ahead of the certificate (spec X7).
func TestDurableApplicationsWaitForTheCertificate(t *testing.T) {
	syncing(t, true, func(s *syncer, log *gatedLog, _ *post) {
		s.put(committed(0, 2))
		synctest.Wait()
		log.gate = make(chan struct{})
		s.put(decided(0, 1))
		require.Empty(t, s.executed())
		close(log.gate)
		require.Equal(t, []message.Seq{1}, s.executed())
		require.EqualValues(t, 2, log.syncs.Load())
	})
}

// The output that enters a view is sent once, and the loop can put no proposal before it has left (spec V4).
func TestNothingOvertakesANewView(t *testing.T) {
	out := new(post)
	s := idleSyncer(t, false, memory.New(), out)
	out.onSend = func() { require.False(t, s.mu.TryLock(), "put would not wait") }
	entering := committed(1, 1)
	entering.Barrier = true
	s.put(entering)
	s.put(accepted())
	s.end()

	require.NoError(t, s.run())

	require.EqualValues(t, 1, out.sent.Load())
}

// A replica that stops writes what is queued, however much that is, and executes none of it (spec R2, R3).
func TestStoppedSyncerOnlyWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &gatedLog{Log: memory.New()}
		s := idleSyncer(t, false, log, new(post))
		s.Stop(nil)
		for range queueMax {
			s.put(accepted())
		}
		s.put(decided(0, 1))
		s.end()

		require.NoError(t, s.run())

		require.EqualValues(t, queueMax+1, log.written.Load())
		require.Empty(t, s.executed())
	})
}

var errDisk = errors.New("the disk has failed")

// A failed compaction stops the replica like any other failed write (spec R3).
func TestFailedCompactionEndsTheSyncer(t *testing.T) {
	log := memory.New()
	s := idleSyncer(t, false, log, new(post))
	require.NoError(t, log.Close())
	s.compact(5)
	s.end()

	require.ErrorIs(t, s.run(), logstore.ErrDurability)

	require.False(t, s.sound)
}

// Only syncs that have succeeded count towards the time that a sync takes (spec T2).
func TestOnlySyncsAreTimed(t *testing.T) {
	log := memory.New()
	s := idleSyncer(t, false, log, new(post))
	batch := []core.Output{accepted()}
	_, unsynced := s.persist(batch, false)
	_, synced := s.persist(batch, true)
	require.NoError(t, errors.Join(unsynced, synced))
	log.FailSync(errDisk)
	_, err := s.persist(batch, true)
	require.ErrorIs(t, err, errDisk)

	count, _, _ := s.Measures.Sync.Read()

	require.EqualValues(t, 1, count)
}

func openStore(t *testing.T, log storage.Log) *logstore.Store {
	store, err := logstore.Open(log, logstore.Config{Interval: 128, Bootstrap: true})
	require.NoError(t, err)
	store.SetFirst(1)
	return store
}

// The loop waits while the outputs for a stalled disk hold too much, however few they are (spec D1).
func TestQueueIsBoundedInBytes(t *testing.T) {
	requests := slices.Repeat([]message.Request{{Op: make([]byte, heldMax/1000)}}, 300)
	syncing(t, false, func(s *syncer, log *gatedLog, _ *post) {
		log.gate = make(chan struct{})
		var queued atomic.Int64
		go func() {
			for range 10 {
				s.put(core.Output{Persist: accepted().Persist, Barrier: true, Answer: requests})
				queued.Add(1)
			}
			s.put(core.Output{Answer: slices.Repeat(requests, 4)}) // beyond the limit by itself
			queued.Add(1)
		}()
		synctest.Wait()
		stalled := queued.Load()

		close(log.gate)
		synctest.Wait()

		require.EqualValues(t, 3, stalled)
		require.EqualValues(t, 11, queued.Load())
	})
}

func TestEveryWaitingPartOfAnOutputCounts(t *testing.T) {
	requests := []message.Request{{Op: make([]byte, 1000)}}
	for _, o := range []core.Output{
		{Answer: requests},
		{Busy: requests},
		{Send: []core.Outgoing{{Msg: &message.Requests{List: requests}}}},
		{Persist: []core.Record{{Block: &message.Block{Payload: &message.Payload{Raw: requests[0].Op}}}}},
	} {
		require.GreaterOrEqual(t, heldBy(&o), 1000)
	}
}

// The loop also waits if many outputs are queued, however small they are (spec D1).
func TestQueueIsBoundedInOutputs(t *testing.T) {
	s := idleSyncer(t, false, memory.New(), new(post))
	for range queueMax - 1 {
		s.put(accepted())
	}
	require.True(t, s.fits(0))

	s.put(accepted())

	require.False(t, s.fits(0))
}

// Results cause a sync of their own, but only once the last one is old (spec X9).
func TestResultsAreSyncedAfterAWhile(t *testing.T) {
	syncing(t, false, func(s *syncer, log *gatedLog, _ *post) {
		syncsAfter := func(o core.Output) int64 {
			s.put(o)
			synctest.Wait()
			return log.syncs.Load()
		}
		require.EqualValues(t, 1, syncsAfter(committed(0, 1)))

		s.cfg.Store.PutResults(1, [][]byte{[]byte("result")})
		require.EqualValues(t, 1, syncsAfter(accepted()), "the results are written")
		require.EqualValues(t, 1, syncsAfter(accepted()), "the last sync is recent")

		time.Sleep(resultsPatience)
		require.EqualValues(t, 2, syncsAfter(accepted()))
	})
}

// Nothing that waits for a sync is sent or executed if that sync fails (spec N7, R3).
func TestFailedSyncReleasesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, out := memory.New(), new(post)
		s := idleSyncer(t, false, log, out)
		log.FailSync(errDisk)
		s.put(committed(0, 1))
		s.put(decided(0, 1))
		s.end()

		err := s.run()

		require.ErrorIs(t, err, errDisk)
		require.False(t, s.sound)
		require.Zero(t, out.sent.Load())
		require.Empty(t, s.executed())
	})
}
