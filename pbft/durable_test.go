package pbft_test

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// durable is a counter whose "database" survives a restart: what it holds as of the last flush, metas included, written
// in one step.
type durable struct {
	counter
	seq   message.Seq
	metas map[message.Seq][]byte
	every message.Seq // flush after so many blocks
	disk  *image
}

type image struct {
	sum    uint64
	digest pbft.Digest
	seq    message.Seq
	metas  map[message.Seq][]byte
	forgot message.Seq
}

func open(disk *image, every message.Seq) *durable {
	d := &durable{disk: disk, every: every, seq: disk.seq, metas: maps.Clone(disk.metas)}
	d.sum, d.digest = disk.sum, disk.digest
	if d.metas == nil {
		d.metas = map[message.Seq][]byte{}
	}
	return d
}

func (d *durable) Execute(b *pbft.Block) [][]byte {
	results := d.counter.Execute(b)
	d.metas[b.Seq], d.seq = b.Meta(results), b.Seq
	if b.Seq%d.every == 0 {
		d.disk.sum, d.disk.digest, d.disk.seq = d.sum, d.digest, d.seq
		d.disk.metas = maps.Clone(d.metas)
	}
	return results
}

func (d *durable) Applied() (message.Seq, error)        { return d.disk.seq, nil }
func (d *durable) Meta(seq message.Seq) ([]byte, error) { return d.disk.metas[seq], nil }
func (d *durable) Forget(through message.Seq) error {
	d.disk.forgot = through
	for s := range d.metas {
		if s <= through {
			delete(d.metas, s)
		}
	}
	return nil
}

// A durable application resumes where it stands: it executes nothing twice, and its digests agree at the next
// checkpoints with those of replicas that ran the whole log (spec X7). It lags its own Execute, so that some blocks are
// executed again on the lost state.
func TestDurableApplicationResumes(t *testing.T) {
	longtest.Slow(t)
	for _, every := range []message.Seq{1, 5, 16} {
		c := newCluster(t, 4, nil)
		disk := &image{}
		app := open(disk, every)
		c.tune = func(cfg *pbft.Config) {
			if cfg.Self == 3 {
				cfg.Application = app
			}
		}
		c.startAll()
		c.pass(3, 208) // beyond the first session table
		require.NoError(t, c.reps[3].Close())
		c.load(0, 40)
		app = open(disk, every)
		executed := app.seq
		c.start(3, false)
		c.pass(3, executed+48)
		require.Eventually(t, func() bool {
			want, digest := c.apps[0].state()
			sum, got := app.state()
			return want == sum && digest == got || c.reps[3].Err() != nil
		}, 20*time.Second, 10*time.Millisecond)
		require.NoError(t, c.reps[3].Err())
		require.Positive(t, executed, "the restart must have found something")
		require.GreaterOrEqual(t, c.reps[3].Status().Stable.Seq, executed, "checkpoints go on after the restart")
		require.Positive(t, disk.forgot, "old metas are let go")
		for _, r := range c.reps {
			require.NoError(t, r.Close())
		}
	}
}

// An application that is ahead of the log belongs to another life (spec X7).
func TestApplicationAhead(t *testing.T) {
	c := newCluster(t, 4, nil)
	c.startAll()
	c.load(0, 40)
	require.NoError(t, c.reps[3].Close())
	err := c.refuses(3, func(cfg *pbft.Config) { cfg.Application = open(&image{seq: 1 << 40}, 1) })
	require.ErrorIs(t, err, pbft.ErrApplicationAhead)
}

// If each block is a checkpoint, the log gets a session table every 128 blocks, and also with each snapshot. Without the
// latter, long blocks would fill the log far beyond its limit (spec X7).
func TestDurableLogIsCompactedBetweenTables(t *testing.T) {
	inBubble(t, 4, func(cfg *pbft.Config) {
		cfg.Application, cfg.KeepBytes = storing{open(&image{}, 1)}, 4<<10
		cfg.SkipSnapshotTest = true
	}, func(t *testing.T, c *cluster) {
		c.genesis.Interval = 1
		c.startAll()

		for n := range 100 {
			c.submit(1, fmt.Sprintf("%1000d", n))
			synctest.Wait()
		}

		require.Less(t, c.reps[0].Status().Executed, message.Seq(128))
		require.Greater(t, int(c.logs[0].First()), 10)
	})
}

// measured is a durable application that answers each operation with as many bytes as it has.
type measured struct{ *durable }

func (m measured) Execute(b *pbft.Block) [][]byte {
	m.counter.Execute(b)
	out := make([][]byte, len(b.Ops))
	for i, op := range b.Ops {
		out[i] = make([]byte, len(op.Data))
	}
	m.metas[b.Seq], m.seq = b.Meta(out), b.Seq
	m.disk.sum, m.disk.digest, m.disk.seq, m.disk.metas = m.sum, m.digest, m.seq, maps.Clone(m.metas)
	return out
}

// Which replies are dropped when there are too many depends on when each is stored: after a restart too that is once
// all requests of a block are looked at. Here the second request of a block no longer awaits the first one's reply, for
// which there would be no room.
func TestResumeWithFullReplies(t *testing.T) {
	disks := []*image{{}, {}, {}, {}}
	c := newCluster(t, 4, func(cfg *pbft.Config) {
		cfg.Sessions.ReplyBytes = 1000
		cfg.Application = measured{open(disks[cfg.Self], 1)}
	})
	c.startAll()
	small, large := newRemote(t, c), newRemote(t, c)
	one, two := small.open(0), large.open(0)
	small.ask(0, message.Request{Session: one, Number: 1, Awaited: 1, Op: make([]byte, 400)})
	large.send(0,
		message.Request{Session: two, Number: 1, Awaited: 1, Op: make([]byte, 400)},
		message.Request{Session: two, Number: 2, Awaited: 2, Op: make([]byte, 10)})
	c.await("execution", func() bool { return c.reps[3].Status().Executed == 4 })
	c.restart(3)
	for n := uint64(3); c.reps[3].Status().Stable.Seq < 16 && c.reps[3].Err() == nil; n++ {
		large.ask(0, message.Request{Session: two, Number: n, Awaited: n, Op: make([]byte, 10)})
	}
	require.NoError(t, c.reps[3].Err())
}
