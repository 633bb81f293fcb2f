package pbft_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
)

// snapshotting is a counter that can be written down and knows how many blocks this process executed.
type snapshotting struct{ counter }

func (s *snapshotting) Snapshot(w io.Writer) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint64(nil, s.sum), s.digest[:]...))
	return err
}

func (s *snapshotting) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	s.sum, s.digest = binary.BigEndian.Uint64(b), pbft.Digest(b[8:])
	return nil
}

// A volatile application with snapshots restarts from the newest one at or below the stable checkpoint and executes
// only what follows (spec X7); its checkpoints go on agreeing with those of replicas that executed everything.
func TestRestartFromSnapshot(t *testing.T) {
	app := &snapshotting{}
	c := newCluster(t, 4, func(cfg *pbft.Config) {
		if cfg.Self == 3 {
			cfg.Application, cfg.SnapshotEvery = app, 16
		}
	})
	c.startAll()
	c.pass(3, 48)
	require.NoError(t, c.reps[3].Close())
	before := app.blocks
	app = &snapshotting{}
	c.start(3, false)
	next := c.reps[0].Status().Applied + 16
	c.pass(0, next)
	require.Eventually(t, func() bool {
		want, digest := c.apps[0].state()
		sum, got := app.state()
		return want == sum && digest == got && c.reps[3].Status().Stable.Seq >= next || c.reps[3].Err() != nil
	}, 20*time.Second, 10*time.Millisecond)
	require.NoError(t, c.reps[3].Err())
	c.apps[0].mu.Lock()
	all := c.apps[0].blocks
	c.apps[0].mu.Unlock()
	require.Greater(t, before, 16, "there must have been a snapshot to take")
	require.Less(t, app.blocks, all-15, "the restart executed what the snapshot held")
	require.NoError(t, c.reps[3].Err())
}

// A snapshot that does not restore to the state it was taken of is refused.
type forgetful struct{ snapshotting }

func (f *forgetful) Restore(io.Reader) error { return nil }

func TestBadSnapshotIsRefused(t *testing.T) {
	longtest.Slow(t)
	c := newCluster(t, 4, func(cfg *pbft.Config) {
		if cfg.Self == 3 {
			cfg.Application, cfg.SnapshotEvery = &forgetful{}, 16
		}
	})
	c.startAll()
	c.pass(3, 48)
	require.NoError(t, c.reps[3].Close())
	_, err := pbft.Start(c.config(3, false))
	require.ErrorIs(t, err, pbft.ErrApplication)
	require.ErrorContains(t, err, "snapshot")
}

// A replica that executes faster than the others is up to two intervals above the stable checkpoint. A restart begins
// at a snapshot all the same.
func TestSnapshotsOfAFastReplica(t *testing.T) {
	app, gate := &snapshotting{}, make(chan struct{})
	c := newCluster(t, 4, func(cfg *pbft.Config) {
		if cfg.Self == 3 {
			cfg.Application, cfg.SnapshotEvery = app, 16
		} else if cfg.Self > 0 {
			cfg.Application = &rogue{from: 49, execute: func(_ *pbft.Block, r [][]byte) [][]byte { <-gate; return r }}
		}
	})
	c.startAll()
	t.Cleanup(func() { close(gate) })
	c.blocks(0, 48)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			_, _ = c.reps[3].Submit(ctx, []byte("one"))
		}
	})
	c.await("two intervals without a stable checkpoint", func() bool {
		s := c.reps[3].Status()
		return s.Executed == s.Stable.Seq+32
	})
	cancel()
	wg.Wait()
	require.NoError(t, c.reps[3].Close())
	app = &snapshotting{}
	c.start(3, false)
	app.mu.Lock()
	defer app.mu.Unlock()
	require.Less(t, app.blocks, 48)
}

// snapshots returns the blocks of which a log has snapshots, and waits until there are as many as the test needs.
func (c *cluster) snapshots(i, least int) (found []message.Seq) {
	c.t.Helper()
	c.await("snapshots", func() bool {
		var err error
		found, err = snapshot.List(c.logs[i].(storage.Files))
		require.NoError(c.t, err)
		return len(found) >= least
	})
	return found
}

// A snapshot that was damaged, or that is of another state than its certificate says, is removed. The replica starts
// from the one before it, or else executes the log, and orders filler blocks until it has a new one (spec R7, C8).
func TestRestartBesideDamagedSnapshots(t *testing.T) {
	for _, damage := range []struct {
		name   string
		change func(*testing.T, storage.Files, message.Seq)
	}{
		{"empty", func(t *testing.T, files storage.Files, seq message.Seq) {
			f, err := files.CreateFile(fmt.Sprintf("snapshot-%016x", seq))
			require.NoError(t, err)
			require.NoError(t, f.Commit())
		}},
		{"of another state", func(t *testing.T, files storage.Files, seq message.Seq) {
			_, err := snapshot.NewWriter(files, snapshot.Manifest{Point: message.Point{Seq: seq}}).Commit()
			require.NoError(t, err)
		}},
	} {
		t.Run(damage.name, func(t *testing.T) {
			app := &snapshotting{}
			inBubble(t, 1, func(cfg *pbft.Config) { cfg.Application, cfg.SnapshotEvery = app, 16 }, func(t *testing.T, c *cluster) {
				c.start(0, true)
				c.blocks(0, 81)
				c.rest()
				sum, digest := app.state()
				for _, all := range []bool{false, true} {
					executed := c.reps[0].Status().Executed
					require.NoError(t, c.reps[0].Close())
					c.logs[0] = c.nextLog(0)
					found := c.snapshots(0, 1)
					before, damaged := message.Seq(0), found
					if n := len(found); n > 1 && !all {
						before, damaged = found[n-2], found[n-1:]
					}
					for _, seq := range damaged {
						damage.change(t, c.logs[0].(storage.Files), seq)
					}
					require.NoError(t, c.logs[0].Close())
					app = &snapshotting{}
					c.start(0, false)
					c.rest()
					s, d := app.state()
					require.True(t, s == sum && d == digest, "filler blocks do not change the state")
					require.Equal(t, int(c.reps[0].Status().Executed-before), app.blocks, "it executes what follows the one before")
					now := c.snapshots(0, 1)
					require.NotContains(t, now, damaged[0])
					require.Greater(t, now[len(now)-1], executed)
				}
			})
		})
	}
}

