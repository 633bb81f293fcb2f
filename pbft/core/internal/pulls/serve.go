package pulls

import (
	"github.com/twothirds-bft/twothirds/internal/protocol/ranges"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// OnFetch answers a pull with at most AnswerBytes. In one turn a peer gets at most ranges.Most answers. From memory, it
// gets one, or several ranges until they have AnswerBytes together (spec N9, D2).
func (c *Puller) OnFetch(i int, m *message.Fetch) {
	p := &c.traffic[i]
	logged := m.From.Seq < c.Low().Seq
	if p.served >= ranges.Most(c.Interval) || !logged && p.built >= c.cfg.AnswerBytes || i == c.Self {
		c.Drop(kernel.DropServed)
		return
	}
	p.served++
	if !logged && (m.From.Chain != message.Digest{}) {
		p.built = c.cfg.AnswerBytes
	}
	switch {
	case logged:
		last := (m.From.Seq/c.Interval + 1) * c.Interval
		s := kernel.Serve{To: c.Members.At(i).ID, From: m.From.Seq, Last: last, Bodies: m.Bodies, Copy: getsCopy(m)}
		if (m.Want.Chain == message.Digest{}) {
			s.End = m.Want.Seq
		}
		c.Post.Serve(s)
	case m.Want.Chain == message.Digest{}:
		c.serveDecided(i, m)
	default:
		c.serveChain(i, m)
	}
}

// getsCopy reports whether the answer to a pull may replace a queued one (spec D2). A peer repeats an ordinary pull
// without backoff, so on a full link the answers would pile up for ever. It paces its pulls of ranges itself.
func getsCopy(m *message.Fetch) bool {
	bySeq := m.From.Chain == message.Digest{} || m.Want.Seq != 0 && m.Want.Chain == message.Digest{}
	return m.Bodies && !bySeq
}

// serveDecided answers with the decided blocks above pull.From and their CC. If pull.Want has a seq, the answer ends
// there. The digest of pull.From is ignored. A peer that lags far behind knows only seqs, and one on another chain must
// learn of the fork (spec V4).
func (c *Puller) serveDecided(i int, pull *message.Fetch) {
	from, to := c.Point(pull.From.Seq), pull.Want.Seq
	if from.Seq >= c.Decided().Seq || c.CommitCert() == nil || c.CommitCert().Seq <= from.Seq || c.CommitCert().Seq > c.Decided().Seq {
		return
	}
	blocks := c.Path(c.Point(c.CommitCert().Seq), from.Seq)
	if to > from.Seq && to-from.Seq < message.Seq(len(blocks)) {
		blocks = blocks[:to-from.Seq]
	}
	list, last := c.pack(from, blocks, true)
	m := &message.Blocks{From: from, Blocks: list, Links: c.LinksBetween(last, c.CommitCert().Point()), Commit: c.CommitCert()}
	c.traffic[i].built += sizeOf(m)
	if getsCopy(pull) {
		c.Post.SendCopy(i, m)
	} else {
		c.Post.Send(i, m)
	}
}

// serveChain answers with as many of the blocks that lead to m.Want as fit, and with the links that join them to it. It
// adds the primary's newest PREPARE of the entered view. In the pull of a range, m.From lacks its digest.
func (c *Puller) serveChain(i int, m *message.Fetch) {
	from := m.From
	isRange := from.Chain == message.Digest{}
	if isRange {
		_, below := c.KnownSuffix(m.Want, from.Seq)
		from.Chain = below.Chain
	}
	blocks := c.Between(from, m.Want)
	if blocks == nil {
		return
	}
	list, last := c.pack(from, blocks, m.Bodies)
	a := &message.Blocks{From: from, Blocks: list, Links: c.LinksBetween(last, m.Want), Prepare: c.PrimaryPrepare()}
	c.traffic[i].built += sizeOf(a)
	if isRange {
		c.Post.Send(i, a)
	} else {
		c.Post.SendCopy(i, a)
	}
}

// pack returns as many blocks as fit into an answer, at least one, and the point of the last. If the first body is
// missing, it returns headers only.
func (c *Puller) pack(from message.Point, blocks []*kernel.Block, bodies bool) (list []message.BlockData, last message.Point) {
	last = from
	size := 0
	for k, n := range blocks {
		if k >= AnswerBlocks || bodies && n.Payload() == nil {
			break
		}
		b := message.BlockData{Header: n.Header()}
		if bodies {
			size += len(n.Payload().Raw)
			if k > 0 && size > c.cfg.AnswerBytes {
				break
			}
			b.Raw, b.Payload = n.Payload().Raw, n.Payload()
		}
		list, last = append(list, b), n.Point()
	}
	if len(list) == 0 && bodies {
		return c.pack(from, blocks, false) // the peer may already have the bodies
	}
	return list, last
}

// OnFetchView sends the NEW-VIEW of the entered view, at most once per peer and turn.
func (c *Puller) OnFetchView(i int, m *message.FetchView) {
	p := &c.traffic[i]
	if c.NewView() == nil || m.View > c.View() || m.Epoch != c.Epoch || p.sentNewView {
		return
	}
	p.sentNewView = true
	c.Post.Send(i, c.NewView())
}

// resetServed resets the limits on answers to each peer for the next turn (spec D2).
func (c *Puller) resetServed() {
	for i := range c.traffic {
		c.traffic[i].served, c.traffic[i].built, c.traffic[i].sentNewView = 0, 0, false
	}
}

// AnswerBlocks bounds the blocks in one answer.
const AnswerBlocks = 128
