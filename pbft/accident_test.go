package pbft_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
)

// stallingLog is a disk that can stand still.
type stallingLog struct {
	storage.Log
	until *atomic.Pointer[time.Time]
}

func (l stallingLog) Sync() error {
	if t := l.until.Load(); t != nil {
		time.Sleep(time.Until(*t))
	}
	return l.Log.Sync()
}

// All disks stand still for 3 s, as those of one storage do. A primary that dies after that is replaced as fast as if
// nothing had been, in a cluster that has been idle since (spec T2).
func TestStandstillOfDisksLengthensNoTimeout(t *testing.T) {
	replaced := func(t *testing.T, standstill time.Duration) (took time.Duration) {
		inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
			var until atomic.Pointer[time.Time]
			for i := range c.logs {
				c.logs[i] = stallingLog{c.logs[i], &until}
			}
			c.startAll()
			for range 3 {
				c.submit(1, "before")
				time.Sleep(time.Second)
			}
			end := time.Now().Add(standstill)
			until.Store(&end)
			c.submit(1, "meanwhile")
			synctest.Sleep(15 * time.Second) // all timers that are due now have fired
			primary := int(c.reps[0].Status().View % 4)
			c.cut(primary)
			start := time.Now()
			c.submit((primary+1)%4, "after")
			took = time.Since(start)
			c.heal(primary)
		})
		return took
	}
	require.Less(t, replaced(t, 3*time.Second), replaced(t, 0)+100*time.Millisecond)
}
