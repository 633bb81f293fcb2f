package transfer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// newVersionedCrew returns four idle replicas whose logs are far too short for a scheduled snapshot. change adjusts the last one.
func newVersionedCrew(t *testing.T, change func(*transfer.Config)) *crew {
	c := newCrew(t, 4, 0)
	c.idle = true
	for i, h := range c.list {
		keeper := transfer.KeeperConfig{Members: c.members, Self: h.id, Interval: interval, KeepBytes: 1 << 30}
		cfg := transfer.Config{KeeperConfig: keeper, Newest: 3, Versioned: true}
		if i == 3 {
			change(&cfg)
		}
		h.Machine = transfer.NewMachine(cfg, nil, nil, 0)
		h.Stable(0)
	}
	return c
}

// begin has some replicas begin a version after a block, and execute the filler blocks that they want. It returns the last one.
func (c *crew) begin(version uint32, block message.Seq, list ...int) message.Seq {
	for _, i := range list {
		c.list[i].SetVersion(version)
	}
	c.settle(0)
	for block < c.list[0].Output(c.now).Fill {
		block += interval
		c.execute(block, list...)
	}
	return block
}

// Each version gets one certified snapshot, also if that displaces an earlier one (spec C5).
func TestEachVersionGetsASnapshot(t *testing.T) {
	c := newVersionedCrew(t, func(cfg *transfer.Config) { cfg.Oldest = 2 })
	c.link(0, 1, 2, 3)
	block := message.Seq(0)
	for version := range uint32(4) {
		block = c.begin(version, block, 0, 1, 2, 3)
		c.settle(60 * second)

		require.Equal(t, message.Seq(version)*3*interval, block)
		for _, h := range c.list {
			require.Len(t, h.stored, int(version))
			require.Zero(t, h.Output(c.now).Fill)
		}
		require.Equal(t, version == 1, c.list[3].Unrebuildable())
	}
}

// newEagerCrew returns four linked replicas that keep their whole logs, and schedule a snapshot at every checkpoint.
func newEagerCrew(t *testing.T) *crew {
	c := newCrew(t, 4, 0)
	for _, h := range c.list {
		keeper := transfer.KeeperConfig{Members: c.members, Self: h.id, Interval: interval, Every: 1, Least: 1}
		h.Machine = transfer.NewMachine(transfer.Config{KeeperConfig: keeper, Newest: 1, Versioned: true}, nil, nil, 0)
		h.Stable(0)
	}
	c.link(0, 1, 2, 3)
	return c
}

// A requested snapshot waits for its votes, even if the schedule has chosen it and the next two as well (spec C5).
func TestScheduleDoesNotDisplaceARequestedSnapshot(t *testing.T) {
	c := newEagerCrew(t)

	c.begin(1, 0, 0, 1, 2, 3)
	c.settle(60 * second)

	for _, h := range c.list {
		require.Equal(t, map[message.Seq]bool{interval: true}, h.stored)
		require.Zero(t, h.Output(c.now).Fill)
	}
}

// A replica that is still writing a scheduled snapshot would miss the one that it has asked for (spec C8).
func TestScheduleWaitsForOwnRequest(t *testing.T) {
	c := newEagerCrew(t)
	h := c.list[0]
	block := c.begin(1, 0, 0) // the others execute nothing, so this request gets no votes
	c.settle(11 * second)
	requested := h.Output(c.now).Fill - 2*interval
	require.Greater(t, requested, block+interval)

	for seq := block + interval; seq <= requested; seq += interval {
		begins := h.Executed(transfer.Mark{Seq: seq, Bytes: uint64(seq) << 16})
		require.Equal(t, seq == requested, begins, "block %d", seq)
	}
}

// A member that asks for one scheduled snapshot after another holds only the last of them on the disk (spec C5).
func TestRequestsKeepOneScheduledSnapshot(t *testing.T) {
	c := newEagerCrew(t)
	victim, faulty := c.list[0], c.list[3]
	faulty.SetVersion(1)
	request := faulty.Output(c.now).Send[0].Msg.(*message.FetchState)

	for seq := message.Seq(interval); seq <= 8*interval; seq += interval {
		c.now = c.now.Add(1000 * second) // longer than each gap between honoured requests
		victim.Take(faulty.id, &message.FetchState{Seq: seq, Root: request.Root}, c.now)
		c.execute(seq, 0)
	}
	c.execute(9*interval, 0)
	c.execute(10*interval, 0)

	require.Equal(t, map[message.Seq]bool{8 * interval: true, 10 * interval: true}, victim.here)
}

