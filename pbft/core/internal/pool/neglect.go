package pool

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/patience"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file chooses the request that package patience times, and reports its verdict (spec T11).

// neglect is what that needs to know about the entered view.
type neglect struct {
	timed     Key
	reportAt  clock.Instant // zero if no request is timed
	abstains  bool          // this replica led the previous view, so it holds requests that their clients will send only later
	suspected bool
}

// CheckNeglect reports whether the wait has just come to exceed the patience for a term of the given length. It runs once
// per turn. If clients do not sign, a backup cannot pass their requests on, and so cannot blame the primary for them.
func (p *Pool) CheckNeglect(term clock.Duration) (suspect bool) {
	if p.cfg.Unsigned {
		return false
	}
	n, timeout := &p.neglect, p.peers.Timeout()
	p.judge.Advance(p.Now, p.position(), timeout)
	x := p.timedRequest()
	if x == nil {
		*n = neglect{abstains: n.abstains}
		p.judge.Rest()
		return false
	}
	p.timeRequest(x)
	p.judge.Blame(p.Primary(p.View()))
	if p.Primary(p.View()) == p.Self || p.Learner() {
		return false
	}
	limit, before := p.Patience(term), n.suspected
	p.reportTimed(x, p.judge.Wait() > limit/2)
	n.suspected = p.judge.Wait() > limit && !n.abstains
	return n.suspected && !before
}

// Neglect reports whether the wait still exceeds the patience, and how long it is.
func (p *Pool) Neglect() (suspected bool, wait clock.Duration) {
	return p.neglect.suspected, p.judge.Wait()
}

func (p *Pool) position() patience.Position {
	return patience.Position{Decided: uint64(p.peers.KnownDecided()), Finished: uint64(min(p.Applied(), p.High()-1)), Isolated: p.peers.Margin() < 0}
}

// timedRequest returns the request by which the primary is judged, or nil. A correct primary may hold a client that is over
// its share, so that client's requests are passed over (spec T12).
func (p *Pool) timedRequest() *pending {
	if p.ChangingView() {
		return nil
	}
	oldest := p.oldestCandidate(func(message.PublicKey) bool { return false })
	if oldest == nil || !p.excuses(oldest) {
		return oldest
	}
	return p.oldestCandidate(p.mayBeHeld)
}

// excuse says since when a request has been the oldest candidate for timing.
type excuse struct {
	key      Key
	since    clock.Instant
	reported bool
}

// excuses reports whether a correct primary may still hold the oldest candidate. This replica reports it as overdue, which
// limits that time. Otherwise a faulty primary could censor one request of a busy client by serving its others.
func (p *Pool) excuses(x *pending) bool {
	e, timeout := &p.excuse, p.peers.Timeout()
	if e.key != x.key {
		*e = excuse{key: x.key, since: p.Now}
	}
	if !p.mayBeHeld(x.req.Client) {
		return false
	}
	waited := p.Now.Sub(e.since)
	if waited >= timeout/2 && !e.reported && x != p.oldest() { // the reminder reports the oldest of all
		p.Post.Send(p.Primary(p.View()), x.asOverdue())
		e.reported = true
	}
	return waited < timeout+p.holdMax()
}

// oldestCandidate returns the oldest obligation that came from its client, or is another backup's own and overdue, or nil. A
// faulty member could put any number of other requests ahead of those. It leaves out the clients that skip selects.
func (p *Pool) oldestCandidate(skip func(message.PublicKey) bool) *pending {
	oldest := p.fromClients.first
	for oldest != nil {
		later := oldest.later
		if !skip(oldest.req.Client) && !p.expire(oldest) {
			break
		}
		oldest = later
	}
	for _, o := range p.overdue {
		x := p.items[o.key]
		if x == nil || x.age == nil || !p.ofBackup(&x.req) || skip(x.req.Client) || p.expire(x) {
			continue
		}
		if oldest == nil || x.arrived.Before(oldest.arrived) {
			oldest = x
		}
	}
	return oldest
}

func (p *Pool) ofBackup(r *message.Request) bool {
	i := p.Members.IndexOfKey(r.Client)
	return i >= 0 && i != p.Primary(p.View())
}

// timeRequest makes x the timed request, unless it is. A request that may have been kept from the primary begins a new
// wait. That is another member's, or one that still waits for this replica's limit on forwarding.
func (p *Pool) timeRequest(x *pending) {
	n, timeout := &p.neglect, p.peers.Timeout()
	if x.key == n.timed && !n.reportAt.IsZero() {
		return
	}
	if !x.direct || x.forwarded.IsZero() && len(p.toForward) > 0 {
		p.judge.Rest()
	}
	p.judge.Time(x.stamp, timeout)
	n.timed, n.reportAt = x.key, p.Now.Add(timeout/2)
}

// reportTimed reports the timed request as overdue, unless the reminder does (spec T9). No client broadcasts this
// replica's own request, so the replica does that when it becomes urgent.
func (p *Pool) reportTimed(x *pending, urgent bool) {
	if !p.Due(p.neglect.reportAt) || x.block != 0 {
		return
	}
	pausedTo := p.Now.Add(p.reminderPause(&x.req))
	switch toAll := urgent && p.ownRequest(&x.req); {
	case toAll && !p.Now.Before(p.reminder.pausedTo):
		p.Post.Broadcast(x.asOverdue())
		p.reminder.pausedTo = pausedTo
	case !toAll && x != p.oldest():
		p.Post.Send(p.Primary(p.View()), x.asOverdue())
	default:
		return
	}
	p.neglect.reportAt = pausedTo.Add(p.peers.Timeout() / 2) // the reminder has its turn in between
}

// Patience returns the longest wait that the primary of the target view may cause.
func (p *Pool) Patience(term clock.Duration) clock.Duration {
	return p.judge.Patience(p.Primary(p.Target()), p.Primary(p.Target()+1), p.peers.Timeout(), term)
}

// Depose records that the primary of the target view has been deposed, and reports whether it leaves a backlog.
func (p *Pool) Depose(term clock.Duration) (backlog bool) {
	return p.judge.Depose(p.Primary(p.Target()), p.peers.Timeout(), term)
}
