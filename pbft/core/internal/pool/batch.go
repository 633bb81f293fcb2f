package pool

import "github.com/twothirds-bft/twothirds/pbft/message"

// This file chooses the requests of a primary's next block.

// Take returns the batch for one block: first the overdue requests, then others round-robin over sources and their
// clients. If overdue requests take more than half of bytesMax, the others get as many bytes again, because any member
// can report its requests as overdue. The batch also ends once those others have the given number of operations.
func (p *Pool) Take(bytesMax, operations int) []message.Request {
	out, size := p.takeOverdue(bytesMax)
	bytesMax = max(bytesMax, min(2*size, p.cfg.BlockBytes))
	for len(out) < p.cfg.BlockRequests && operations > 0 {
		cl := p.nextUnheld()
		if cl == nil {
			break
		}
		x := cl.queue.Front().Value.(*pending)
		if p.rotation.Len() > 1 && (cl.skipped+1)*quantumBytes < x.req.Size() {
			cl.skipped++
			p.rotateSource(cl)
			continue
		}
		size += 4 + x.req.Size()
		if size > bytesMax && len(out) > 0 {
			break
		}
		out = p.appendRequest(out, cl, x)
		operations -= workOf(&x.req)
		p.rotateClient(cl)
	}
	return out
}

// takeOverdue starts a batch with the overdue requests, and returns it with its size in bytes.
func (p *Pool) takeOverdue(bytesMax int) (out []message.Request, size int) {
	size = 4
	for _, o := range p.overdue {
		if !p.goesFirst(o) {
			continue
		}
		x, cl := p.items[o.key], p.clients[o.key.client]
		if next := size + 4 + x.req.Size(); len(out) < p.cfg.BlockRequests && (next <= bytesMax || len(out) == 0) {
			out, size = p.appendRequest(out, cl, x), next
			cl.skipped = 0 // this request has used up what the client had saved
		}
	}
	return out, size
}

// appendRequest moves a request from its client's queue to a batch. It drops one that would make the block invalid (spec F3).
func (p *Pool) appendRequest(batch []message.Request, cl *client, x *pending) []message.Request {
	if x.req.Lapsed(p.Top() + 1) {
		p.remove(x.key)
		return batch
	}
	p.chargeEstimate(cl, &x.req)
	p.dequeue(x)
	cl.held = false
	return append(batch, x.req)
}

// nextUnheld turns the rotations to the next client that is not held, and returns it, or nil if there is none (spec T12).
func (p *Pool) nextUnheld() *client {
	for range p.rotation.Len() {
		p.passGreedy(p.nextClient().route)
		cl := p.nextClient()
		if !p.isHeld(cl) {
			return cl
		}
		p.countHeld(cl)
		p.rotateSource(cl)
	}
	return nil
}

// passGreedy turns a group's rotation past the clients that are held for their own work, so that they hold up no others.
func (p *Pool) passGreedy(via route) {
	if via == ownLink {
		return
	}
	rotation := p.group(via).rotation
	for range rotation.Len() {
		cl := rotation.Front().Value.(*client)
		if !p.shares.greedy(cl.key) || p.hasSpareCapacity() {
			return
		}
		p.countHeld(cl)
		rotation.MoveToBack(cl.place)
	}
}

func (p *Pool) countHeld(cl *client) {
	if !cl.held {
		p.Stats.Held++
	}
	cl.held = true
}
