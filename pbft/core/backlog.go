package core

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// backlog bounds the operations that a primary has proposed and not executed (spec B5). The executor takes blocks in
// order, so a backlog there delays every client. In the pool it delays only its source.
//
// The limit follows the time that blocks take from their decision to the end of their execution, as the flight limit
// follows the time until their decision.
type backlog struct {
	blocks     []proposal    // not executed yet, in order
	operations int           // in those blocks
	limit      int           // of operations
	confirmed  clock.Instant // when a measurement last set limit

	// quickest is the least time that a block with operations has taken here, in any view. Shorter blocks would not
	// save it.
	quickest clock.Duration
}

// proposal is a block that this replica has proposed in its view.
type proposal struct {
	seq        message.Seq
	operations int
	backlog    int // the unexecuted operations when it was proposed, including its own
}

const (
	backlogCold     = 2048 // the limit without a recent measurement
	backlogGrowth   = 4    // the limit is at most this many times a backlog that was measured
	backlogLifetime = 4    // of a measurement, in units of backlogTime: the next operations may cost more

	// backlogBlocks blocks are always allowed, so that one is agreed while another is executed. Each takes at most its
	// part of the limit.
	backlogBlocks = 2
	// overdueBlocks decided blocks must wait for the executor before an overdue request does. Backups then have as much
	// to execute before they judge the primary, and a faulty member cannot build a backlog from overdue requests.
	overdueBlocks = 8
)

// workOf returns the number of operations or queries in a request, and 1 for any other request.
func workOf(r *message.Request) int {
	if !r.Type.Bundled() {
		return 1
	}
	return int(binary.BigEndian.Uint32(r.Op))
}

func hasOperations(r message.Request) bool { return r.Count() > 0 }

// blockOperations returns the number of operations at which the next block is full, not counting overdue requests. It
// returns 0 if the primary must wait for execution.
func (c *Core) blockOperations() int {
	if c.cfg.Unsigned {
		return math.MaxInt // backups could not report a request as overdue, and would depose the primary (spec X6)
	}
	b := &c.backlog
	if len(b.blocks) == 0 && c.backlogLapsed() {
		b.limit = backlogCold
	}
	full := len(b.blocks) >= backlogBlocks && b.operations >= b.limit
	switch {
	case !full && !c.backupsBehind():
		return max(b.limit/backlogBlocks, message.BundleMax)
	case c.pool.hasOverdue() && c.decided.Seq < c.applied+overdueBlocks:
		return message.BundleMax
	}
	return 0
}

// backlogTime is how long a block may take from its decision to the end of its execution.
func (c *Core) backlogTime() clock.Duration {
	return c.timing.flightTime() + 2*backlogBlocks*c.backlog.quickest
}

func (c *Core) backlogLapsed() bool {
	return c.backlog.limit == 0 || c.now.Sub(c.backlog.confirmed) > backlogLifetime*c.backlogTime()
}

func (b *backlog) onProposed(s message.Seq, reqs []message.Request) {
	operations := 0
	for i := range reqs {
		operations += workOf(&reqs[i])
	}
	b.operations += operations
	b.blocks = append(b.blocks, proposal{seq: s, operations: operations, backlog: b.operations})
}

// measureBacklog scales the backlog behind which an executed block was proposed to the one that would have taken
// backlogTime. A block that was executed in time is no reason to lower the limit.
func (c *Core) measureBacklog(n *node) {
	b := &c.backlog
	took := max(c.now.Sub(n.dispatched), 1)
	if (b.quickest == 0 || took < b.quickest) && slices.ContainsFunc(n.payload.Requests, hasOperations) {
		b.quickest = took
	}
	if len(b.blocks) == 0 || b.blocks[0].seq != n.point.Seq {
		return
	}
	p := b.blocks[0]
	b.blocks = slices.Delete(b.blocks, 0, 1)
	b.operations -= p.operations

	within := c.backlogTime()
	took = max(took, within/backlogGrowth)
	limit := max(int(int64(p.backlog)*int64(within)/int64(took)), 1)
	switch {
	case took > within || limit >= b.limit:
		b.limit, b.confirmed = limit, c.now
	case c.backlogLapsed():
		b.limit, b.confirmed = max(limit, min(b.limit, backlogCold)), c.now
	}
}

// behind reports whether a decided block has waited for the executor for backlogTime. Older releases refuse a STATUS
// that says so.
func (c *Core) behind() bool {
	waiting := c.applied + 2 // the block before it is being executed
	if waiting > c.dispatched || c.sessions.Level() < message.BudgetLevel {
		return false
	}
	return c.now.Sub(c.ownBlock(waiting).dispatched) > c.backlogTime()
}

// backupsBehind reports whether no quorum keeps up with the primary's execution. Faulty members alone cannot feign
// that.
func (c *Core) backupsBehind() bool {
	return c.peerPower(func(p *peer) bool { return p.status.Behind && !c.silent(p) }) >= c.sys.Weak()
}
