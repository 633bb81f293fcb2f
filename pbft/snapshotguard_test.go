package pbft_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
)

// brokenNames is a log on which one kind of change to the files reports a failed sync of their directory.
type brokenNames struct {
	*memlog.Log

	change string
}

func (l brokenNames) unlessBroken(change string, f func() error) error {
	if change == l.change {
		return fmt.Errorf("%w: %w", storage.ErrBroken, syscall.EIO)
	}
	return f()
}

func (l brokenNames) CreateFile(name string) (f storage.NewFile, err error) {
	err = l.unlessBroken("create", func() error { f, err = l.Log.CreateFile(name); return err })
	if err != nil {
		return nil, err
	}
	return brokenCommit{f, l}, nil
}

func (l brokenNames) OpenWritable(name string) (f storage.WritableFile, err error) {
	err = l.unlessBroken("open", func() error { f, err = l.Log.OpenWritable(name); return err })
	return f, err
}

func (l brokenNames) RenameFile(from, to string) error {
	return l.unlessBroken("rename", func() error { return l.Log.RenameFile(from, to) })
}

func (l brokenNames) RemoveFile(name string) error {
	if f, err := l.OpenFile(name); err != nil || f.Close() != nil {
		return nil //nolint:nilerr // nothing changes, so nothing is synced
	}
	return l.unlessBroken("remove", func() error { return l.Log.RemoveFile(name) })
}

type brokenCommit struct {
	storage.NewFile

	log brokenNames
}

func (f brokenCommit) Commit() error { return f.log.unlessBroken("commit", f.NewFile.Commit) }

// startBroken starts a stopped replica on a log that fails at a kind of change.
func (c *compacting) startBroken(i int, change string) (err error) {
	later(time.Millisecond)
	cfg := c.config(i, false)
	cfg.Log = brokenNames{cfg.Log.(*memlog.Log), change}
	r, err := pbft.Start(cfg)
	if err == nil {
		c.reps[i] = r
		c.t.Cleanup(func() { _ = r.Close() })
	}
	return err
}

// A failed sync of the snapshot directory stops the replica, whether it saves, removes or downloads a snapshot (spec
// R3). It recovers once the log is opened again.
func TestFailedSyncOfSnapshotDirectoryStopsTheReplica(t *testing.T) {
	longtest.Slow(t)
	for change, downloads := range map[string]bool{"create": false, "commit": false, "remove": false, "open": true, "rename": true} {
		t.Run(change, func(t *testing.T) {
			c := &compacting{newApp: newFaithful, every: 16}
			c.run(t, func(t *testing.T) {
				if downloads {
					c.compactWithoutLast()
				} else {
					require.NoError(t, c.reps[3].Close())
				}
				require.NoError(t, c.startBroken(3, change))
				c.blocks(0, c.reps[0].Status().Executed+100)
				later(time.Minute)
				require.ErrorIs(t, c.reps[3].Err(), pbft.ErrDurability)
				require.ErrorIs(t, c.reps[3].Close(), syscall.EIO)

				c.start(3, false)
				later(time.Minute)
				c.commonState()
			})
		})
	}
}

// The same failure while a start removes a useless snapshot makes that start fail.
func TestFailedSyncOfSnapshotDirectoryFailsTheStart(t *testing.T) {
	c := &compacting{newApp: newFaithful}
	c.run(t, func(t *testing.T) {
		c.compact(1)
		c.changeStopped(3, func() { c.deleteFiles(3, "snapshot-") })
		require.ErrorIs(t, c.startBroken(3, "remove"), pbft.ErrDurability)
	})
}

// changeStopped stops a replica and calls change while its log is open.
func (c *compacting) changeStopped(i int, change func()) {
	require.NoError(c.t, c.reps[i].Close())
	c.logs[i] = c.nextLog(i)
	change()
	require.NoError(c.t, c.logs[i].Close())
}

var errNoScratchDir = &fs.PathError{Op: "mkdir", Path: "scratch", Err: fs.ErrNotExist}

// While the Scratch factory fails, the log is kept and the status says why. Compaction resumes once the factory works.
func TestFailingScratchShowsInStatus(t *testing.T) {
	var works atomic.Bool
	inBubble(t, 1, func(cfg *pbft.Config) {
		cfg.Application, cfg.KeepBytes = newFaithful(), 1<<10
		cfg.Scratch = func() (pbft.Application, error) {
			if !works.Load() {
				return nil, errNoScratchDir
			}
			return newFaithful(), nil
		}
	}, func(t *testing.T, c *cluster) {
		c.genesis.Interval = 4
		c.startAll()
		c.blocks(0, 70)
		c.rest()
		room := c.reps[0].Status().Room
		require.Equal(t, message.Seq(1), room.First)
		require.Contains(t, room.Unrestorable, "Config.Scratch: "+errNoScratchDir.Error())

		works.Store(true)
		c.blocks(0, 200)
		c.rest()
		room = c.reps[0].Status().Room
		require.Greater(t, room.First, message.Seq(1))
		require.Empty(t, room.Unrestorable)
	})
}

