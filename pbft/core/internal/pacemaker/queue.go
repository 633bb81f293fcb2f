package pacemaker

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// queue measures how much longer blocks take to be decided than message delays explain. A short term depends on the
// queue under the previous primaries, which the present one cannot change (spec T13). Execution is left out, because it goes on
// during a hand-over, and a member could fill the executor in order to earn a long term.
type queue struct {
	former clock.Duration // q, as of the last view that this replica has left

	entered bool           // the target view has been entered
	sampled bool           // one of its blocks has been timed
	average clock.Duration // of those blocks
	timed   message.Seq    // the block that is being timed, or 0
	timedAt clock.Instant  // when it was first seen
}

// timeBlocks times one block after another. It runs once per turn.
func (c *Pacemaker) timeBlocks() {
	q := &c.queue
	q.entered = q.entered || !c.ChangingView()
	if q.timed != 0 && q.timed <= c.Decided().Seq {
		sample := c.blockQueued()
		if q.sampled {
			sample = (q.average + sample) / 2
		}
		q.average = sample
		q.sampled = true
		q.timed = 0
	}
	if q.timed == 0 && !c.ChangingView() && c.Top() > c.Decided().Seq {
		q.timed = c.Top()
		q.timedAt = c.Now
	}
}

func (c *Pacemaker) blockQueued() clock.Duration {
	return max(c.Now.Sub(c.queue.timedAt)-c.peers.Estimates().BaseRTT*3/2, 0)
}

// closeQueue is called when a view is left. An entered view without a block was idle, or else so full that nothing got
// through. Half of the older value remains, because the measure is noisy.
func (c *Pacemaker) closeQueue() {
	q := &c.queue
	most := c.Floor / 3
	switch {
	case !q.entered:
		return
	case q.timed != 0:
		q.average = max(q.average, c.blockQueued())
	case !q.sampled && !c.timing.succeeded:
		q.average = most
	}
	*q = queue{former: max(min(q.average, most), q.former/2)}
}
