package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file simulates a user who calls every method of a client at any time (spec X5, D4).
//
// An error that is not an unknown outcome promises that the operation is never executed. A request that was lost would keep
// that promise by luck. So the network then delivers every copy that a link has ever accepted.

// Rare states of a user's calls.
const (
	canceledUnsent   = "operation canceled before it was sent"
	canceledUnknown  = "operation canceled with an unknown outcome"
	errorChallenged  = "request delivered after a definite error"
	clientClosed     = "client closed with outstanding operations"
	requestUnsent    = "request refused by a link of its client"
	nonceRefused     = "opening with an old nonce refused"
	clientsWereQuiet = "clients resumed after a quiet period"
)

// The reasons with which a user's operations end.
var (
	errWithdrawn = errors.New("sim: the operation is withdrawn")
	errSigner    = errors.New("sim: the signer has failed")
)

// user is the state of those calls in one client.
type user struct {
	src       Source
	taken     map[requestKey]bool        // the requests that a link has accepted
	down      map[message.ReplicaID]bool // the links of this process that have failed
	displaced bool                       // a second process has opened a session
	calls     int
	lastNonce uint64
	sentAt    clock.Duration
}

// withQuiet draws a period in which a session may become idle, and a raised timeout must fall (spec X11, T3).
func (g *gen) withQuiet() { g.s.Quiet = clock.Duration(21+g.draw("quiet", 4)) * clock.Second }

// quiet returns for how long the clients must still submit nothing. The first call that is due begins the period.
func (w *World) quiet() clock.Duration {
	if w.sc.Quiet > 0 && w.quietTo == 0 && w.healed() && !w.loaded() && 2*len(w.oracle.chain) >= w.sc.Decisions {
		w.quietTo = w.elapsed() + w.sc.Quiet
		w.after(w.sc.Quiet, func() { w.Sometimes(clientsWereQuiet, true) })
	}
	return w.quietTo - w.elapsed()
}

// callsMost bounds a user's further calls. A cancellation leads to a new operation, which may be canceled again.
const callsMost = 24

// impatient draws whether the user makes another call. divisor makes that rarer than Scenario.Calls says.
func (c *simClient) impatient(divisor int) bool {
	u, percent := &c.user, c.w.sc.Calls
	if percent == 0 || u.calls == callsMost || u.src.Draw("call", uint64(100*divisor)) < uint64(100*divisor-percent) {
		return false
	}
	u.calls++
	return true
}

// afterSubmit draws the user's calls that follow an operation, which the client has not sent yet.
func (c *simClient) afterSubmit(x *call) {
	if c.impatient(4) {
		c.cancel(x)
	}
	if c.impatient(1) {
		c.w.after(c.userDelay(), c.callAny)
	}
}

// userDelay draws a time of any magnitude up to a second.
func (c *simClient) userDelay() clock.Duration {
	return 1 + clock.Duration(c.user.src.Draw("after", uint64(clock.Second)))>>c.user.src.Draw("soon", 10)
}

// callAny makes one call.
func (c *simClient) callAny() {
	c.checkAsleep()
	src := c.user.src
	switch kind := src.Draw("method", 16); {
	case kind < 6 && len(c.open) > 0:
		c.cancel(oneOf(src, "call", c.open...))
	case kind < 8 && len(c.open) > 0:
		c.caller.Hurry(oneOf(src, "operation", oneOf(src, "call", c.open...).call.Ops()...), c.w.now)
	case kind == 8:
		c.close()
	case kind == 9 && len(c.w.sc.Byzantine) > 0: // Submit must go on working
		if i := c.index(message.ReplicaID(c.w.sc.Byzantine[0].Replica)); i >= 0 && !c.w.sc.Beyond {
			c.caller.NoteOtherGenesis(i, errWithdrawn)
		}
	case kind == 10 || kind == 11:
		c.displace()
	case kind >= 12:
		c.disconnect()
	}
	c.turn()
	c.checkStatus()
}

// cancel stops waiting for an operation of a call.
func (c *simClient) cancel(x *call) {
	i := int(c.user.src.Draw("operation", uint64(len(x.operations))))
	c.cancelAt(x, i)
}