// resuming is a durable application with snapshots. It starts without restoring one.
type resuming struct{ *durable }

func (r resuming) Snapshot(w io.Writer) error {
	_, err := w.Write(append(number(r.sum), r.digest[:]...))
	return err
}

func (resuming) Restore(io.Reader) error { return errors.New("no snapshot was to be restored") }

// An error of the Scratch factory says nothing about a snapshot, even if it looks like that of a lost file.
func TestFailingScratchRemovesNoSnapshot(t *testing.T) {
	disks := make([]image, 4)
	c := &compacting{newApp: newFaithful}
	var scratch func() (pbft.Application, error)
	inBubble(t, 4, func(cfg *pbft.Config) {
		c.configure(cfg)
		cfg.Application, cfg.Scratch = resuming{open(&disks[cfg.Self], 1)}, scratch
		cfg.SkipSnapshotTest = scratch == nil
	}, func(t *testing.T, inner *cluster) {
		c.cluster, inner.genesis.Interval = inner, 4
		c.startAll()
		c.compact(1)
		c.closeAll()
		var before []string
		c.changeStopped(3, func() { before = c.files(3, "snapshot-") })
		require.NotEmpty(t, before)

		scratch = func() (pbft.Application, error) { return nil, errNoScratchDir }
		c.start(3, false)
		c.rest()
		after := c.files(3, "snapshot-") // an uncertified one may have gone because a newer one makes it obsolete
		require.Subset(t, after, []string{before[0], before[len(before)-1]})
		require.Empty(t, c.output[3].about("missing or damaged"))
		require.NotEmpty(t, c.output[3].about("Config.Scratch: "+errNoScratchDir.Error()))
	})
}

// panicking is an application whose Restore panics.
type panicking struct{ snapshotting }

func (*panicking) Restore(io.Reader) error { panic("a bug in Restore") }

// A start whose Restore panics fails with a RestoreError, so the operator still gets its advice.
func TestPanicInRestoreKeepsTheAdvice(t *testing.T) {
	longtest.Slow(t)
	c := &compacting{newApp: func() pbft.Application { return &panicking{} }}
	c.run(t, func(t *testing.T) {
		c.compact(1)
		before := c.commonState()
		require.NoError(t, c.reps[3].Close())
		for range 2 { // the second start finds the notes of the first
			err := c.tryStart(3)
			require.ErrorAs(t, err, new(*pbft.RestoreError))
			require.ErrorIs(t, err, pbft.ErrApplication)
			require.ErrorContains(t, err, "a bug in Restore")
			require.ErrorContains(t, err, "fix Restore or Digest")
			require.Equal(t, 1, strings.Count(err.Error(), "docs/recovery.md"), "an error has one remedy")
		}

		c.newApp = newFaithful
		require.NoError(t, c.tryStart(3))
		require.Equal(t, before, c.commonState())
	})
}

// Close writes the lost note of a local snapshot again. Without it the next start would take the snapshot for
// incomplete and remove it.
func TestCloseRepairsTheNoteOfALocalSnapshot(t *testing.T) {
	longtest.Slow(t)
	c := &compacting{newApp: newFaithful}
	c.run(t, func(t *testing.T) {
		c.compact(1)
		c.submit(0, "one")
		for c.rest(); c.reps[0].Status().Executed%c.genesis.Interval != 1; c.rest() {
			c.submit(0, "one") // no checkpoint is to vouch for the snapshot
		}
		before := c.commonState()
		for _, r := range c.reps[:3] { // so that no replacement is certified
			require.NoError(t, r.Close())
		}
		c.deleteFiles(3, "")
		later(time.Minute)
		require.Len(t, c.files(3, "snapshot-"), 1)
		require.Empty(t, c.files(3, "certificate-"))
		c.deleteFiles(3, "note-")

		c.changeStopped(3, func() { require.Len(t, c.files(3, "note-"), 1) })
		c.start(3, false)
		_, after, err := c.reps[3].State(t.Context())
		require.NoError(t, err)
		require.Equal(t, before, after)
	})
}
