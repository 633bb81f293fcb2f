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
	require.Zero(t, times.Typical(now))
	syncs(quick, clock.Second)
	require.Equal(t, quick, times.Typical(now))
	for range 3 {
		syncs(standstill, clock.Millisecond)
		require.Equal(t, quick, times.Typical(now), "an accident")
		syncs(quick, 5*clock.Second)
		require.Equal(t, quick, times.Typical(now))
	}
	syncs(slow, 4*clock.Second)
	require.Equal(t, slow, times.Typical(now), "that is what the disk is like")
	syncs(quick, 4*clock.Second)
	require.Equal(t, quick, times.Typical(now))
}

// The longest sync of each second counts, however many quick ones surround it.
func TestSyncTimesTakeTheLongestOfASecond(t *testing.T) {
	times, now := SyncTimes{}, clock.At(1)

	for _, took := range []clock.Duration{1, 80, 2, 1} {
		times.Note(now, took*clock.Millisecond)
		now = now.Add(100 * clock.Millisecond)
	}

	require.Equal(t, 80*clock.Millisecond, times.Typical(now))
}

// An idle replica takes no samples, so a past standstill of its disk must lapse. A disk that is merely slow keeps its
// estimate (spec T2).
func TestOldStandstillOfTheDiskLapses(t *testing.T) {
	const slow = 400 * clock.Millisecond
	for took, want := range map[clock.Duration]clock.Duration{10 * clock.Second: clock.Second, slow: slow} {
		times, now := SyncTimes{}, clock.At(1)
		for range syncSeconds {
			now = now.Add(took)
			times.Note(now, took)
		}
		require.Equal(t, took, times.Typical(now.Add(took)))

		now = now.Add(3600 * clock.Second)
		require.Equal(t, want, times.Typical(now))

		times.Note(now, clock.Millisecond)
		require.Equal(t, want, times.Typical(now), "a new sample does not revive the old ones")
	}
}