func (c *simClient) cancelAt(x *call, i int) {
	op := x.operations[i]
	if x.call.Ended() || c.w.oracle.failed[op] {
		return
	}
	own := x.call.Ops()[i]
	result, err := c.caller.Cancel(own, errWithdrawn)
	switch {
	case isUnknown(err):
		c.w.Sometimes(canceledUnknown, true)
		x.abandoned = append(x.abandoned, op)
	case err == nil:
		c.w.oracle.checkResult(x, i, result)
	case errors.Is(err, errWithdrawn):
		c.w.Sometimes(canceledUnsent, !x.postponed)
		c.challenge(x, i)
	}
	if !slices.Contains(x.call.Ops(), own) {
		x.operations = slices.Delete(x.operations, i, i+1)
	}
}

func isUnknown(err error) bool {
	_, unknown := errors.AsType[*caller.UnknownError](err)
	return unknown
}

// challenge tests the claim that an operation is never executed (I3, I10).
func (c *simClient) challenge(x *call, i int) {
	if i < len(x.effects) {
		c.w.fail("I10", fmt.Sprintf("client %d reports an operation as not executed, but block %d has executed it (X5)", c.id, x.effects[i].seq))
	}
	c.w.oracle.failed[x.operations[i]] = true
	m := &message.Requests{List: slices.DeleteFunc(slices.Clone(x.signed), func(r message.Request) bool { return !c.user.taken[keyOf(&r)] })}
	if len(m.List) == 0 {
		return
	}
	c.w.Sometimes(errorChallenged, true)
	for _, h := range c.w.hosts {
		c.w.after(0, func() { c.deliver(h, m) })
	}
}

// whileSigning makes the calls that can overlap with a signature, and returns the signer's error.
func (c *simClient) whileSigning(x *caller.Call) error {
	if own := c.callOf(x); own != nil && c.impatient(4) {
		c.cancel(own)
	}
	if c.impatient(8) {
		return errSigner
	}
	return nil
}

// close closes the client and starts the next process. Its wall clock, from which nonces come, may have been set back.
func (c *simClient) close() {
	c.w.Sometimes(clientClosed, len(c.open) > 0)
	live := c.caller.Status().Session.Seq != 0
	c.caller.Shut()
	c.openingSince = nil
	c.ended = slices.DeleteFunc(c.ended, func(x *caller.Call) bool { return c.callOf(x) == nil }) // its reads and its opening end with it
	c.recordOutcomes()
	if len(c.open) > 0 {
		c.w.fail("I10", fmt.Sprintf("client %d is closed, but %d of its calls have no outcome", c.id, len(c.open)))
	}
	c.startWith(live && !c.mayLoseSession() && chance(c.user.src, "set-back", 50))
}

// displace has a second process with the client's key open a session, which ends the client's own at any moment.
func (c *simClient) displace() {
	c.user.displaced = true
	r := message.Request{Type: message.RequestOpen, Client: c.key, Number: c.user.lastNonce + uint64(clock.Millisecond)/3}
	c.w.issue(c.signer, &r)
	for _, h := range c.w.hosts {
		c.sendTo(h, &message.Requests{List: []message.Request{r}})
	}
}

// disconnect breaks one link of the client, or all, for a while. The client may learn of that only when a link refuses a request.
func (c *simClient) disconnect() {
	src, process := c.user.src, c.nonce
	all, told := chance(src, "all", 50), chance(src, "told", 50)
	one := int(src.Draw("link", uint64(c.w.sc.Replicas)))
	lasts := c.userDelay()
	for _, h := range c.w.hosts[:c.w.sc.Replicas] {
		if c.index(h.id) < 0 || !all && h.at != one || c.user.down[h.id] {
			continue
		}
		c.user.down[h.id] = true
		if told {
			c.unlink(h)
		}
		c.w.after(lasts+clock.Duration(src.Draw("relink", uint64(c.w.sc.Links.DelayMax))), func() {
			if c.nonce == process {
				delete(c.user.down, h.id)
				h.preferring.forget(c.key)
				c.relink(h)
			}
		})
	}
}

// checkStatus compares the client's counters with the operations that have no outcome.
func (c *simClient) checkStatus() {
	if c.w.sc.Reads || slices.ContainsFunc(c.open, func(x *call) bool { return x.postponed }) {
		return // the counters include queries, and leave out the executed part of a bundle
	}
	open := 0
	for _, x := range c.open {
		open += len(x.operations)
	}
	s := c.caller.Status()
	if counted := s.Queued + s.Outstanding; counted != open {
		c.w.fail("I10", fmt.Sprintf("client %d counts %d waiting operations, but has %d", c.id, counted, open))
	}
}
