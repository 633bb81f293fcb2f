package caller

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// session is the client's live session.
type session struct {
	Numbers[*Call]

	id      message.SessionID // zero while there is none
	opened  clock.Instant
	used    clock.Instant // when its opening or an operation last got a result
	recheck recheck
}

// begin starts to use a session. Ids only rise, unless the cluster was restored from a backup. Then an id may come up a
// second time, so the numbers continue above all earlier ones, and no old request can be mistaken for a new one (spec
// X1).
func (c *Caller) begin(id message.SessionID, k recheck, now clock.Instant) {
	o, first := &c.opener, uint64(1)
	if id.Compare(o.highest) > 0 {
		o.highest = id
	} else {
		first = max(o.unused, 1)
	}
	o.nonces.Accepted()
	if id != o.resumes {
		c.stats.Sessions++
	}
	c.session = session{Numbers: NewNumbers[*Call](first, c.cfg.Window), id: id, opened: now, used: now, recheck: k}
}

func (s *session) live() bool { return s.id.Seq != 0 }

// sessionIdle is the time without a result after which the opening of a session is repeated before the session is used
// again. The cluster keeps it for at least 30 seconds, and the difference allows for the delays of that result and of
// the next request (spec X11).
const sessionIdle = 20 * clock.Second

// idle reports whether the session may have been evicted, and awaits no reply.
func (s *session) idle(now clock.Instant) bool {
	return s.live() && s.Base == s.Next && now.Sub(s.used) >= sessionIdle
}

// number gives a request its session and number.
func (s *session) number(x *Call) {
	x.req.Session = s.id
	x.req.Number, x.req.Awaited = s.Issue(x)
}

// release stops awaiting a call's number.
func (s *session) release(x *Call) {
	if s.At(x.req.Number) == x {
		s.Release(x.req.Number)
	}
}

// sessionShort is the lifetime below which a session counts as displaced, either by another process with the same key
// or because the cluster has more clients than sessions.
const sessionShort = clock.Second

// opener creates the requests that open sessions.
type opener struct {
	nonces Nonces
	call   *Call // the outstanding opening, or nil
	after  clock.Instant
	shorts int  // consecutive sessions that were shorter than sessionShort
	needed bool // a session is opened even if no operation waits for one
	full   bool // the last opening found the session table full

	// resumes is the idle session whose opening is repeated, or zero. A cluster that still has it answers with its id.
	resumes message.SessionID

	highest message.SessionID // of all sessions so far
	unused  uint64            // no ended session has issued this number or a higher one
}

// SessionsFull reports whether f+1 members answered the last opening with ReplyFull, and whether the pause before the
// next opening still lasts.
func (c *Caller) SessionsFull(now clock.Instant) (full, paused bool) {
	return c.opener.full, c.opener.full && now.Before(c.opener.after)
}

func (o *opener) resuming() bool { return o.resumes.Seq != 0 }

// open stages the opening of the idle session again, or else one with a nonce of at least floor.
func (o *opener) open(client message.PublicKey, floor uint64) *Call {
	nonce := o.nonces.last
	if !o.resuming() {
		nonce = o.nonces.Next(floor)
	}
	o.call = newCall(message.Request{Type: message.RequestOpen, Client: client, Number: nonce})
	return o.call
}
