package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	rateTrip  = 100 * clock.Millisecond // round trip to every peer
	rateBlock = 64 << 10
	msec      = clock.Millisecond
)

// rated returns the core of a member of a new cluster of n, in which member 0 is the primary.
func rated(t *testing.T, n, self int) *Core {
	t.Helper()
	ring, g := cryptotest.NewRing(1), message.Genesis{Name: "rate", Interval: 128}
	for i := range n {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: ring.Signer(i).Public(), Power: 1})
	}
	cluster, members, err := g.Cluster()
	require.NoError(t, err)
	root := message.Root(cluster)
	c, err := New(Config{Self: message.ReplicaID(self), Members: members, Root: root},
		Restored{Now: second(1), Bootstrap: true, State: HardState{Base: root, Tip: root, Low: root}})
	require.NoError(t, err)
	for i := range c.peers {
		c.peers[i].least = rateTrip
	}
	c.timing.link.wanted = true
	return c
}

// sized returns a block with one request of so many bytes.
func sized(seq message.Seq, bytes int) *node {
	return &node{
		point: message.Point{Seq: seq, Chain: message.Digest{byte(seq)}}, header: message.Header{Seq: seq, PayloadSize: uint32(bytes)},
		payload: &message.Payload{Requests: []message.Request{{Op: make([]byte, bytes)}}},
	}
}

// decideSized has c decide and hold one more block.
func decideSized(c *Core, bytes int) {
	n := sized(c.decided.Seq+1, bytes)
	c.nodes[n.point.Chain], c.own[n.point.Seq] = n, n.point.Chain
	c.decided, c.held, c.top = n.point, n.point.Seq, n.point.Seq
	c.noteDecided(n)
}

// probeRound answers the probes of c for a time, and returns how many each member got. A member answers after the round
// trip and its time per KB, or not at all if that is 0.
func probeRound(c *Core, length clock.Duration, perKB func(member, nth int) clock.Duration) []int {
	got := make([]int, c.n)
	for end := c.now.Add(length); c.now.Before(end); c.now = c.now.Add(10 * msec) {
		for i := range c.peers {
			c.peers[i].heard = c.now
		}
		c.out = Output{}
		c.measureRate()
		for _, o := range c.out.Send {
			i := int(o.To)
			got[i]++
			if d := perKB(i, got[i]); d > 0 {
				c.now = c.now.Add(rateTrip + d*rateBlock/1024)
				c.onBlocks(i, &message.Blocks{
					From: o.Msg.(*message.Fetch).From, Blocks: []message.BlockData{{Raw: make([]byte, rateBlock)}}, Commit: &message.CommitCert{},
				})
			}
		}
	}
	return got
}

// The rate is that of a quorum of backups. No f faulty members, the primary among them or not, move it out of the range
// of the correct members' rates (spec T2).
func TestRateIsThatOfAQuorumOfBackups(t *testing.T) {
	const fast, slow, silent = clock.Microsecond, 50 * msec, 0
	for _, tc := range []struct {
		name  string
		self  int
		perKB []clock.Duration // by member
		want  clock.Duration
	}{
		{"slow primary", 1, []clock.Duration{slow, 0, msec, 2 * msec}, 2 * msec},
		{"fast primary", 1, []clock.Duration{fast, 0, msec, 2 * msec}, 2 * msec},
		{"fast faulty backup", 1, []clock.Duration{msec, 0, msec, fast}, msec},
		{"silent backup", 1, []clock.Duration{msec, 0, silent, msec}, msec},
		{"slow faulty backup, seen by the primary", 0, []clock.Duration{0, slow, msec, msec}, msec},
		{"slow primary and slow accomplice", 1, []clock.Duration{slow, 0, slow, msec, msec, msec, msec}, msec},
		{"two fast faulty backups", 1, []clock.Duration{msec, 0, fast, fast, msec, msec, msec}, msec},
		{"slow faulty backup", 1, []clock.Duration{msec, 0, msec, slow}, msec},
		{"slow primary, backups that differ", 1, []clock.Duration{slow, 0, fast, 2 * msec}, 2 * msec},
		{"slow primary, silent backup", 1, []clock.Duration{slow, 0, silent, msec}, msec},
		{"fast primary, backups that differ", 1, []clock.Duration{fast, 0, msec, slow}, msec},
		{"all answers take a minute", 1, []clock.Duration{clock.Second, 0, clock.Second, clock.Second}, perKBMax},
	} {
		c := rated(t, len(tc.perKB), tc.self)
		decideSized(c, rateBlock)
		c.timing.link.decided = peakPace{} // only the probes count
		probeRound(c, 90*clock.Second, func(i, _ int) clock.Duration { return tc.perKB[i] })
		require.Equal(t, tc.want*clock.Duration(c.n-1), c.timing.link.perKB, tc.name)
	}
}