// frozen is a counter whose snapshots are written beside execution, once they are let go on.
type frozen struct {
	snapshotting
	begun, goOn chan struct{}
	fail        func()
}

func (f *frozen) Freeze() (func(io.Writer) error, error) {
	state := append(number(f.sum), f.digest[:]...)
	return func(w io.Writer) error {
		f.begun <- struct{}{}
		<-f.goOn
		f.fail()
		_, err := w.Write(state)
		return err
	}, nil
}

// While a frozen state is written, the replica executes, and begins no other snapshot.
func TestSnapshotBesideExecution(t *testing.T) {
	app := &frozen{begun: make(chan struct{}, 9), goOn: make(chan struct{}), fail: func() {}}
	c := newCluster(t, 1, func(cfg *pbft.Config) { cfg.Application, cfg.SnapshotEvery = app, 16 })
	c.start(0, true)
	c.blocks(0, 60)
	<-app.begun
	require.Empty(t, app.begun, "there is one at a time")
	require.Empty(t, c.snapshots(0, 0))
	app.goOn <- struct{}{}
	require.Equal(t, []message.Seq{16}, c.snapshots(0, 1))
	require.Positive(t, c.reps[0].Status().Room.Pause)
	require.NoError(t, c.reps[0].Close())

	app = &frozen{begun: app.begun, goOn: app.goOn, fail: func() {}}
	c.start(0, false)
	c.await("what follows is executed", func() bool { return c.reps[0].Status().Executed == 60 })
	require.Equal(t, 60-16, app.blocks)

	app.fail = func() { panic("a bug of the application") }
	c.blocks(0, 64)
	<-app.begun
	app.goOn <- struct{}{}
	<-c.reps[0].Done()
	require.ErrorIs(t, c.reps[0].Err(), pbft.ErrApplication)
	require.ErrorContains(t, c.reps[0].Err(), "snapshot_test.go")
}

// slowDisk makes no file before it is told to.
type slowDisk struct {
	*memlog.Log
	goOn chan struct{}
}

func (d slowDisk) CreateFile(name string) (storage.NewFile, error) {
	<-d.goOn
	return d.Log.CreateFile(name)
}

// The disk, busy as it is with the log, has no part in how long execution stands still.
func TestSnapshotWaitsForNoDisk(t *testing.T) {
	app := &frozen{begun: make(chan struct{}, 1), goOn: make(chan struct{}), fail: func() {}}
	disk := slowDisk{goOn: make(chan struct{})}
	c := newCluster(t, 1, func(cfg *pbft.Config) {
		disk.Log = cfg.Log.(*memlog.Log)
		cfg.Application, cfg.SnapshotEvery, cfg.Log = app, 16, disk
	})
	c.start(0, true)
	c.blocks(0, 40)
	c.await("it executes", func() bool { return c.reps[0].Status().Executed >= 40 })
	close(disk.goOn)
	close(app.goOn)
	require.Equal(t, []message.Seq{16}, c.snapshots(0, 1))
}

// Close does not wait for a long snapshot to be written: it ends at its next byte, and leaves nothing behind.
func TestCloseEndsSnapshot(t *testing.T) {
	app := &frozen{begun: make(chan struct{}, 1), goOn: make(chan struct{}), fail: func() {}}
	c := newCluster(t, 1, func(cfg *pbft.Config) { cfg.Application, cfg.SnapshotEvery = app, 16 })
	c.start(0, true)
	c.blocks(0, 17)
	<-app.begun
	closed := make(chan error)
	go func() { closed <- c.reps[0].Close() }()
	c.await("the replica stops", func() bool { return c.reps[0].Err() != nil })
	close(app.goOn)
	require.NoError(t, <-closed)
	c.logs[0] = c.nextLog(0)
	require.Empty(t, c.snapshots(0, 0))
}

// fullLog has no room for files.
type fullLog struct{ *memlog.Log }

type fullFile struct{ storage.NewFile }

func (fullFile) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func (l fullLog) CreateFile(name string) (storage.NewFile, error) {
	f, err := l.Log.CreateFile(name)
	return fullFile{f}, err
}

// largeState is a counter whose snapshot has more than one chunk.
type largeState struct{ snapshotting }

func (l *largeState) Snapshot(w io.Writer) error {
	_, err := w.Write(make([]byte, 2*snapshot.ChunkBytes))
	return err
}

// A replica does without the snapshots for which its disk has no room.
func TestFullDiskStopsNoReplica(t *testing.T) {
	c := newCluster(t, 1, func(cfg *pbft.Config) {
		cfg.Application, cfg.SnapshotEvery, cfg.Log = &largeState{}, 16, fullLog{cfg.Log.(*memlog.Log)}
	})
	c.start(0, true)
	c.blocks(0, 40)
	require.NoError(t, c.reps[0].Err())
}
