package pbft_test

import (
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/transport"
)

// asker is the last member of a cluster, which does nothing but ask replica 0 for blocks.
type asker struct {
	c       *cluster
	end     transport.Endpoint
	answers chan *message.Blocks
}

func (c *cluster) asker() *asker {
	a := &asker{c: c, answers: make(chan *message.Blocks, 100)}
	end, err := c.net.Join(c.keys[len(c.keys)-1].Public(), transport.Config{Members: c.members, Handler: func(_ transport.Peer, data []byte) {
		if m, err := wire.Decode(data); err == nil && m.Kind() == message.KindBlocks {
			a.answers <- m.(*message.Blocks)
		}
	}})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = end.Close() })
	a.end = end
	return a
}

func (a *asker) ask(m *message.Fetch) {
	a.c.t.Helper()
	frame, err := wire.Append(nil, m)
	require.NoError(a.c.t, err)
	require.True(a.c.t, a.end.Send(a.c.keys[0].Public(), transport.Frame{Data: frame}))
}

// stuckLog takes its time to read old entries.
type stuckLog struct {
	storage.Log
	read chan struct{} // closed once it may go on
}

func (l *stuckLog) Heads(first, last uint64, n int) ([]storage.Record, error) {
	if first <= last { // a new replica has none
		<-l.read
	}
	return l.Log.Heads(first, last, n)
}

// A member that asks for old blocks all the time, of a log that is slow to read, holds up neither decisions nor
// execution (spec D2).
func TestPullsHoldUpNothing(t *testing.T) {
	read := make(chan struct{})
	c := newCluster(t, 4, func(cfg *pbft.Config) {
		if cfg.Self == 0 {
			cfg.Log = &stuckLog{cfg.Log, read}
		}
	})
	for i := range 3 {
		c.start(i, true)
	}
	c.blocks(0, 20)
	c.await("a stable checkpoint", func() bool { return c.reps[0].Status().Stable.Seq >= 16 })
	a := c.asker()
	for range 100 {
		a.ask(&message.Fetch{From: message.Point{Seq: 1}, Bodies: true})
	}
	c.blocks(0, 40)
	close(read)
}

// Nor does the answer to a pull of blocks that are in memory, however long it takes to put it on its way.
func TestAnswersHoldUpNothing(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		leave := make(chan struct{})
		c.tune = slow(func(_ message.ReplicaID, _ transport.Peer, f transport.Frame) time.Duration {
			if message.Kind(f.Data[0]) == message.KindBlocks {
				<-leave
			}
			return 0
		})
		for i := range 3 {
			c.start(i, true)
		}
		c.blocks(0, 5)
		a := c.asker()
		id, _, err := c.genesis.Cluster()
		require.NoError(t, err)
		a.ask(&message.Fetch{From: message.Root(id), Bodies: true})
		synctest.Wait()
		c.blocks(0, 15)
		require.Empty(t, a.answers)
		close(leave)
		require.Len(t, (<-a.answers).Blocks, 5)
	})
}

// Whoever asks without end and does not read gets few answers made for nothing (spec D2).
func TestNoAnswersForFullLinks(t *testing.T) {
	recorder, made := newRecorder(), 0
	recorder.hear = func(l sentMessage) bool {
		if _, ok := l.msg.(*message.Blocks); ok {
			made++
			return false
		}
		return true
	}
	inBubble(t, 4, recorder.on(0), func(t *testing.T, c *cluster) {
		for i := range 3 {
			c.start(i, true)
		}
		c.blocks(0, 5)
		a := c.asker()
		id, _, err := c.genesis.Cluster()
		require.NoError(t, err)
		time.Sleep(time.Second)
		made = 0 // a replica that was late has pulled what it missed
		for range 3 {
			for range 50 {
				a.ask(&message.Fetch{From: message.Root(id), Bodies: true})
				synctest.Wait()
			}
			time.Sleep(time.Second)
		}
		require.Equal(t, 3, made)
	})
}