// A replica without a state skips the history only if its program cannot execute it (spec C7).
func TestSnapshotInPlaceOfBlock1(t *testing.T) {
	for name, test := range map[string]struct {
		offers, serves int // how many peers do
		oldest         uint32
		downloads      bool
	}{
		"it can execute block 1":      {offers: 3, serves: 3},
		"it cannot":                   {offers: 3, serves: 3, oldest: 1, downloads: true},
		"one of two withholds it":     {offers: 2, serves: 1, oldest: 1, downloads: true},
		"it cannot, and has no offer": {oldest: 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := newVersionedCrew(t, func(cfg *transfer.Config) { cfg.Oldest = test.oldest })
			c.version = 1
			c.link(0, 1, 2)
			stable := c.begin(1, 0, 0, 1, 2)
			empty := c.list[3]
			for i, h := range c.list[:3] {
				h.here[interval] = i < test.serves
				empty.Linked(h.id)
				empty.Take(h.id, &message.Status{Stable: stable}, c.now)
				if i < test.offers {
					h.Linked(empty.id)
				}
			}
			require.Equal(t, test.oldest > 0, empty.IgnoresBlocks(c.list[2].id), "before any HOLDS")

			c.settle(35 * second)

			require.Equal(t, test.downloads, empty.received != nil)
			require.Equal(t, test.oldest > 0, empty.IgnoresBlocks(c.list[0].id))
			require.Equal(t, test.oldest > 0 && !test.downloads, empty.Shortage(c.now) != "")
		})
	}
}

// One link may be up long before the others. Its snapshot replaces a history that no member is known to lack only after a minute
// without progress (spec C7).
func TestLoneSourceOfHistoryAndSnapshot(t *testing.T) {
	for compacted, wait := range map[bool]clock.Duration{false: 60 * second, true: 0} {
		c := newVersionedCrew(t, func(*transfer.Config) {})
		c.link(0, 1, 2)
		stable := c.begin(1, 0, 0, 1, 2)
		empty, source := c.list[3], c.list[0]
		if compacted {
			source.Cut(interval + 1)
		}
		c.link(0, 3)
		empty.Take(source.id, &message.Status{Stable: stable}, c.now)

		c.settle(wait + second)
		require.Nil(t, empty.received)
		c.settle(2 * second)
		require.NotNil(t, empty.received)
	}
}

// If the others make no snapshots, none is ever certified, and filler blocks would fill their disks (spec C5).
func TestRequestsForAVersionEnd(t *testing.T) {
	c := newVersionedCrew(t, func(*transfer.Config) {})
	block := message.Seq(0)
	for version := range uint32(2) {
		requests := 0
		for range 20 {
			c.now = c.now.Add(3600 * second)
			before := block
			block = c.begin(version+1, block, 0)
			if block > before {
				requests++
			}
		}
		require.Equal(t, 7, requests)
	}
}

// The operator is sent to the program's versions only if those keep the replica from block 1.
func TestShortageNamesItsCause(t *testing.T) {
	for name, test := range map[string]struct {
		oldest   uint32
		hasState bool
		want     string
	}{
		"version 0 is dropped":    {oldest: 1, want: "does not support version 0"},
		"version 0 is supported":  {want: "have compacted their logs"},
		"the replica has a state": {oldest: 1, hasState: true, want: "have compacted their logs"},
	} {
		c := newVersionedCrew(t, func(cfg *transfer.Config) { cfg.Oldest = test.oldest })
		lagging := c.list[3]
		if test.hasState {
			c.execute(interval, 3)
		}
		for _, h := range c.list[:3] {
			lagging.Linked(h.id)
			lagging.Take(h.id, &message.Holds{First: 8 * interval}, c.now)
		}
		require.Empty(t, lagging.Shortage(c.now), name)

		c.settle(60 * second)

		require.Contains(t, lagging.Shortage(c.now), test.want, name)
	}
}