// An answer that comes after its round has ended does not stand unchallenged until the next round (spec T2).
func TestLateSlowAnswerIsOutvoted(t *testing.T) {
	c := rated(t, 4, 1)
	decideSized(c, rateBlock)
	perKB := func(i, _ int) clock.Duration { return []clock.Duration{msec, 0, msec, 0}[i] }
	probeRound(c, 3*clock.Second, perKB)
	require.Zero(t, c.timing.link.step)
	c.onBlocks(3, &message.Blocks{From: c.peers[3].probes.from, Blocks: []message.BlockData{{Raw: make([]byte, rateBlock)}}, Commit: &message.CommitCert{}})
	require.Equal(t, []int{2, 0, 0, 0}, probeRound(c, clock.Second, perKB))
	require.Equal(t, 3*msec, c.timing.link.perKB)
}

// A probe that is delayed by packet loss or by TCP's slow start does not make a link look narrow (spec T2).
func TestSlowSampleIsIgnored(t *testing.T) {
	for late := 1; late <= probesEach; late++ {
		c := rated(t, 4, 1)
		decideSized(c, rateBlock)
		probeRound(c, 4*clock.Second, func(_, nth int) clock.Duration {
			if nth == late {
				return 3 * msec
			}
			return clock.Microsecond
		})
		require.Equal(t, 3*clock.Microsecond, c.timing.link.perKB)
	}
}

// A small probe passes a traffic shaper in one burst, so a larger one overrules it (spec T2).
func TestLargerProbeOverrulesABurst(t *testing.T) {
	var p probes
	p.note(second(1), msec, 32<<10)
	p.note(second(2), 256*msec, 256<<10)
	require.Equal(t, msec, p.best(second(2)))
}

// An idle cluster sends no probes, and a loaded one pauses between rounds (spec T2).
func TestProbesAreRare(t *testing.T) {
	fast := func(int, int) clock.Duration { return clock.Microsecond }
	c := rated(t, 4, 1)
	require.Equal(t, []int{0, 0, 0, 0}, probeRound(c, 10*clock.Second, fast), "nothing was decided")
	decideSized(c, rateBlock)
	require.Equal(t, []int{0, 0, 2, 2}, probeRound(c, 2*probeLifetime, fast), "one round after the last block")
	decideSized(c, rateBlock)
	require.Equal(t, []int{0, 0, 0, 0}, probeRound(c, probePause, fast), "a block that came in time")
	c.updateRate() // the samples have lapsed
	c.top++
	require.Equal(t, []int{0, 0, 2, 2}, probeRound(c, probePause, fast), "a body is late")
	c.top--
	c.timing.since = c.now
	require.Equal(t, []int{0, 0, 2, 2}, probeRound(c, probePause, fast), "an obligation waits")
}

// narrowed returns a backup that has measured links of 4 Mbit/s and whose progress timer has just started.
func narrowed(t *testing.T) *Core {
	t.Helper()
	c := rated(t, 4, 1)
	decideSized(c, rateBlock)
	probeRound(c, 4*clock.Second, func(int, int) clock.Duration { return 2 * msec })
	c.timing.progress = c.timing.start(c.now)
	return c
}

