package pbft_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
)

// keeping has replicas with a state that can be written down, and a log that ends.
func keeping(t *testing.T, n int, bytes int64, f func(t *testing.T, c *cluster, apps []*snapshotting)) {
	apps := make([]*snapshotting, n)
	inBubble(t, n, func(cfg *pbft.Config) {
		app := &snapshotting{}
		apps[cfg.Self], cfg.Application, cfg.KeepBytes = app, app, bytes
		cfg.SkipSnapshotTest = true
	}, func(t *testing.T, c *cluster) { f(t, c, apps) })
}

// ended waits until the log of a replica begins behind a block.
func (c *cluster) ended(i int, seq message.Seq) {
	c.t.Helper()
	for end := time.Now().Add(time.Hour); c.logs[i].First() <= uint64(seq); c.rest() {
		c.load(i, 20)
		require.False(c.t, time.Now().After(end), "the log does not end: %+v", c.reps[i].Status())
	}
}

// Replica 3 is away until nobody has the blocks any more that it lacks. It fetches the state of another in their place,
// starts again with that, and is one of the quorum (spec C5, C7, R7).
func TestStateInPlaceOfBlocks(t *testing.T) {
	keeping(t, 4, 4<<10, func(t *testing.T, c *cluster, apps []*snapshotting) {
		c.startAll()
		c.blocks(0, 20)
		require.NoError(t, c.reps[3].Close())
		for i := range 3 {
			c.ended(i, 40)
		}
		for _, err := range c.reps[0].Blocks(t.Context(), 0) {
			require.ErrorIs(t, err, pbft.ErrTruncated, "whoever follows blocks is told")
		}
		first := c.reps[0].Status().Room.First
		for b, err := range c.reps[0].Blocks(t.Context(), first-1) {
			require.NoError(t, err)
			require.Equal(t, first, b.Block.Header.Seq)
			break
		}
		c.start(3, false)
		<-c.reps[3].Done()
		require.ErrorIs(t, c.reps[3].Err(), pbft.ErrStateFetched)
		for range 70 { // the program may be slow to restart the replica, which stays live
			c.rest()
		}
		requireLive(t, c.reps[3].Health())
		require.ErrorIs(t, c.reps[3].Health().CaughtUp, pbft.ErrStateFetched)
		c.start(3, false)
		require.NoError(t, c.reps[0].Close())
		c.load(1, 20)
		c.rest()
		sum, digest := apps[1].state()
		got, same := apps[3].state()
		require.Equal(t, sum, got)
		require.Equal(t, digest, same)
		require.Less(t, apps[3].blocks, apps[1].blocks/2)
		c.restart(3)
		c.load(1, 20)
	})
}

// storing is a durable application that can give its state away, and take another one: with that it is where the state
// is.
type storing struct{ *durable }

func (s storing) Snapshot(w io.Writer) error {
	_, err := w.Write(append(append(number(uint64(s.seq)), number(s.sum)...), s.digest[:]...))
	return err
}

func (s storing) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	*s.disk = image{seq: message.Seq(binary.BigEndian.Uint64(b)), sum: binary.BigEndian.Uint64(b[8:]), digest: pbft.Digest(b[16:])}
	*s.durable = *open(s.disk, s.every)
	return nil
}

// An application that keeps its own state is given another one where the log does not lead on from that, and its log
// ends as well (spec X7, C5, R7).
func TestDurableStateFromOthers(t *testing.T) {
	longtest.Slow(t)
	disks := []*image{{}, {}, {}, {}}
	inBubble(t, 4, func(cfg *pbft.Config) {
		cfg.Application, cfg.KeepBytes = storing{open(disks[cfg.Self], 4)}, 4<<10
		cfg.SkipSnapshotTest = true
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		c.blocks(0, 20)
		require.NoError(t, c.reps[3].Close())
		for i := range 3 {
			c.ended(i, 40)
		}
		c.restart(0)
		c.start(3, false)
		<-c.reps[3].Done()
		require.ErrorIs(t, c.reps[3].Err(), pbft.ErrStateFetched)
		for range 3 { // the first start has the state, the next ones go on from there
			c.start(3, false)
			c.load(1, 20)
			c.rest()
			require.NoError(t, c.reps[3].Close())
		}
		c.start(3, false)
		require.NoError(t, c.reps[0].Close())
		c.load(1, 40)
		c.rest()
		require.Equal(t, disks[1].digest, disks[3].digest)
		require.Equal(t, disks[1].seq, disks[3].seq)
	})
}

// heavy is a counter whose state has some chunks.
type heavy struct{ snapshotting }

var ballast = bytes.Repeat([]byte("twothirds"), 2<<20/9)

func (h *heavy) Snapshot(w io.Writer) error {
	for i := range byte(2) { // chunks that differ
		if _, err := w.Write(append([]byte{i}, ballast...)); err != nil {
			return err
		}
	}
	return h.snapshotting.Snapshot(w)
}

