package engine

import (
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
)

// backupPost is an endpoint that keeps the last BACKUP message.
type backupPost struct {
	post

	last *message.Backup
}

func (p *backupPost) Send(_ transport.Peer, f transport.Frame) bool {
	if m, _ := wire.Decode(f.Data); m != nil && m.Kind() == message.KindBackup {
		p.last = m.(*message.Backup)
	}
	return true
}

// Only an authorized key gets blocks, at a bounded rate that other keys cannot use up (spec K4).
func TestBackupsAreServedToAuthorizedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		out, allowed, stranger := new(backupPost), transport.Peer{1}, transport.Peer{2}
		r.cfg.Peers = peers.New(r.Life, peers.Config{Key: r.Key.Public()}, r.Door.Members())
		r.cfg.Peers.Connect(out)
		r.cfg.AllowBackup = func(key message.PublicKey) bool { return key == allowed }
		r.run(t, from)
		r.submit(t, "a")
		query, err := wire.Append(nil, &message.Fetch{Bodies: true})
		require.NoError(t, err)
		ask := func(key transport.Peer) *message.Backup {
			r.engine.serveBackup(key, &message.FetchBackup{ID: 7, Query: query})
			return out.last
		}
		const burst = backupRate / 4 / backupQueryCost
		for range 2 * burst {
			require.Equal(t, &message.Backup{ID: 7, Code: message.BackupDenied}, ask(stranger))
		}

		m := ask(allowed)
		answer, err := wire.Decode(m.Data)
		require.NoError(t, err)
		require.EqualValues(t, 2, m.ReadPoint)
		require.Equal(t, m.ReadPoint, answer.(*message.Blocks).Commit.Seq)

		for range burst {
			ask(allowed)
		}
		require.Equal(t, message.BackupBusy, ask(allowed).Code)
		time.Sleep(time.Second)
		require.Equal(t, message.BackupOK, ask(allowed).Code)
	})
}

// hookedLog calls a function before each sync.
type hookedLog struct {
	*memory.Log

	beforeSync func()
}

func (l *hookedLog) Sync() error {
	l.beforeSync()
	return l.Log.Sync()
}

// A backup gets no certificate before the replica's own vote in it is durable (spec N7). A block is executed no earlier
// (spec N6), so no certificate may be ahead of the executor.
func TestBackupGetsOnlyDurableVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		log, syncs := &hookedLog{Log: r.Log, beforeSync: func() {}}, 0
		var err error
		r.cfg.Store, err = logstore.Open(log, logstore.Config{Cluster: r.Door.Cluster(), Interval: parttest.Interval, Bootstrap: true, Logger: r.Life.Log})
		require.NoError(t, err)
		r.run(t, from)
		r.submit(t, "a")
		log.beforeSync = func() {
			syncs++
			time.Sleep(time.Millisecond) // the executor finishes what has been released
			executed := r.cfg.Exec.Executed()
			assert.Nil(t, r.engine.backupAnswer(&message.Fetch{From: message.Point{Seq: executed}}), "after block %d", executed)
		}
		r.submit(t, "b")
		require.Positive(t, syncs)
		require.NotNil(t, r.engine.backupAnswer(&message.Fetch{From: message.Point{Seq: r.cfg.Exec.Executed() - 1}}))
		r.engine.Stop(nil)
		r.engine.Wait()
	})
}

// newBackupSource returns a running rig that has executed an operation, and serves backups to all keys.
func newBackupSource(t *testing.T, op string) *rig {
	r, from := newRig(t)
	r.cfg.AllowBackup = func(message.PublicKey) bool { return true }
	r.run(t, from)
	r.submit(t, op)
	return r
}

// askForBackup returns the answer to a client's FETCH-BACKUP.
func (r *rig) askForBackup(t *testing.T, key transport.Peer, q message.FetchBackup) *message.Backup {
	r.engine.Receive(key, frameOf(t, &q))
	return only[*message.Backup](t, &r.out)
}

// Spec K4.
func TestNoBackupsAreServedByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		r.run(t, from)

		m := r.askForBackup(t, outsider, message.FetchBackup{Query: frameOf(t, new(message.Fetch))})

		require.Equal(t, &message.Backup{Code: message.BackupDenied}, m)
	})
}

