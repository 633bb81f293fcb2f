package transfer_test

import (
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// crew is a group of replicas that execute the same blocks, each with its Machine. Messages take no time, and none is
// lost on a link that is up.
type crew struct {
	*testing.T

	members *message.Members
	now     clock.Instant
	list    []*hand
	idle    bool // blocks are filler, so the log hardly grows
	log     uint64
	version uint32 // of all snapshots
}

type hand struct {
	*transfer.Machine

	id       message.ReplicaID
	here     map[message.Seq]bool // snapshots
	stored   map[message.Seq]bool // their certificates
	sent     map[message.Kind]int
	chunks   map[message.Digest]bool
	received *transfer.State
}

// manifestAt returns a manifest of two chunks, which is the same for all replicas.
func (c *crew) manifestAt(seq message.Seq) *snapshot.Manifest {
	m := &snapshot.Manifest{Point: message.Point{Seq: seq}, Version: c.version, Size: 2 * snapshot.ChunkBytes}
	_, digests := contents()
	m.Chunks = digests[:2]
	return m
}

func newCrew(t *testing.T, n int, keep uint64) *crew {
	c := &crew{T: t, members: members(t, n), now: clock.At(1)}
	for i := range n {
		id := c.members.At(i).ID
		cfg := transfer.Config{Members: c.members, Self: id, Interval: interval, KeepBytes: keep, Every: 1, Least: 1}
		c.list = append(c.list, &hand{
			Machine: transfer.NewMachine(cfg, nil, nil, 0), id: id, here: map[message.Seq]bool{}, stored: map[message.Seq]bool{},
			sent: map[message.Kind]int{}, chunks: map[message.Digest]bool{},
		})
	}
	return c
}

func (c *crew) link(list ...int) {
	for _, i := range list {
		for _, j := range list {
			c.list[i].Linked(c.list[j].id)
		}
	}
}

// execute makes some replicas execute one interval, which adds 8 MiB of log and a stable checkpoint.
func (c *crew) execute(seq message.Seq, list ...int) {
	if !c.idle {
		c.log = uint64(seq) << 16
	}
	for _, i := range list {
		h := c.list[i]
		if h.Executed(transfer.Mark{Seq: seq, Bytes: c.log}) {
			h.here[seq] = true
			h.Written(seq, c.manifestAt(seq).Root(), 2*snapshot.ChunkBytes)
		}
		h.Stable(seq)
	}
	c.settle(0)
}

// settle lets time pass until nothing happens any more.
func (c *crew) settle(d clock.Duration) {
	for end := c.now.Add(d); !c.now.After(end); c.now = c.now.Add(50 * clock.Millisecond) {
		for busy := true; busy; {
			busy = false
			for _, h := range c.list {
				busy = c.turn(h) || busy
			}
		}
	}
}

func (c *crew) turn(h *hand) (busy bool) {
	out := h.Output(c.now)
	for i := range out.Sign {
		v := out.Sign[i]
		v.Signer = h.id
		h.Signed(&v)
		busy = true
	}
	for _, cert := range out.Store {
		require.True(c, h.here[cert.Seq])
		h.stored[cert.Seq] = true
		busy = true
	}
	for _, seq := range out.Remove {
		delete(h.here, seq)
	}
	for _, x := range out.Write {
		h.chunks[x.Digest] = true
	}
	if out.Open != nil {
		h.Begin(out.Open, func(d message.Digest) bool { return h.chunks[d] }, c.now)
		busy = true
	}
	if out.Done != nil {
		h.received = out.Done
	}
	for _, m := range out.Send {
		h.sent[m.Msg.Kind()]++
		c.list[c.members.Index(m.To)].Take(h.id, m.Msg, c.now)
		busy = true
	}
	if a := out.Answer; a != nil {
		m := &message.State{Seq: a.Seq, Root: a.Root, Part: a.Part}
		data, _ := contents()
		if h.here[a.Seq] && a.Part == 0 {
			m.Data = c.manifestAt(a.Seq).Append(nil)
		} else if h.here[a.Seq] {
			m.Data = data[a.Part-1]
		}
		h.Sent(len(m.Data), c.now)
		c.list[c.members.Index(a.To)].Take(h.id, m, c.now)
		busy = true
	}
	return busy
}

// Three replicas make snapshots of the same blocks, certify them and compact their logs. The fourth comes back online,
// learns that nobody has its next block, and downloads the newest snapshot (spec C3, C5, C7).
func TestMachinesCertifyCompactAndTransfer(t *testing.T) {
	c := newCrew(t, 4, 16<<20)
	c.link(0, 1, 2)
	for k := range message.Seq(40) {
		c.execute((k+1)*interval, 0, 1, 2)
	}
	for _, h := range c.list[:3] {
		first := h.KeepFrom(40 * interval)
		require.Greater(t, first, message.Seq(20*interval), "the log was not cut")
		require.True(t, h.here[first], "it begins behind a certified snapshot")
		require.True(t, h.stored[first])
		require.LessOrEqual(t, len(h.here), 3)
		h.Cut(first)
	}
	require.Zero(t, c.list[0].sent[message.KindFetchState])

	c.link(0, 1, 2, 3)
	c.list[3].Stable(0)
	for _, h := range c.list[:3] {
		c.list[3].Take(h.id, &message.Status{Decided: 40 * interval, Stable: 40 * interval}, c.now)
	}
	c.settle(3 * second)
	got := c.list[3].received
	require.NotNil(t, got)
	require.True(t, c.list[0].here[got.Cert.Seq])
	require.Equal(t, c.manifestAt(got.Cert.Seq).Root(), got.Cert.Root)
	require.LessOrEqual(t, c.list[3].sent[message.KindFetchState], 2*3)
	for d := range c.list[3].chunks {
		data, _ := contents()
		require.True(t, d == sha256.Sum256(data[0]) || d == sha256.Sum256(data[1]))
	}
}

// A replica that starts where the others are, and executes nothing for long, fetches nothing.
func TestIdleMachineFetchesNothing(t *testing.T) {
	c := newCrew(t, 4, 16<<20)
	c.link(0, 1, 2)
	for k := range message.Seq(40) {
		c.execute((k+1)*interval, 0, 1, 2)
	}
	c.list[3].Stable(40 * interval)
	c.link(0, 1, 2, 3)
	c.settle(20 * second)
	require.Zero(t, c.list[3].sent[message.KindFetchState])
}

// compactLogs makes the first three members execute 40 intervals and compact their logs. It returns the first block
// that they retain.
func (c *crew) compactLogs() message.Seq {
	c.link(0, 1, 2)
	for k := range message.Seq(40) {
		c.execute((k+1)*interval, 0, 1, 2)
	}
	first := c.list[0].KeepFrom(40 * interval)
	require.Positive(c, first)
	for _, h := range c.list[:3] {
		h.Cut(first)
	}
	return first
}

// A replica has all blocks of its window, but no certificate that moves the window. Peers that have compacted the first
// of those blocks cannot provide one, although they have the next block, so it downloads a snapshot (spec C7).
func TestSnapshotMovesAFullWindow(t *testing.T) {
	c := newCrew(t, 4, 2<<20)
	first := c.compactLogs()
	c.list[3].Stable(first - interval)
	c.list[3].Executed(transfer.Mark{Seq: first + interval})
	c.link(0, 1, 2, 3)
	for _, h := range c.list[:3] {
		c.list[3].Take(h.id, &message.Status{Decided: 40 * interval, Stable: 40 * interval}, c.now)
	}
	c.settle(3 * second)
	require.NotNil(t, c.list[3].received)
}

// Five of seven members decide and compact blocks that the other two lack. Then two of the five lose their disks. The
// four lagging members can get the next blocks from each other, but no checkpoint that moves their windows, so they
// download a snapshot (spec C7).
func TestLaggingMembersAllNeedASnapshot(t *testing.T) {
	c := newCrew(t, 7, 2<<20)
	c.compactLogs()
	behind := c.list[3:]
	for _, h := range behind {
		h.Stable(6 * interval)
	}
	c.link(0, 1, 2, 3, 4, 5, 6)
	for _, h := range behind {
		for i, o := range c.list {
			said := &message.Status{Decided: 40 * interval, Stable: 40 * interval}
			if i >= 3 {
				said = &message.Status{Decided: 7 * interval, Stable: 6 * interval}
			}
			h.Take(o.id, said, c.now)
		}
	}
	c.settle(3 * second)
	for _, h := range behind {
		require.NotNil(t, h.received)
	}
}

// Members that report the same certified snapshot get no more votes. Members that send no HOLDS get a few votes
// per minute.
func TestMachinesAreQuiet(t *testing.T) {
	c := newCrew(t, 4, 0)
	c.link(0, 1, 2, 3)
	for k := range message.Seq(8) {
		c.execute((k+1)*interval, 0, 1, 2, 3)
	}
	c.settle(6 * second)
	before := c.list[0].sent[message.KindSnapshot]
	c.settle(60 * second)
	require.LessOrEqual(t, c.list[0].sent[message.KindSnapshot]-before, 3*3*12, "one that is not certified yet is repeated")
	require.LessOrEqual(t, c.list[0].sent[message.KindHolds], 3*(8+3))

	lone := newCrew(t, 4, 0)
	lone.link(0, 1, 2, 3)
	lone.settle(60 * second)
	require.Empty(t, lone.list[0].sent, "without a snapshot there is nothing to say")
}

// A faulty member supplies a block now and then, while the others cannot. That does not renew the belief in their
// offers of blocks (spec C7).
func TestSingleBlocksDoNotDeferADownload(t *testing.T) {
	j := newJoiner(members(t, 4))
	for _, id := range []message.ReplicaID{11, 12} {
		j.Take(id, &message.Status{Stable: 10 * interval}, j.now)
		j.Take(id, &message.Holds{First: 1, Snapshots: []message.SnapshotCert{*certBy(8*interval, 11, 12)}}, j.now)
	}
	require.False(t, j.asks(200*second))

	j.Executed(transfer.Mark{Seq: 1})

	require.True(t, j.asks(200*second))
}
