package cluster

import (
	"context"
	"errors"
	"math"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// firstBlock returns the lowest block in a replica's log.
func firstBlock(c *Cluster, i int) uint64 {
	return uint64(c.slots[i].member.(local).pbft.Status().Room.First)
}

// compactedWithoutReplica3 returns a cluster in which replica 3 is down, and the others have compacted their logs. The
// context limits the test's waits.
func compactedWithoutReplica3(t *testing.T) (context.Context, *Cluster) {
	t.Helper()
	longtest.Slow(t)
	c, err := Start(t.Context(), Config{
		Dir: t.TempDir(), Link: "memory", Interval: 8, Keep: 32 << 10, State: 3 * pageSize, segment: 16 << 10,
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	k, err := c.Dial(t.Context(), 0)
	require.NoError(t, err)
	defer k.Close()
	require.NoError(t, c.Kill(3))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	require.NoError(t, until(ctx, func() (bool, error) {
		for range 20 {
			if err := k.Do(ctx, make([]byte, 4096)); err != nil {
				return false, err
			}
		}
		return firstBlock(c, 0) > 1 && firstBlock(c, 1) > 1 && firstBlock(c, 2) > 1, nil
	}))
	return ctx, c
}

// If the other replicas have compacted their logs, a replica that lost its disk catches up by state transfer.
func TestForget(t *testing.T) {
	ctx, c := compactedWithoutReplica3(t)

	require.NoError(t, c.Forget(3))

	require.NoError(t, until(ctx, func() (bool, error) { return c.AtTip(3) }))
	require.Greater(t, firstBlock(c, 3), uint64(1))
	require.Positive(t, c.Stored().Disk)
}

// download starts replica 3, and waits until it has stopped with a downloaded snapshot.
func download(ctx context.Context, t *testing.T, c *Cluster) {
	t.Helper()
	require.NoError(t, c.Start(3))
	downloading := c.slots[3].member.(local).pbft
	require.NoError(t, until(ctx, func() (bool, error) { return errors.Is(downloading.Err(), pbft.ErrStateFetched), nil }))
}

func TestFailureOutlastsAStateTransfer(t *testing.T) {
	ctx, c := compactedWithoutReplica3(t)
	download(ctx, t, c)
	require.NoError(t, c.Fail(3, benchmarks.Isolation))
	before := c.slots[3].member.(local).replica

	c.reports(ctx) // restarts the replica

	after := c.slots[3].member.(local).replica
	require.NotSame(t, before, after)
	require.NoError(t, until(ctx, func() (bool, error) { return after.faults.Effects() > 0, nil }), "no frame was dropped")
}

func TestHealedFailureDoesNotReturnAfterAStateTransfer(t *testing.T) {
	ctx, c := compactedWithoutReplica3(t)
	download(ctx, t, c)
	require.NoError(t, c.Fail(3, benchmarks.Isolation))
	require.NoError(t, c.Heal(3))

	c.reports(ctx) // restarts the replica

	after := c.slots[3].member.(local).replica
	require.NoError(t, until(ctx, func() (bool, error) { return after.pbft.Status().Frames.Verified > 10, nil }), "it hears nobody")
	require.Zero(t, after.faults.Effects())
}

func TestFailedRestartAfterAStateTransferIsReported(t *testing.T) {
	ctx, c := compactedWithoutReplica3(t)
	download(ctx, t, c)
	<-c.slots[3].member.(local).pbft.Done()
	require.NoError(t, os.RemoveAll(c.cfg.folder(3)))

	require.ErrorIs(t, c.Kill(3), errSilent) // it first tries the restart

	require.ErrorContains(t, c.Check(ctx, 0, math.MaxUint64), "replica 3 stopped: it could not restart")
}
