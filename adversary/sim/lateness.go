package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks when a correct client may complain, and when it must (T13).

// Constants of T13 for a client.
const (
	clientFloor    = 2 * caller.RetryMin
	latenessSlack  = clock.Millisecond // for rounding, and for the handshakes of links that are up at once
	requestHead    = 136               // what a client adds to an operation for its request, signature and length
	unknownLatency = 3600 * clock.Second
)

// lateness bounds the lateness of a client process from above and from below. All times are those of World.elapsed.
type lateness struct {
	sent    []sentCall // the outstanding calls, oldest first
	bytes   int        // of the largest request
	calls   int        // the most that were outstanding or queued
	heard   []uint64   // by replica, the time of its last reply or answer to a ping
	told    int        // the members that have got a complaint in this turn
	counted clock.Duration

	began           clock.Duration // of this primary's view
	former, latency span           // under the previous primary, and under this one; zero if nothing is known
	answered        bool           // a reply has ended a call under this primary
	pinged          bool           // the client has asked for a sign of life under this primary
	unheard         clock.Duration // for how long it has certainly been late without that, and without hearing f+1 members
	pause, quietTo  clock.Duration // after its last complaint about this primary

	most, least clock.Duration // least counts only the wait of the oldest call, since oldestAt
	oldestAt    clock.Duration
}

type sentCall struct {
	call *caller.Call
	at   clock.Duration
}

type span struct{ least, most clock.Duration }

// knowsPrimary reports whether the model follows the client's primaries, which it does only in the first epoch.
func (c *simClient) knowsPrimary() bool { return len(c.w.sc.Changes) == 0 }

// knowsOldest reports whether it also knows which call the client times. That is none of an evicted session, and none
// while the oldest number is kept for a proof.
func (c *simClient) knowsOldest() bool {
	return c.knowsPrimary() && !c.mayLoseSession() && !c.w.sc.Proofs
}

// allowance returns the bounds of the time for which a request may wait before it is late.
func (c *simClient) allowance() span {
	l := &c.lateness
	switch {
	case !c.knowsOldest():
		return span{clientFloor / 8, unknownLatency}
	case l.former.most == 0:
		backlog := clientFloor * clock.Duration(l.calls*max(c.w.sc.Bundle, 1)) / 1024
		return span{clientFloor, max(clientFloor, backlog) + clock.Duration(max(l.bytes-1024, 0))*clock.Second/256}
	}
	return span{2*l.former.least + clientFloor/8, 2*l.former.most + clientFloor/8}
}

// countLateness must be called before each change of c.lateness.
func (c *simClient) countLateness() {
	l, now := &c.lateness, c.w.elapsed()
	l.calls = max(l.calls, len(c.open)+len(c.reading.open))
	from := l.counted
	l.counted = now
	if now == from {
		return
	}
	allowance, since := c.allowance(), now
	if len(l.sent) > 0 {
		since = max(l.sent[0].at, l.began)
	}
	lateAt := max(min(since+allowance.least, now), from)
	l.most = max(l.most-(lateAt-from)/8, 0)
	if lateAt == now {
		return
	}
	heard := clock.Duration(reachedByWeak(c.model().powers, -1, func(r int) uint64 { return l.heard[r] }))
	countsTo := min(now, heard+clientFloor/2)
	if !c.knowsPrimary() { // the members that were heard may be those of an earlier epoch
		countsTo = now
	}
	l.most = min(l.most+max(countsTo-lateAt, 0), clientFloor)
	lateBy := max(since+allowance.most+latenessSlack, l.oldestAt, l.quietTo)
	switch {
	case heard > lateBy:
		l.least += max(countsTo-from, 0)
	case !l.pinged:
		l.unheard = now - lateBy
	}
}

// noteSent records a call that the client has signed.
func (c *simClient) noteSent(x *caller.Call) {
	c.noteEnded(x)
	l := &c.lateness
	l.sent = append(l.sent, sentCall{x, l.counted})
	l.bytes = max(l.bytes, requestHead+len(x.Request().Op))
}

// noteEnded records that a call is not outstanding.
func (c *simClient) noteEnded(x *caller.Call) {
	c.countLateness()
	l := &c.lateness
	i := slices.IndexFunc(l.sent, func(s sentCall) bool { return s.call == x })
	if i < 0 {
		return
	}
	l.answered = l.answered || c.reply != nil && c.reply.Request == x.Digest()
	l.sent = slices.Delete(l.sent, i, i+1)
	if i == 0 {
		l.least = 0
		l.oldestAt = l.counted
	}
}

func (c *simClient) noteHeard(from message.ReplicaID) {
	c.countLateness()
	c.lateness.heard[from] = uint64(c.w.elapsed())
}

// noteLatency records a reply, which may be the one by which the client measures a call.
func (l *lateness) noteLatency(r *message.Reply) {
	i := slices.IndexFunc(l.sent, func(s sentCall) bool { return s.call.Digest() == r.Request })
	if i < 0 {
		return
	}
	age := l.counted - max(l.sent[i].at, l.began)
	if l.latency.most == 0 {
		l.latency.least = age
	}
	l.latency = span{min(l.latency.least, age), max(l.latency.most, age, 1)}
}

// notePrimary records that f+1 members have reported a view of another primary.
func (c *simClient) notePrimary() {
	if !c.knowsPrimary() {
		return
	}
	c.countLateness()
	l := &c.lateness
	switch {
	case !c.targets.confirmed: // that primary may have led all along
	case l.answered && l.latency.least > 0:
		l.former = l.latency
	case l.latency.most > 0: // the client may have measured nothing
		l.former = span{0, unknownLatency}
	}
	if len(l.sent) > 0 && c.targets.confirmed {
		age := l.counted - l.sent[0].at
		l.former = span{max(l.former.least, age), max(l.former.most, age)}
	}
	*l = lateness{sent: l.sent, bytes: l.bytes, calls: l.calls, heard: l.heard, counted: l.counted, began: l.counted, former: l.former}
}

// checkLateness ends a turn. It returns a violation in the client's complaint or in the lack of one, or "".
func (c *simClient) checkLateness() string {
	c.countLateness()
	l := &c.lateness
	told := l.told
	l.told = 0
	switch {
	case told == 0 && l.least > clientFloor+latenessSlack:
		return fmt.Sprintf("does not complain, although it has been late for %v and has heard f+1 members meanwhile", l.least)
	case told == 0 && !l.pinged && l.unheard > clientFloor:
		return fmt.Sprintf("does not ping the members, although it has been late for %v", l.unheard)
	case told == 0:
		return ""
	case told != c.epochs.Members().Len():
		return fmt.Sprintf("sends a PREFER that changes nothing to %d of %d members", told, c.epochs.Members().Len())
	case l.most < clientFloor-latenessSlack:
		return fmt.Sprintf("complains after a lateness of at most %v", l.most)
	case c.knowsPrimary() && l.counted < l.quietTo:
		return fmt.Sprintf("complains again %v before the end of a pause of %v", l.quietTo-l.counted, l.pause)
	}
	c.w.Sometimes(clientComplained, true)
	l.pause = 2 * max(l.pause, clientFloor)
	l.quietTo = l.counted + l.pause
	l.least = 0
	return ""
}