func (h *heavy) Restore(r io.Reader) error {
	if _, err := io.CopyN(io.Discard, r, 2*int64(len(ballast)+1)); err != nil {
		return err
	}
	return h.snapshotting.Restore(r)
}

// mortal is a log whose machine loses power beside the step number left that makes something in files durable, before
// it or after.
type mortal struct {
	*memlog.Log
	left  *int
	after bool
	died  chan struct{}
}

type mortalFile struct {
	storage.NewFile
	m mortal
}

type mortalWritable struct {
	storage.WritableFile
	m mortal
}

func (m mortal) CreateFile(name string) (storage.NewFile, error) {
	f, err := m.Log.CreateFile(name)
	return mortalFile{f, m}, err
}

func (m mortal) OpenWritable(name string) (storage.WritableFile, error) {
	f, err := m.Log.OpenWritable(name)
	return mortalWritable{f, m}, err
}

func (m mortal) RenameFile(from, to string) error {
	return m.step(func() error { return m.Log.RenameFile(from, to) })
}
func (f mortalFile) Commit() error   { return f.m.step(f.NewFile.Commit) }
func (f mortalWritable) Sync() error { return f.m.step(f.WritableFile.Sync) }

func (m mortal) step(do func() error) error {
	*m.left--
	if *m.left != 0 {
		return do()
	}
	if m.after {
		if err := do(); err != nil {
			return err
		}
	}
	m.Crash(0)
	close(m.died)
	return errCrash
}

// Whenever the power fails on the way to a state, in a chunk, the manifest, the certificate or the name of the
// snapshot, the next start goes on, and in the end the replica has the state (spec C7, R7).
func TestPowerFailsOnTheWayToAState(t *testing.T) {
	longtest.Slow(t)
	if testing.Short() {
		t.Skip("it hashes and copies hundreds of megabytes")
	}
	apps := make([]*heavy, 4)
	inBubble(t, 4, func(cfg *pbft.Config) {
		apps[cfg.Self] = &heavy{}
		cfg.Application, cfg.KeepBytes = apps[cfg.Self], 4<<10
		cfg.SkipSnapshotTest = true
	}, func(t *testing.T, c *cluster) {
		c.genesis.OpBytes = 600 << 10
		c.startAll()
		c.blocks(0, 20)
		require.NoError(t, c.reps[3].Close())
		large := string(make([]byte, 1<<19))
		for c.logs[0].First() <= 40 || c.logs[1].First() <= 40 || c.logs[2].First() <= 40 {
			c.submit(0, large)
		}
		n := 1 // it dies beside the n-th commit of a life
		for ; c.reps[3].Status().Room.First == 1; n++ {
			old, err := c.logs[3].(*memlog.Log).Reopen()
			require.NoError(t, err)
			left, died := n, make(chan struct{})
			c.reopen = func(int) storage.Log { return mortal{old, &left, n%2 == 0, died} }
			c.rest()
			r, err := pbft.Start(c.config(3, false))
			c.logs[3] = old
			if err != nil {
				require.ErrorIs(t, err, storage.ErrClosed, "the power fails while the start writes its note on the snapshot")
				continue
			}
			t.Cleanup(func() { _ = r.Close() })
			if c.reps[3] = r; c.reps[3].Status().Room.First > 1 {
				break // the last life had written all
			}
			select {
			case <-c.reps[3].Done():
			case <-died:
				_ = c.reps[3].Close()
			}
		}
		require.Greater(t, n, 3)
		names, err := c.logs[3].(storage.Files).FileNames()
		require.NoError(t, err)
		for _, name := range names {
			require.Regexp(t, "^(snapshot|certificate|checkpoint|note)-", name)
		}
		require.NoError(t, c.reps[0].Close())
		c.load(1, 20)
		c.rest()
		sum, digest := apps[1].state()
		got, same := apps[3].state()
		require.Equal(t, sum, got)
		require.Equal(t, digest, same)
	})
}

// uncertified is a log that cannot write the certificates of snapshots down.
type uncertified struct{ *memlog.Log }

func (u uncertified) CreateFile(name string) (storage.NewFile, error) {
	if strings.HasPrefix(name, "certificate-") {
		return nil, errCrash
	}
	return u.Log.CreateFile(name)
}

// The log ends after the certificates that stand for it are durable, and not before (spec R1).
func TestNoCertificateNoCut(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, func(cfg *pbft.Config) {
		cfg.Application, cfg.KeepBytes = &snapshotting{}, 4<<10
		cfg.SkipSnapshotTest = true
		if cfg.Self == 0 {
			cfg.Log = uncertified{cfg.Log.(*memlog.Log)}
		}
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		c.ended(1, 200)
		c.rest()
		require.EqualValues(t, 1, c.logs[0].First())
		require.NoError(t, c.reps[0].Err())
	})
}