// blocksUntilSuspicion returns how many blocks are decided, one in each interval, before the progress timer fires.
func blocksUntilSuspicion(c *Core, interval clock.Duration) (blocks int) {
	for ; blocks < 250; blocks++ {
		if c.now = c.now.Add(interval); c.due(c.timing.progress) {
			break
		}
		decideSized(c, rateBlock)
	}
	return blocks
}

// Blocks that are decided at the quorum's rate postpone the timer of a request, but only up to a bound. A much slower
// primary gains little, and one that stops has no credit saved (spec T2).
func TestDecidedBytesExcuseThePrimary(t *testing.T) {
	const each = 6 * msec * rateBlock / 1024 // at the quorum's rate
	require.Equal(t, 2*each, narrowed(t).timing.timeout().Truncate(each), "the timeout covers two requests")
	require.Equal(t, 9, blocksUntilSuspicion(narrowed(t), 2*each), "half of the rate is enough, for 9 timeouts")
	require.Zero(t, blocksUntilSuspicion(narrowed(t), 3*each), "a third of the rate is not")

	c := narrowed(t)
	c.cfg.Unsigned = true
	require.InDelta(t, 2*c.timing.cap/each, blocksUntilSuspicion(c, each), 3, "unsigned requests cannot be overdue")

	c = narrowed(t)
	for range 5 {
		decideSized(c, rateBlock)
	}
	require.Equal(t, c.now.Add(c.timing.length), c.timing.progress)

	c = narrowed(t)
	c.timing.turnaround.lateFor = 3 * each
	decideSized(c, rateBlock)
	require.Equal(t, each, c.timing.turnaround.lateFor, "the lateness of T4 is excused too")
}

// submitSized gives a replica so many requests of rateBlock bytes, of different clients.
func submitSized(c *Core, count int) {
	for i := range count {
		r := message.Request{Type: message.RequestOperation, Client: message.PublicKey{byte(i)}, Session: message.SessionID{Seq: 1}, Number: 1, Op: make([]byte, rateBlock)}
		c.pool.toForward = append(c.pool.toForward, keyOf(&r))
		c.pool.add(&r, ownLink, true, c.now)
	}
}

// The primary has 256 KB in flight while it knows nothing of its links, and then what its deliveries allow (spec B4).
func TestBytesInFlightFollowTheRate(t *testing.T) {
	for _, tc := range []struct {
		perKB            clock.Duration
		blocks, requests int
	}{{0, 4, 4}, {6 * msec, 2, 2}, {clock.Microsecond, 3, 40}} {
		c := rated(t, 4, 0)
		if tc.perKB > 0 {
			measuredAt(c, formWhole, tc.perKB)
		}
		submitSized(c, 40)
		c.propose()
		requests, _ := c.undecided()
		require.Equal(t, []int{tc.blocks, tc.requests}, []int{int(c.top), requests}, "%v per KB", tc.perKB)
	}
}

// A backup forwards requests no faster than its link carries them, and skips those that are in a block or executed by
// then (spec T1).
func TestForwardingFollowsTheRate(t *testing.T) {
	c := rated(t, 4, 1)
	c.timing.link.perKB = 6 * msec
	submitSized(c, 10)
	forwarded := func(after clock.Duration) (clients []byte) {
		c.out, c.now = Output{}, c.now.Add(after)
		c.flushRequests()
		for _, o := range c.out.Send {
			for _, r := range o.Msg.(*message.Requests).List {
				clients = append(clients, r.Client[0])
			}
		}
		return clients
	}
	require.Equal(t, []byte{0}, forwarded(0))
	require.Empty(t, forwarded(10*msec))
	c.pool.items[c.pool.toForward[0]].block = 1
	c.pool.remove(c.pool.toForward[1])
	require.Equal(t, []byte{3}, forwarded(400*msec))
}

// T4 holds between distant members once the rate is measured, but not after the bound has doubled (spec T4).
func TestTurnaroundHoldsOnMeasuredLinks(t *testing.T) {
	x := timing{floor: 500 * msec, cap: 30 * clock.Second, quorumRTT: 200 * msec}
	require.Zero(t, x.turnaroundBound())
	x.link.perKB = clock.Microsecond
	require.Equal(t, 1600*msec, x.turnaroundBound())
	x.turnaround.backoff = 1
	require.Zero(t, x.turnaroundBound())
}

