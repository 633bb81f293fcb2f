package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// If the other replicas have compacted their logs, a replica that lost its disk catches up by state transfer.
func TestForget(t *testing.T) {
	longtest.Slow(t)
	c, err := Start(t.Context(), Config{
		Dir: t.TempDir(), Link: "memory", Interval: 8, Keep: 32 << 10, State: 3 * pageSize, segment: 16 << 10,
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	k, err := c.Dial(t.Context(), 0)
	require.NoError(t, err)
	defer k.Close()
	require.NoError(t, c.Kill(3))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	first := func(i int) uint64 { return uint64(c.slots[i].member.(local).pbft.Status().Room.First) }
	require.NoError(t, until(ctx, func() (bool, error) {
		for range 20 {
			if err := k.Do(ctx, make([]byte, 4096)); err != nil {
				return false, err
			}
		}
		return first(0) > 1 && first(1) > 1 && first(2) > 1, nil
	}))
	require.NoError(t, c.Forget(3))
	require.NoError(t, until(ctx, func() (bool, error) { return c.AtTip(3) }))
	require.Greater(t, first(3), uint64(1))
	require.Positive(t, c.Stored().Disk)
}
