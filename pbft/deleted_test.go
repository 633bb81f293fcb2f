//go:build unix

package pbft_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// logOnDisk gives a replica that has not started a log with small segments, and returns its directory.
func (c *cluster) logOnDisk(i int) string {
	dir := filepath.Join(c.t.TempDir(), "log")
	log, err := wal.Create(dir, wal.Options{SegmentBytes: 8 << 10})
	require.NoError(c.t, err)
	c.logs[i] = log
	return dir
}

func TestDeletedLogIsAProblem(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		dir := c.logOnDisk(0)
		c.startAll()
		later(5 * time.Second)
		require.Equal(t, pbft.Health{}, c.reps[0].Health())

		require.NoError(t, os.RemoveAll(dir))
		later(time.Second)
		require.Equal(t, []string{"deleted"}, c.problemKinds(0))
		require.Contains(t, c.reps[0].Status().Problems[0].Text, "do not stop it")
		health := c.reps[0].Health()
		require.Error(t, health.Files)
		require.NotContains(t, health.Files.Error(), dir)
		require.Equal(t, pbft.Health{Files: health.Files}, health, "a failed check of liveness would get it killed")

		require.NoError(t, c.reps[3].Close()) // the quorum needs replica 0 now
		for range 4 {
			c.submit(0, string(make([]byte, 6<<10)))
		}
		require.ErrorContains(t, c.reps[0].Close(), "deleted or replaced")
		require.NoDirExists(t, dir)
	})
}

func TestDeletedOlderSegmentIsAProblem(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		dir := c.logOnDisk(0)
		c.startAll()
		for range 2 {
			c.submit(0, string(make([]byte, 6<<10)))
		}
		require.NoError(t, os.Remove(filepath.Join(dir, wal.SegmentName(1))))
		later(2 * time.Second)
		require.Equal(t, []string{"deleted"}, c.problemKinds(0))
		require.Contains(t, c.reps[0].Status().Problems[0].Text, "votes are safe")
		require.NoError(t, c.reps[0].Close())
	})
}

// A replica without snapshots needs the backup on which its cluster was founded at each start.
func TestDeletedOriginIsAProblem(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		for range 20 {
			c.submit(1, "old")
		}
		later(time.Second)
		var file bytes.Buffer
		w, err := backup.NewWriter(&file, &c.genesis)
		require.NoError(t, err)
		for p, err := range c.reps[1].Blocks(t.Context(), 0) {
			require.NoError(t, err)
			require.NoError(t, w.Blocks([]message.BlockData{{Header: p.Block.Header, Raw: p.Block.Payload.Raw}}, p.Links, p.Stable))
			if p.Block.Header.Seq == 16 {
				break
			}
		}
		require.NoError(t, w.Close())
		old := c.reps[1].Door().Cluster()
		c.closeAll()
		f, err := backup.Found(bytes.NewReader(file.Bytes()), old)
		require.NoError(t, err)
		c.genesis.Origin = f.Origin
		var log *memlog.Log
		for i := range 4 {
			log = memlog.New()
			require.NoError(t, f.Install(log, bytes.NewReader(file.Bytes())))
			c.logs[i] = log
		}
		c.startAll()
		later(2 * time.Second)
		require.Empty(t, c.problemKinds(3))

		require.NoError(t, log.RemoveFile(recovery.OriginFile))
		later(time.Second)
		require.Equal(t, []string{"deleted"}, c.problemKinds(3))

		require.NoError(t, f.Install(log, bytes.NewReader(file.Bytes())))
		later(time.Second)
		require.Empty(t, c.problemKinds(3))
	})
}
