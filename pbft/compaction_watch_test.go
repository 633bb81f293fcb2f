package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

func TestSlowCompactionIsNotBlocked(t *testing.T) {
	var w compactionWatch
	minute := func(n int) clock.Instant { return clock.At(1).Add(time.Duration(n) * time.Minute) }

	require.False(t, w.blocked(minute(0), true, 1, 0))
	require.False(t, w.blocked(minute(3), true, 9, 1<<30), "the log was compacted a little")
	require.False(t, w.blocked(minute(9), true, 9, 1<<30), "large snapshots take longer")
	require.True(t, w.blocked(minute(15), true, 9, 1<<40), "growth does not postpone the report")
	require.False(t, w.blocked(minute(16), false, 9, 0))
	require.False(t, w.blocked(minute(17), true, 9, 0), "the wait begins anew")
}