// A faulty backup that keeps its answer until the samples of the others have lapsed does not set the rate (spec T2).
func TestWithheldAnswerDoesNotSetTheRate(t *testing.T) {
	c := rated(t, 4, 1)
	decideSized(c, rateBlock)
	perKB := func(i, _ int) clock.Duration { return []clock.Duration{1, 0, 1, 0}[i] * clock.Microsecond }
	probeRound(c, probeLifetime+5*clock.Second, perKB)
	c.onBlocks(3, &message.Blocks{From: c.peers[3].probes.from, Blocks: []message.BlockData{{Raw: make([]byte, rateBlock)}}, Commit: &message.CommitCert{}})
	probeRound(c, 10*clock.Second, perKB)
	require.Equal(t, c.timing.floor, c.timing.timeout())
}

// The answer to a probe is a sample and nothing else. An answer that an earlier pull explains is no sample (spec T2).
func TestProbesAndPullsAreToldApart(t *testing.T) {
	for _, pulled := range []bool{false, true} {
		c := rated(t, 4, 1)
		decideSized(c, rateBlock)
		if pulled {
			c.prefetch.notePull(2, 0, 1, c.now, clock.Second)
		}

		probeRound(c, 4*clock.Second, func(int, int) clock.Duration { return msec })

		require.Equal(t, pulled, c.peers[2].probes.best(c.now) == 0)
		require.Equal(t, pulled, c.stats.Drops[DropUnasked] > 0)
	}
}

// No credit is used while the timer is off, and used credit is not returned when the limit falls (spec T2).
func TestCreditHasLimits(t *testing.T) {
	c := narrowed(t)
	c.timing.progress = clock.Instant{}
	decideSized(c, rateBlock)
	require.Zero(t, c.timing.progress)
	require.Zero(t, c.timing.credited)

	c = narrowed(t)
	used := 2 * c.creditMax()
	c.timing.credited = used
	decideSized(c, rateBlock)
	require.Equal(t, used, c.timing.credited)
}

// Blocks are made smaller only if the links, and not WindowBytes, limit the bytes in flight (spec B4).
func TestOnlyNarrowLinksShrinkBlocks(t *testing.T) {
	c := rated(t, 4, 0)
	c.cfg.WindowBytes = 2 << 20
	c.timing.floor = 2048 * msec
	for _, tc := range []struct {
		perKB clock.Duration
		bytes int
	}{{msec, 256 << 10}, {msec / 2, c.cfg.BlockBytes}} {
		measuredAt(c, formWhole, tc.perKB)
		require.Equal(t, tc.bytes, c.blockBytes(formWhole))
	}
}

// A delay by the flight limit is remembered until the end of the turn, when it may start a round of probes (spec T2).
func TestFullLinksAreRememberedForTheTurn(t *testing.T) {
	c := rated(t, 4, 0)
	c.top = 2

	require.True(t, c.linksFull(formBytes{formWhole: flightBytesCold}))
	require.False(t, c.linksFull(formBytes{}))

	require.True(t, c.timing.link.full)
}

// Two faulty members are asked first. One answers slowly, which raises the timeout to its cap, and the other is silent.
// The round must not wait that long before it asks the members that outvote them (spec T2).
func TestSlowAnswerDoesNotPostponeTheRound(t *testing.T) {
	c := rated(t, 7, 1)
	decideSized(c, rateBlock)
	c.timing.link.decided.perSecond = 0 // only the probes count
	const fast = clock.Microsecond
	probeRound(c, 5*clock.Second, func(i, _ int) clock.Duration { return []clock.Duration{fast, 0, 15 * msec, 0, fast, fast, fast}[i] })
	require.Equal(t, fast, c.timing.link.onePerKB)
	require.Equal(t, c.timing.floor, c.timing.timeout())
}
