package caller

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// If all replicas are restored from a backup, a session may have been opened in a block that the cluster has not
// reached any more. Replicas do not answer its requests, because they cannot tell that from lagging behind (spec X1).
//
// So a client whose requests stay unanswered sends the opening of its session again. A cluster that knows the session
// answers with the same id and orders nothing. Any other cluster executes or refuses the opening. If f+1 replicas,
// hence a correct one, report that, the client opens a new session with a higher nonce. The id of that session is a
// position in the current log, which proves that no session with a higher id exists.

// errSessionUnknown ends the operations of a session that the cluster's log does not contain.
var errSessionUnknown = fmt.Errorf("%w: the cluster does not know it, as after all replicas were restored from a backup", ErrSessionExpired)

// recheck is the repeated opening of the live session.
type recheck struct {
	opening  message.Request // signed
	digest   message.Digest
	due      bool
	sent     clock.Instant // zero if it was never sent again
	disowned []bool        // by member: its latest answer does not name the live session
}

// scheduleRecheck repeats the opening of the live session, because a broadcast of one of its calls got no answer.
func (c *Caller) scheduleRecheck(x *Call, now clock.Instant) {
	s := &c.session
	if s.live() && x.req.Session == s.id && !now.Before(s.recheck.sent.Add(c.retryTimeout(unansweredTries))) {
		s.recheck.due = true
	}
}

// dueRecheck returns the opening that is to be sent to all members now, or nil.
func (c *Caller) dueRecheck(now clock.Instant) *message.Request {
	k := &c.session.recheck
	if !k.due {
		return nil
	}
	k.due, k.sent = false, now
	opening := k.opening
	return &opening
}

// answeredBy reports whether a reply is to the repeated opening.
func (k *recheck) answeredBy(r *message.Reply) bool { return !k.sent.IsZero() && r.Request == k.digest }

// countRecheck counts a member's answer to the repeated opening. It never adopts the session that the answer names,
// since a lagging replica may name one that has ended.
func (c *Caller) countRecheck(member int, r *message.Reply, now clock.Instant) {
	s, q := &c.session, c.members.Quorums()
	s.recheck.disowned[member] = r.Code == message.ReplyRefused || r.Code == message.ReplyOK && r.Session != s.id
	if c.power(func(i int) bool { return s.recheck.disowned[i] }) >= q.Weak() {
		c.disowned, c.opener.needed = s.id, true
		c.expire(s.id, now)
	}
}

// endUnknownSessions ends the calls of sessions whose id is above that of a session that was just opened. Nobody would
// answer them. They are not sent again in the new session, because they may have been executed before the restore.
//
// It reports whether calls of a former session with the very same id remain. Then the new session must not be used,
// because it would withdraw them, and replicas would report them as executed. They get their answers once another
// session has replaced it.
func (c *Caller) endUnknownSessions(opened message.SessionID) (reused bool) {
	for _, l := range []*list{&c.inFlight, &c.deferred} {
		for x := l.front; x != nil; {
			next := x.next
			switch order := x.req.Session.Compare(opened); {
			case order > 0:
				c.stats.Expired += uint64(len(x.ops))
				c.settle(x, &UnknownError{errSessionUnknown})
			case order == 0:
				reused = true
			}
			x = next
		}
	}
	return reused
}
