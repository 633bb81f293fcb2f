package pbft_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
)

// A replica whose disk was replaced and that is started as if for the first time hears from the others what it signed
// before, whoever it is, idle or under load. It stops for good, in later starts too, and has signed nothing (spec R6).
func TestLostLog(t *testing.T) {
	longtest.Slow(t)
	for lost := range 4 {
		for _, load := range []bool{false, true} {
			t.Run(fmt.Sprintf("replica %d, load %v", lost, load), func(t *testing.T) {
				inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
					c.startAll()
					c.load(0, 40)
					c.rest()
					require.NoError(t, c.reps[lost].Close())
					other := (lost + 1) % 4
					var busy sync.WaitGroup
					if load {
						busy.Go(func() { c.load(other, 400) })
						synctest.Wait()
					}
					c.logs[lost] = memlog.New()
					c.start(lost, true)
					<-c.reps[lost].Done()
					var forgotten *core.ForgottenError
					require.ErrorAs(t, c.reps[lost].Err(), &forgotten)
					require.Zero(t, c.reps[lost].Status().Stats.Prepares+c.reps[lost].Status().Stats.Commits)

					err := c.refuses(lost)
					require.ErrorAs(t, err, &forgotten)
					busy.Wait()
					c.submit(other, "the others go on")
				})
			})
		}
	}
}

// One vote is enough, also a PREPARE of the view in which a new log begins: nothing has been signed on that.
func TestLostLogBeforeAnythingIsDecided(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		wire := newRecorder()
		c.tune = wire.on(0, 1, 2, 3)
		wire.hear = func(l sentMessage) bool { _, ok := l.msg.(*message.Commit); return !ok }
		c.startAll()
		c.rest()
		go func() { _, _ = c.reps[0].Submit(t.Context(), []byte("one")) }()
		synctest.Wait()
		require.Positive(t, c.reps[0].Status().Stats.Prepares)
		require.NoError(t, c.reps[0].Close())
		c.logs[0] = memlog.New()
		c.start(0, true)
		<-c.reps[0].Done()
		var forgotten *core.ForgottenError
		require.ErrorAs(t, c.reps[0].Err(), &forgotten)
		require.Equal(t, message.KindPrepare, forgotten.Kind)
	})
}

// So does one that runs on an old copy of its log, be it another process with the same key or a backup that was put
// back.
func TestOldCopyOfALog(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		c.load(0, 20)
		c.rest()
		require.NoError(t, c.reps[3].Close())
		c.logs[3] = c.nextLog(3)
		old := copyOf(t, c.logs[3])
		require.NoError(t, c.logs[3].Close())
		c.start(3, false)
		c.load(0, 200)
		c.rest()
		require.NoError(t, c.reps[3].Close())
		c.reopen = func(int) storage.Log { return old }
		c.start(3, false)
		<-c.reps[3].Done()
		var forgotten *core.ForgottenError
		require.ErrorAs(t, c.reps[3].Err(), &forgotten)
	})
}

// copyOf returns a log with the same records.
func copyOf(t *testing.T, l storage.Log) storage.Log {
	out := memlog.New()
	for slot := 1; slot < 256; slot++ {
		if b := l.State(uint8(slot)); b != nil {
			require.NoError(t, out.Write([]storage.Record{{Slot: uint8(slot), Data: b}}))
		}
	}
	for i := l.First(); i > 0 && i <= l.Last(); i++ {
		list, err := l.Entries(i)
		require.NoError(t, err)
		for _, b := range list {
			require.NoError(t, out.Write([]storage.Record{{Index: i, Data: b}}))
		}
	}
	require.NoError(t, out.Sync())
	return out
}
