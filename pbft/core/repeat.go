package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// armRepeatTimer keeps the repeat timer running exactly while there is something to repeat (spec S3).
func (c *Core) armRepeatTimer() {
	switch {
	case !c.needsRepeat():
		c.repeatAt = clock.Instant{}
	case c.repeatAt.IsZero():
		c.repeatAt = c.env.Now.Add(c.peers.RepeatInterval())
	default:
		c.repeatAt = c.peers.ShortenRepeat(c.repeatAt)
	}
}

// needsRepeat reports whether there is anything to retransmit (spec S3).
func (c *Core) needsRepeat() bool {
	undecided := max(c.env.Top(), c.env.Tip().Seq) > c.env.Decided().Seq
	return undecided || c.pacemaker.Progress().Suspected || c.env.ChangingView() || len(c.env.Sent().Checkpoints) > 0
}

// repeat retransmits the stored messages that a peer's status does not reflect, a constant number per peer (spec S3).
func (c *Core) repeat() {
	c.repeatAt = clock.Instant{}
	for i := range c.env.N {
		if i != c.env.Self {
			c.repeatTo(i, c.peers.Of(i).Status)
		}
	}
	c.pacemaker.RepeatSuspicion()
}

func (c *Core) repeatTo(i int, s message.Status) {
	o := c.env.Sent()
	if s.Entered < c.env.View() && c.env.NewView() != nil {
		c.env.Post.Send(i, c.env.NewView())
	}
	if o.Prepare != nil && s.Entered <= c.env.View() && s.Decided < o.Prepare.Seq && (s.Entered < c.env.View() || s.Certified < o.Prepare.Seq) {
		c.env.Post.Send(i, o.Prepare)
	}
	if o.Commit != nil && s.Decided < o.Commit.Seq {
		c.env.Post.Send(i, o.Commit)
	}
	for _, cp := range o.Checkpoints {
		if s.Stable < cp.Seq {
			c.env.Post.Send(i, cp)
		}
	}
	if c.env.ChangingView() && s.Entered < c.env.Target() {
		for _, l := range o.Leaves {
			if s.Target < l.View {
				c.env.Post.Send(i, l)
			}
		}
		if c.env.LostBlocks() {
			return
		}
		c.env.Post.Send(i, o.Change)
		if c.env.PrepareCert() != nil && i == c.env.Primary(c.env.Target()) {
			c.env.Post.Send(i, c.env.PrepareCert())
		}
	}
}
