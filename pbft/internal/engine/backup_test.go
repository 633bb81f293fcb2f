package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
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
