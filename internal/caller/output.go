package caller

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// signMax bounds what is signed before the first of it leaves.
const signMax = 128

// frameHead is more than a message of requests holds beside them.
const frameHead = 64

// requestsMax bounds a message in requests: the default of message.Limits.
const requestsMax = 4096

// Output is what is to be done now, in the order of its fields. The shell asks for another one, with the time of then,
// until there is nothing to sign and nothing to send.
type Output struct {
	Greet    []int             // members to say HELLO to, since their links have come up
	Send     []Parcel          // requests that were sent before, or that no link took
	Recheck  *message.Request  // the opening of the live session, to be sent to all members again
	Sign     []*Call           // to be signed and handed to Launch, whose parcels are to be sent
	Ask      []Question        // of results that are to be signed; one that no link takes comes again
	Ended    []*Certification  // that are given up: Err says why
	Disowned message.SessionID // to be logged if not zero: the cluster does not know this session, and another is opened
	Next     clock.Instant     // when there is more to do though nothing happens; zero: never
}

// Output returns what is to be done now.
func (c *Caller) Output(now clock.Instant) (out Output) {
	out.Greet, c.hellosDue = c.hellosDue, nil
	out.Send = c.collect(now)
	out.Recheck = c.dueRecheck(now)
	out.Disowned, c.disowned = c.disowned, message.SessionID{}
	out.Sign = c.stage(now, signMax)
	out.Ask, out.Ended, out.Next = c.ask(now, c.next())
	return out
}

// Launch takes calls of Output.Sign back, with the digest of each request or why it could not be signed, and returns
// what is to be sent. Until then the shell alone touches their requests, and may sign them while others use the Caller.
func (c *Caller) Launch(list []*Call, digests []message.Digest, errs []error, now clock.Instant) []Parcel {
	n := 0
	for i, x := range list {
		if c.launch(x, digests[i], errs[i], now) {
			list[n] = x
			n++
		}
	}
	return c.address(list[:n])
}

// Nobody and Everyone stand for members of a Parcel.
const (
	Everyone = -1
	Nobody   = -2
)

// Parcel is one frame of requests on its way out.
type Parcel struct {
	To    int    // a member or Everyone
	From  int    // the first operation whose result is missing, of a bundle whose results are here in part (spec X2)
	Frame []byte // the shell's, for the encoded message

	first bool    // if its member has no link, another will do
	calls []*Call // in it
	fresh []*Call // those of them that had never been sent before
}

// Requests appends the parcel's requests to a list. They are to be encoded before anything else is told to the Caller,
// for an answer ends a call.
func (p *Parcel) Requests(list []message.Request) []message.Request {
	for _, x := range p.calls {
		list = append(list, x.req)
	}
	return list
}

// Offer hands a parcel to the links that it is for, until one takes it or, if it is for everyone, to all. It returns
// who took it, which Offered is to be told.
func (p *Parcel) Offer(members int, send func(member int) bool) (taker int) {
	if p.To == Everyone {
		taker = Nobody
		for i := range members {
			if send(i) {
				taker = Everyone
			}
		}
		return taker
	}
	for k := range members {
		if i := (p.To + k) % members; send(i) {
			return i
		}
		if !p.first {
			break
		}
	}
	return Nobody
}

// Offered notes who took a parcel. It need not be called if that is the one it was for.
func (c *Caller) Offered(p *Parcel, taker int, now clock.Instant) {
	switch taker {
	case p.To:
	case Nobody:
		c.unsent(p.fresh)
	default:
		c.retarget(p.calls, p.To, taker, now)
	}
}

// collect packs what is to be sent again, no call twice: whether one has left must be known before it is packed once
// more, or a link that did not take it would speak for another that did (spec X5).
func (c *Caller) collect(now clock.Instant) []Parcel {
	if member, list := c.missing(now); len(list) > 0 {
		return c.pack(nil, Parcel{To: member}, list)
	}
	return c.address(c.due(now))
}

// address packs calls for their addressees, of which each has its calls side by side.
func (c *Caller) address(list []*Call) (out []Parcel) {
	for len(list) > 0 {
		to, same := list[0].addressee(), 1
		for same < len(list) && list[same].addressee() == to {
			same++
		}
		out = c.pack(out, Parcel{To: to, first: true}, list[:same])
		list = list[same:]
	}
	return out
}

// pack appends calls as parcels like p, as few as the limits allow; one whose results are here in part has a parcel of
// its own (spec X2).
func (c *Caller) pack(out []Parcel, p Parcel, list []*Call) []Parcel {
	for len(list) > 0 {
		n, size := 0, frameHead
		for p.From = list[0].from(); n < min(len(list), requestsMax); n++ {
			x := list[n]
			if size += 4 + x.req.Size(); size > c.cfg.FrameBytesMax || n > 0 && p.From+x.from() > 0 {
				break
			}
		}
		p.calls = list[:n]
		p.fresh = c.leaving(p.calls)
		out = append(out, p)
		list = list[n:]
	}
	return out
}
