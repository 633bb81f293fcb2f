package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// One standstill of the disk lengthens no timeout, be the replica idle afterwards or busy, and a disk that has become
// slower, or fast again, is known within seconds (spec T2).
func TestSyncTimes(t *testing.T) {
	const quick, slow, standstill = 2 * clock.Millisecond, 80 * clock.Millisecond, 3 * clock.Second
	times, now := SyncTimes{}, clock.At(1)
	syncs := func(took, within clock.Duration) {
		for end := now.Add(within); now.Before(end); {
			now = now.Add(took)
			times.Note(now, took)
			now = now.Add(10 * clock.Millisecond)
		}
	}
	require.Zero(t, times.Typical())
	syncs(quick, clock.Second)
	require.Equal(t, quick, times.Typical())
	for range 3 {
		syncs(standstill, clock.Millisecond)
		require.Equal(t, quick, times.Typical(), "an accident")
		syncs(quick, 5*clock.Second)
		require.Equal(t, quick, times.Typical())
	}
	syncs(slow, 4*clock.Second)
	require.Equal(t, slow, times.Typical(), "that is what the disk is like")
	syncs(quick, 4*clock.Second)
	require.Equal(t, quick, times.Typical())
}

// The longest sync of each second counts, however many quick ones surround it.
func TestSyncTimesTakeTheLongestOfASecond(t *testing.T) {
	times, now := SyncTimes{}, clock.At(1)

	for _, took := range []clock.Duration{1, 80, 2, 1} {
		times.Note(now, took*clock.Millisecond)
		now = now.Add(100 * clock.Millisecond)
	}

	require.Equal(t, 80*clock.Millisecond, times.Typical())
}
