package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// FrameBytes is the core's copy of wire.FrameMax.
const FrameBytes = frameBytes

// Footing returns the footprint, and the core's running counts of uncovered blocks and bytes.
func (c *Core) Footing() (f Footprint, loose, looseBytes int) {
	return c.Footprint(), c.loose, c.looseBytes
}

// Pending returns the size of the output that has not been drained yet.
func (c *Core) Pending() (sends, records, total int) {
	o := &c.out
	return len(o.Send), len(o.Persist), len(o.Sign) + len(o.Early) + len(o.Persist) + len(o.Send) + len(o.Execute) + len(o.Serve) +
		len(o.Answer) + len(o.Busy) + len(o.Evidence)
}

// Kept returns the payload that is kept of a block.
func (c *Core) Kept(chain message.Digest) []byte { return c.nodes[chain].payload.Raw }

// HeldInterval is the checkpoint interval that HeldAhead, AskedAhead and AskedInVain use.
const HeldInterval = 128

// HeldAhead returns how many bytes of the given answers a replica without decided blocks stores.
func HeldAhead(list ...*message.Blocks) int {
	a := prefetch{active: true}
	for _, m := range list {
		a.store(m, 0, HeldInterval)
	}
	return a.bytes()
}

// AskedAhead returns the ranges that such a replica pulls next if nobody answers.
func AskedAhead(list ...*message.Blocks) (asked [][2]message.Seq) {
	a := prefetch{active: true, answerMax: 1000, pulls: make([]rangePull, 3*PullsMost)}
	for _, m := range list {
		a.store(m, 0, HeldInterval)
	}
	for i := range len(a.pulls) {
		from, to := a.nextRange(0, HeldInterval, clock.At(1))
		a.notePull(i%3, from, message.Point{Seq: to}, clock.At(1), clock.Second)
		asked = append(asked, [2]message.Seq{from, to})
	}
	return asked
}

// AskedInVain returns the number of pulls in each round if none of the members answers.
func AskedInVain(members, rounds int) (asked []int) {
	a := prefetch{active: true, answerMax: 1000, pulls: make([]rangePull, members*PullsMost)}
	for round := range rounds {
		now, n := clock.At(int64(1+round)*int64(1000*clock.Second)), 0
		for a.fits(1<<20, now) {
			from, to := a.nextRange(0, HeldInterval, now)
			i := a.nextMember(func(int) bool { return true }, now)
			if from == to || i < 0 {
				break
			}
			a.notePull(i, from, message.Point{Seq: to}, now, clock.Second)
			n++
		}
		asked = append(asked, n)
	}
	return asked
}

// BlocksKnown returns how many blocks the core holds, on whatever chain.
func (c *Core) BlocksKnown() int { return len(c.nodes) }

// QuorumRTT returns the quorum round trip that the timers use, and the one that the current estimates give.
func (c *Core) QuorumRTT() (used, estimated clock.Duration) {
	return c.timing.quorumRTT, c.quorumRTT()
}

// FailedPrimaries returns the number of members whose views have failed since the last success.
func (c *Core) FailedPrimaries() (count int) {
	for _, failed := range c.timing.failed {
		if failed {
			count++
		}
	}
	return count
}

// LastPrepare returns the newest PREPARE of the entered view that this replica has signed.
func (c *Core) LastPrepare() *message.Prepare { return c.outbox.prepare }