// Copies replace each other in the queue of a member that does not read, and never fill it. Few are made for nothing
// all the same (spec D2).
func TestCopiesHaveARate(t *testing.T) {
	recorder, made := newRecorder(), 0
	recorder.hear = func(l sentMessage) bool {
		if _, ok := l.msg.(*message.Blocks); ok {
			made++
		}
		return true
	}
	inBubble(t, 4, recorder.on(0), func(t *testing.T, c *cluster) {
		for i := range 3 {
			c.start(i, true)
		}
		for range 8 {
			c.submit(0, strings.Repeat("a", 63<<10))
		}
		a := c.asker()
		id, _, err := c.genesis.Cluster()
		require.NoError(t, err)
		for range 2 {
			c.rest()
			made = 0
			for range 100 {
				a.ask(&message.Fetch{From: message.Root(id), Want: c.reps[0].Status().Decided, Bodies: true})
				synctest.Wait()
			}
			require.InDelta(t, 32, made, 1, "16 MiB at once")
		}
	})
}

// A member that keeps pulling the same old blocks uses up its ration, which then lasts for a few answers a second
// (spec N9).
func TestOldBlocksHaveARation(t *testing.T) {
	recorder, made := newRecorder(), 0
	recorder.hear = func(l sentMessage) bool {
		if _, ok := l.msg.(*message.Blocks); ok {
			made++
		}
		return true
	}
	inBubble(t, 4, recorder.on(0), func(t *testing.T, c *cluster) {
		for i := range 3 {
			c.start(i, true)
		}
		c.blocks(0, 20)
		a := c.asker()
		pull := func(times int) int {
			made = 0
			for range times {
				a.ask(&message.Fetch{From: message.Point{Seq: 1}, Bodies: true})
				synctest.Wait()
				for len(a.answers) > 0 {
					<-a.answers
				}
			}
			return made
		}
		c.rest()

		require.InDelta(t, 137, pull(200), 3, "32 MiB, at 16 KB for each of 15 blocks")
		time.Sleep(time.Second)
		require.InDelta(t, 4, pull(50), 1)
	})
}

// readLog counts the bytes that are read back.
type readLog struct {
	storage.Log
	bytes atomic.Int64
}

func (l *readLog) Entries(i uint64, prefix ...byte) ([][]byte, error) {
	list, err := l.Log.Entries(i, prefix...)
	for _, e := range list {
		l.bytes.Add(int64(len(e)))
	}
	return list, err
}

func (l *readLog) Heads(first, last uint64, n int) ([]storage.Record, error) {
	list, err := l.Log.Heads(first, last, n)
	for _, e := range list {
		l.bytes.Add(int64(len(e.Data)))
	}
	return list, err
}

// bulky is an application with much state.
type bulky struct{ counter }

func (*bulky) Snapshot(w io.Writer) error {
	_, err := w.Write(make([]byte, 8<<20))
	return err
}

func (*bulky) Restore(io.Reader) error { return nil }

// An answer to a pull costs what is in it, not what else the log holds between the same checkpoints: other blocks, and
// snapshots (spec D2).
func TestPullsReadWhatTheyAnswer(t *testing.T) {
	var log *readLog
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.tune = func(cfg *pbft.Config) {
			if cfg.Self == 0 {
				log = &readLog{Log: cfg.Log}
				cfg.Log, cfg.Application, cfg.SnapshotEvery = log, &bulky{}, 1
			}
		}
		for i := range 3 {
			c.start(i, true)
		}
		for range 20 {
			c.submit(0, string(make([]byte, 64000)))
		}
		c.await("a snapshot", func() bool { return c.reps[0].Status().Stable.Seq == 16 && log.State(10) != nil })
		a := c.asker()
		for _, x := range []struct {
			from   message.Seq
			bodies bool
			blocks int
		}{{0, false, 16}, {0, true, 9}, {14, true, 2}} {
			log.bytes.Store(0)
			a.ask(&message.Fetch{From: message.Point{Seq: x.from}, Bodies: x.bodies})
			m := <-a.answers
			require.Len(t, m.Blocks, x.blocks) // the first opens the session and is small
			size := 0
			for i := range m.Blocks {
				size += len(m.Blocks[i].Raw)
			}
			require.Less(t, log.bytes.Load(), int64(size+64<<10))
		}
	})
}

// The ration for pulls does not slow a lagging member, however few blocks an answer can hold (spec N9).
func TestRationCoversShortIntervals(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.genesis.Interval = 1
		c.startAll()
		c.rest()
		require.NoError(t, c.reps[3].Close())
		c.blocks(0, 1000)

		c.start(3, false)
		time.Sleep(time.Second)

		require.GreaterOrEqual(t, c.reps[3].Status().Executed, message.Seq(1000))
	})
}
