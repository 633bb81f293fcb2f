package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// propose builds blocks from the pending requests while the limits allow it (spec B4, B5). The batch size follows the
// load, and an idle cluster proposes a single request at once. A large batch waits only for the links.
func (c *Core) propose() {
	since := c.pipeline.heldSince
	c.pipeline.heldSince, c.pipeline.until = clock.Instant{}, clock.Instant{}
	c.planRest()
	defer c.noteWork()
	if !c.mayPropose() {
		return
	}
	requests, bytes := c.undecided()
	for c.pool.rotation.Len() > 0 && bytes.total() <= c.cfg.WindowBytes && c.windowOpen() && !c.linksFull(bytes) {
		operations := min(c.blockOperations(), c.restOperations())
		if operations == 0 {
			return
		}
		waiting := c.pool.bytes - bytes.total()
		f := c.nextForm(max(waiting, 0))
		size := c.blockBytes(f)
		if c.trialWaits() || c.awaitsPieces() || c.holdBack(c.pool.live-requests, waiting, size, since) {
			return
		}
		reqs := c.withoutLapsed(c.pool.take(c.rest.lower(size), c.cfg.BlockRequests, operations))
		if len(reqs) == 0 {
			continue
		}
		n := c.proposeBlock(reqs, f)
		bytes[n.form()] += int(n.header.PayloadSize)
		requests += len(reqs)
		c.noteSent(n, bytes)
		c.backlog.onProposed(c.top, reqs)
		since = clock.Instant{}
	}
}

// Fill has a primary with nothing pending propose blocks that consist of the request filler, up to block through or as
// far as the window allows (spec C8). At the end of an epoch it proposes what is pending, as far as it may, and fills
// the rest of the window in any case (spec G5). It does nothing on other replicas. Call it before each Output for as
// long as the blocks are wanted.
func (c *Core) Fill(through message.Seq, filler *message.Request) {
	if !c.participates() || !c.mayPropose() {
		return
	}
	if c.end != 0 {
		c.propose()
	}
	for c.top < through && (c.end != 0 || c.pool.rotation.Len() == 0) && c.windowOpen() {
		c.proposeBlock([]message.Request{*filler}, formWhole)
	}
}

// windowOpen reports whether the limits of B4 on the number of blocks allow another proposal. If the inherited blocks
// exceed the window, enough of them must be decided first.
func (c *Core) windowOpen() bool {
	next := c.top + 1
	ready := c.tip.Seq == c.top || c.decided.Seq == c.top && c.held == c.top
	return ready && next-c.decided.Seq <= c.cfg.Window && next <= c.high() && c.branchesFit(0)
}

// undecided returns the number of requests and bytes in the undecided blocks.
func (c *Core) undecided() (requests int, bytes formBytes) {
	for s := c.decided.Seq + 1; s <= c.top; s++ {
		if n := c.ownBlock(s); n != nil {
			requests += requestsOf(n)
			bytes[n.form()] += int(n.header.PayloadSize)
		}
	}
	return requests, bytes
}

// proposeBlock appends a block with reqs to the local chain, accepts it, and sends its header and then its body (spec
// B2). Both may be sent before the sync, and the PREPARE of this turn signs them (spec N7).
func (c *Core) proposeBlock(reqs []message.Request, planned form) *node {
	p, err := message.NewBatch(reqs)
	c.assert(err == nil, "own batch does not parse")
	h := message.Header{
		Epoch: c.epoch, View: c.view, Seq: c.top + 1,
		PayloadKind: p.Kind(),
	}
	h.SetPayload(p.Raw)
	parent := c.own[c.top]
	c.pipeline.onProposed(c.now, h.Seq, c.decided.Seq)
	n := c.learn(parent, &h)
	c.assert(n != nil, "own block is outside the window")
	c.setPayload(n, p)
	c.grow([]*node{n})
	c.accept(n)
	c.sendEarly(&message.PrePrepare{Parent: parent, Header: h})
	c.sendEarly(&message.Body{Parent: parent, Header: h, Raw: p.Raw, Payload: p})
	n.whole = c.settleForm(planned, &h) == formWhole
	if !n.whole {
		c.out.Early[len(c.out.Early)-1].Disperse = true
	}
	return n
}
