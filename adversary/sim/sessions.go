package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file simulates clients that repeatedly open new sessions (spec X1).

// resentMost is the maximum number of requests of a session that are resent in the next one.
const resentMost = 4

// sessionDone reports whether the client should restart and open its next session.
func (c *simClient) sessionDone() bool { return c.w.sc.Reopen > 0 && c.ackedInSession >= c.w.sc.Reopen }

// onOpened handles the outcome of opening a session. It then resends some requests of the previous session, to check
// that no replica executes them a second time.
func (c *simClient) onOpened(x *caller.Call) {
	if c.openingSince == nil {
		return // it could not be signed
	}
	c.checkWait(*c.openingSince, 0)
	c.openingSince = nil
	switch {
	case c.reply.Code == message.ReplyRefused && c.w.sc.Calls > 0: // it has a lower nonce than an earlier process
		c.w.Sometimes(nonceRefused, true)
		return
	case c.reply.Code == message.ReplyExpired && c.mayLoseSession():
		c.w.Sometimes(sessionExpired, true)
		return
	case c.reply.Code == message.ReplyFull && c.w.evicts():
		c.w.after(floor, func() { c.caller.Open(); c.turn() })
		return
	case c.reply.Code != message.ReplyOK:
		c.w.fail("I3", fmt.Sprintf("client %d cannot open a session: %v", c.id, c.reply.Code))
		return
	}
	c.emitAck(0)
	c.w.oracle.onAcked(x, c.reply)
	c.hasSession = true
	c.w.after(c.think(), c.submitMore)
	if len(c.lastSigned) == 0 {
		return
	}
	c.w.Sometimes(sessionReopened, true)
	m := &message.Requests{List: c.lastSigned}
	c.lastSigned = nil
	for _, h := range c.w.hosts {
		c.sendTo(h, m)
	}
}

// evicts reports whether the session table is so small that a correct client can lose its session.
func (s *Scenario) evicts() bool {
	others := len(s.Byzantine)
	if s.swaps() {
		others = s.Replicas
	}
	for _, f := range s.Floods {
		others += f.Keys
	}
	return s.Sessions > 0 && s.Sessions < s.Clients+others
}

// evicts is like Scenario.evicts, but also allows for the clients that Byzantine replicas have invented.
func (w *World) evicts() bool {
	return w.sc.evicts() || w.sc.Sessions > 0 && len(w.corruptKeys) > len(w.sc.Byzantine)
}

// mayLoseSession reports whether the client's session may be evicted, or replaced by a second process with its key.
func (c *simClient) mayLoseSession() bool { return c.user.displaced || c.w.evicts() }