// Any query gets an answer, which has data only if the replica holds what was asked for (spec K4).
func TestQueriesForBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newBackupSource(t, "a")
		for name, c := range map[string]struct {
			query []byte
			want  message.BackupCode
		}{
			"what it holds":      {frameOf(t, &message.Hello{Cluster: r.Door.Cluster()}), message.BackupOK},
			"another cluster":    {frameOf(t, new(message.Hello)), message.BackupForeign},
			"blocks":             {frameOf(t, new(message.Fetch)), message.BackupOK},
			"undecided blocks":   {frameOf(t, &message.Fetch{From: message.Point{Seq: 2}}), message.BackupMissing},
			"the highest block":  {frameOf(t, &message.Fetch{From: message.Point{Seq: math.MaxUint64}}), message.BackupMissing},
			"an absent snapshot": {frameOf(t, &message.FetchState{Seq: 4}), message.BackupMissing},
			"another kind":       {frameOf(t, new(message.Status)), message.BackupMissing},
			"no message":         {[]byte("damage"), message.BackupMissing},
		} {
			m := r.askForBackup(t, outsider, message.FetchBackup{Query: c.query})

			require.Equal(t, c.want, m.Code, name)
			require.Equal(t, c.want == message.BackupOK, len(m.Data) > 0, name)
		}
	})
}

// unreadableLog returns the heads of its entries, but no whole block.
type unreadableLog struct{ *memory.Log }

func (unreadableLog) Entries(uint64, ...byte) ([][]byte, error) { return nil, errDisk }

// A block whose payload cannot be read is missing, and is not sent without it (spec K3).
func TestBackupGetsNoUnreadableBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		var err error
		r.cfg.Store, err = logstore.Open(unreadableLog{r.Log}, logstore.Config{Cluster: r.Door.Cluster(), Interval: parttest.Interval, Bootstrap: true})
		require.NoError(t, err)
		r.cfg.AllowBackup = func(message.PublicKey) bool { return true }
		r.run(t, from)
		r.submit(t, string(make([]byte, 4<<10)))

		m := r.askForBackup(t, outsider, message.FetchBackup{Query: frameOf(t, new(message.Fetch))})

		require.Equal(t, message.BackupMissing, m.Code)
	})
}

// The rest of a long answer is given once, and only to its client for its query (spec K4).
func TestSlicesBelongToTheirQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, chunk := newBackupSource(t, "a"), make([]byte, backupSliceBytes+1)
		w := snapshot.NewWriter(r.Log, snapshot.Manifest{Point: message.Point{Seq: 4}})
		_, err := w.Write(chunk)
		require.NoError(t, err)
		manifest, err := w.Commit()
		require.NoError(t, err)
		query := frameOf(t, &message.FetchState{Seq: 4, Root: manifest.Root(), Part: 1})
		ask := func(key transport.Peer, id uint64, offset uint32) *message.Backup {
			return r.askForBackup(t, key, message.FetchBackup{ID: id, Offset: offset, Query: query})
		}

		first := ask(outsider, 1, 0)
		require.Equal(t, message.BackupMissing, ask(transport.Peer{2}, 1, backupSliceBytes).Code, "another client")
		rest := ask(outsider, 1, backupSliceBytes)
		answer, err := wire.Decode(slices.Concat(first.Data, rest.Data))
		require.NoError(t, err)
		require.Len(t, answer.(*message.State).Data, len(chunk))
		require.Equal(t, message.BackupMissing, ask(outsider, 1, backupSliceBytes).Code, "a second time")

		ask(outsider, 2, 0)
		require.Equal(t, message.BackupMissing, ask(outsider, 3, backupSliceBytes).Code, "another query")

		ask(outsider, 4, 0)
		require.Equal(t, message.BackupMissing, ask(outsider, 4, math.MaxUint32).Code, "beyond the end")
	})
}

// The certificate of a downloaded snapshot is served although the log lacks it (spec C7, K3).
func TestBackupGetsTheCheckpointOfASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuartet(t, nil)
		own := transfer.Own{Seq: 4, Cert: &message.SnapshotCert{Seq: 4}, Checkpoint: new(message.CheckpointCert)}
		cfg := transfer.Config{KeeperConfig: transfer.KeeperConfig{Members: q.Door.Members(), Interval: parttest.Interval}}
		files := statesync.NewFiles(q.Life, recovery.Files{Files: memory.New()}, nil)
		var err error
		q.Snapshots, err = statesync.New(files, q.Store, cfg, statesync.Start{Kept: []transfer.Own{own}})
		require.NoError(t, err)

		answer := q.backupAnswer(&message.Fetch{From: message.Point{Seq: 3}, Want: message.Point{Seq: 4}})

		require.Same(t, own.Checkpoint, answer)
	})
}
