package transfer_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// loaded is a crew whose replicas keep 1 MiB of log, and may be restarted.
type loaded struct {
	*crew

	marks []transfer.Mark // of each checkpoint
}

func newLoaded(t *testing.T) *loaded {
	c := &loaded{crew: newCrew(t, 4, unit), marks: []transfer.Mark{{}}}
	c.idle = true // grow sets the length of the log
	for i := range c.list {
		c.restart(i)
	}
	return c
}

func (c *loaded) tip() message.Seq { return c.marks[len(c.marks)-1].Seq }

// grow has all replicas execute one interval.
func (c *loaded) grow(bytes uint64) {
	c.log += bytes
	c.marks = append(c.marks, transfer.Mark{Seq: c.tip() + interval, Bytes: c.log})
	c.execute(c.tip(), 0, 1, 2, 3)
}

// restart starts a replica again with its certified snapshots. The others are unconfirmed, and removed (spec R7).
func (c *loaded) restart(i int) {
	h := c.list[i]
	cfg := transfer.KeeperConfig{Members: c.members, Self: h.id, Interval: interval, KeepBytes: unit, Least: unit}
	here := slices.DeleteFunc(h.Snapshots(), func(s transfer.Own) bool { return s.Cert == nil })
	h.Machine = transfer.NewMachine(transfer.Config{KeeperConfig: cfg}, here, c.marks, 1)
	h.Stable(c.tip())
	c.link(0, 1, 2, 3)
}

// longest returns the length of the longest log, in MiB.
func (c *loaded) longest() (most uint64) {
	for _, h := range c.list {
		most = max(most, c.log-c.marks[h.KeepFrom(c.tip())/interval].Bytes)
	}
	return most / unit
}

// rest lets a minute pass in which only filler blocks are decided.
func (c *loaded) rest() {
	for range 60 {
		for c.settle(second); c.tip() < c.list[0].Output(c.now).Fill; {
			c.grow(0)
		}
	}
}

// After a quiet period, three replicas restart under load. All keep making snapshots of the same blocks, so the logs
// stay short (spec C3).
func TestRestartsDoNotScatterTheSchedule(t *testing.T) {
	for seed := range uint64(longtest.Pick(5, 100)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c, rng := newLoaded(t), rand.New(rand.NewPCG(seed, 1))
			for range 100 + rng.IntN(200) {
				c.grow(unit / 64)
			}
			for i := range 3 {
				for range 1 + rng.IntN(8) {
					c.grow(unit / 2)
				}
				c.restart(i)
			}
			for range 150 {
				c.grow(unit / 2)
				require.Less(t, c.longest(), uint64(16))
			}
		})
	}
}

// The replicas' newest snapshots are of four different blocks when the load ends. They agree on new ones, and their
// logs shrink (spec C8).
func TestLongLogsShrinkInAnIdleCluster(t *testing.T) {
	c := newLoaded(t)
	for seq := message.Seq(1); seq <= 60; seq++ {
		c.log += unit
		c.marks = append(c.marks, transfer.Mark{Seq: seq * interval, Bytes: c.log})
	}
	for i, h := range c.list {
		seq := message.Seq(50+i) * interval
		cfg := transfer.KeeperConfig{Members: c.members, Self: h.id, Interval: interval, KeepBytes: unit, Least: unit}
		h.Machine = transfer.NewMachine(transfer.Config{KeeperConfig: cfg}, []transfer.Own{{Seq: seq, Root: new(crew).manifestAt(seq).Root()}}, c.marks, 1)
		h.Stable(c.tip())
	}
	c.link(0, 1, 2, 3)
	require.EqualValues(t, 60, c.longest())

	c.rest()
	require.EqualValues(t, 1, c.longest())

	tip := c.tip()
	c.rest()
	require.Equal(t, tip, c.tip(), "the filler blocks end")
}

// Whatever the size of the blocks, the log grows by between a half and the whole of a large state from one snapshot to
// the next. The disk space in docs/operations.md rests on that (spec C3).
func TestSpacingOfLargeSnapshots(t *testing.T) {
	const size = 800 << 20
	cfg := transfer.KeeperConfig{Members: newCrew(t, 4, unit).members, Interval: interval, Every: 1}
	for bytes := uint64(1 << 20); bytes <= 128<<20; bytes += 1 << 20 {
		k, last := transfer.NewKeeper(cfg, []transfer.Own{{Size: size}}, nil), uint64(0)
		for at := (transfer.Mark{}); at.Bytes < 8*size; {
			at.Seq, at.Bytes = at.Seq+interval, at.Bytes+bytes
			require.Less(t, at.Bytes-last, uint64(size))
			if k.Checkpoint(at) {
				require.GreaterOrEqual(t, at.Bytes-last, uint64(size/2))
				k.Written(at.Seq, message.Digest{1}, size)
				last = at.Bytes
			}
		}
	}
}
