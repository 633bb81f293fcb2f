package flow

import (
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
	backlogLifetime = 4    // of a measurement, in units of BacklogTime: the next operations may cost more

	// backlogBlocks blocks are always allowed, so that one is agreed while another is executed. Each takes at most its
	// part of the limit.
	backlogBlocks = 2
	// overdueBlocks decided blocks must wait for the executor before an overdue request does. Backups then have as much
	// to execute before they judge the primary, and a faulty member cannot build a backlog from overdue requests.
	overdueBlocks = 8

	// backlogPerMilli sets the largest backlog, in operations for each millisecond of the flight time. It follows no
	// measurement of execution, because a faulty primary could raise that with cheap operations.
	backlogPerMilli = 128
)

// BacklogMax returns the number of unexecuted operations at which every replica waits, however fast it has executed others.
func BacklogMax(flightTime clock.Duration) int {
	return backlogPerMilli * int(flightTime/clock.Millisecond)
}

// BacklogFull reports whether so many unexecuted blocks and operations leave no room for another block.
func BacklogFull(blocks, operations, limit int) bool {
	return blocks >= backlogBlocks && operations >= limit
}

// blockOperations returns the number of operations at which the next block is full, not counting overdue requests. It
// returns 0 if the primary must wait for execution.
func (t *Turn) blockOperations() int {
	if t.Unsigned {
		return math.MaxInt // backups could not report a request as overdue, and would depose the primary (spec X6)
	}
	b := &t.backlog
	if len(b.blocks) == 0 && t.backlogLapsed(t.Now, t.FlightTime) {
		b.limit = backlogCold
	}
	limit := min(b.limit, BacklogMax(t.FlightTime))
	switch {
	case !BacklogFull(len(b.blocks), b.operations, limit) && !t.BackupsBehind:
		return max(limit/backlogBlocks, message.BundleMax)
	case t.Overdue && t.Decided < t.Applied+overdueBlocks:
		return message.BundleMax
	}
	return 0
}

// BacklogTime returns how long a block may take from its decision to the end of its execution.
func (c *Controller) BacklogTime(flightTime clock.Duration) clock.Duration {
	return flightTime + 2*backlogBlocks*c.backlog.quickest
}

func (c *Controller) backlogLapsed(now clock.Instant, flightTime clock.Duration) bool {
	return c.backlog.limit == 0 || now.Sub(c.backlog.confirmed) > backlogLifetime*c.BacklogTime(flightTime)
}

func (b *backlog) onProposed(s message.Seq, operations int) {
	b.operations += operations
	b.blocks = append(b.blocks, proposal{seq: s, operations: operations, backlog: b.operations})
}

// Execution describes a block that the application has finished.
type Execution struct {
	Seq           message.Seq
	Dispatched    clock.Instant // when it was handed to the executor
	HasOperations bool
}

// OnExecuted scales the backlog behind which an executed block was proposed to the one that would have taken
// BacklogTime. A block that was executed in time is no reason to lower the limit.
func (c *Controller) OnExecuted(now clock.Instant, flightTime clock.Duration, e Execution) {
	b := &c.backlog
	took := max(now.Sub(e.Dispatched), 1)
	if (b.quickest == 0 || took < b.quickest) && e.HasOperations {
		b.quickest = took
	}
	if len(b.blocks) == 0 || b.blocks[0].seq != e.Seq {
		return
	}
	p := b.blocks[0]
	b.blocks = slices.Delete(b.blocks, 0, 1)
	b.operations -= p.operations

	within := c.BacklogTime(flightTime)
	took = max(took, within/backlogGrowth)
	limit := max(int(int64(p.backlog)*int64(within)/int64(took)), 1)
	switch {
	case took > within || limit >= b.limit:
		b.limit, b.confirmed = limit, now
	case c.backlogLapsed(now, flightTime):
		b.limit, b.confirmed = max(limit, min(b.limit, backlogCold)), now
	}
}
