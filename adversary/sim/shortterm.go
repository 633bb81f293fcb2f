package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks both sides of a short term: when a complaint may end a view, and when it must (T13).

// Constants of T13.
const (
	termQueues = 256
	queueFree  = floor / 16 // a queue up to this does not lengthen a term
	queueMost  = floor / 3
)

// shortTerm is what a replica has heard about its target view. All instants are on the replica's clock.
type shortTerm struct {
	view message.View

	// The term begins when a quorum has asked for the view, or it is entered. A replica may ignore the VIEW-CHANGEs that
	// others pass on, so these are the earliest and the latest beginning. Each is zero until then.
	began, beganBy clock.Instant

	// The replica's own broadcast may be a complaint, or only a reminder (T9). A complaint of others is certain.
	first, last clock.Instant // of the possible complaints
	certainAt   clock.Instant // the first certain one

	least, most clock.Duration // bounds of the timeout in this view
	overAt      clock.Instant  // since when the primary must hand over, or zero
	members     complainants
	earlier     earlierTerms
	queue       queueBound
}

// complainants bounds the set of members whose reports have counted in a view.
type complainants struct{ certain, possible message.MemberSet }

// earlierTerms is what the views that a replica has left mean for its target view.
type earlierTerms struct {
	resting complainants // of the last entered view
	spared  bool         // the last view has certainly ended without a deposition

	// After a term that its queue has lengthened, the views up to owedTo may last as long.
	owed   clock.Duration
	owedTo message.View

	early map[message.ReplicaID]bool // the members whose last turns may have ended early
}

// queueBound bounds q from above. No average of the blocks' times exceeds the longest one.
type queueBound struct {
	former  clock.Duration // as of the last view that was left
	entered message.View   // after the last output
	waiting []blockSeen    // the blocks that are not decided
	longest clock.Duration
	timed   bool // the view has certainly had a block to time
}

type blockSeen struct {
	seq message.Seq
	at  clock.Instant
}

// heeds reports whether the replica may take a complaint to concern its target view, and whether it certainly does.
func (x *received) heeds(h *host) (may, must bool) {
	s := &x.short
	settled := func(began clock.Instant) bool { return !began.IsZero() && h.now().Sub(began) >= floor }
	hasTerm := x.epoch.votes(h.id) && x.epoch.primary(s.view) != x.epoch.primary(s.view+1)
	return hasTerm && settled(s.began), hasTerm && settled(s.beganBy)
}

func (s *shortTerm) onComplaint(now clock.Instant, certain bool) {
	s.first = cmp.Or(s.first, now)
	s.last = now
	if certain {
		s.certainAt = cmp.Or(s.certainAt, now)
	}
}

// noteComplaint records a message that the core is about to get, if it is a complaint.
func (x *received) noteComplaint(h *host, v message.Verified) {
	current := v.Epoch() == x.epoch.number
	if !v.FromClient() {
		x.noteOverdue(h, v.From(), v.Message(), current)
		return
	}
	if v.Message().Kind() != message.KindPrefer {
		return
	}
	may, must := x.heeds(h)
	h.w.Sometimes(complaintEarly, !may)
	if may {
		x.short.onComplaint(h.now(), must && current)
	}
}

// noteOwnComplaint records the complaint that an output may have.
func (x *received) noteOwnComplaint(h *host, out *core.Output) {
	for _, s := range out.Send {
		if s.All {
			x.noteOverdue(h, h.id, s.Msg, false)
		}
	}
}

// noteOverdue records a member's report of a request that it has submitted. A backup takes that for a complaint, unless the
// member has complained about the previous view, or the backup's execution lags.
func (x *received) noteOverdue(h *host, from message.ReplicaID, msg message.Message, certain bool) {
	m, ok := msg.(*message.Requests)
	if !ok || !m.Overdue || len(m.List) == 0 || m.List[0].Client != h.w.hosts[from].signer.Public() {
		return
	}
	s, status := &x.short, h.core.Progress()
	_, statement := m.List[0].Statement()
	may, must := x.heeds(h)
	if !may || statement || m.List[0].EpochBound() || s.earlier.resting.certain.Has(int(from)) {
		return
	}
	certain = certain && must && !s.earlier.resting.possible.Has(int(from)) && status.Applied >= status.Decided.Seq
	s.members.possible.Add(int(from))
	if certain {
		s.members.certain.Add(int(from))
	}
	if x.epoch.primary(s.view) != h.id {
		s.onComplaint(h.now(), certain)
	}
}

// mayBeOver reports whether the short term may have ended, at least so long ago.
func (s *shortTerm) mayBeOver(h *host, ago clock.Duration) bool {
	length, then := termTimeouts*s.least, h.now().Add(-ago)
	return !s.first.IsZero() && length < h.w.sc.term() && then.Sub(s.began) >= length && !then.Before(s.first)
}

// latestEnd returns when the short term has certainly ended, or zero if it need not end.
func (s *shortTerm) latestEnd(h *host) clock.Instant {
	length := max(termTimeouts*s.most, s.queue.length(), s.owed())
	if !s.binds(h) || length >= h.w.sc.term() {
		return clock.Instant{}
	}
	return s.beganBy.Add(max(length, s.certainAt.Sub(s.beganBy)))
}

func (s *shortTerm) owed() clock.Duration {
	if s.view > s.earlier.owedTo {
		return 0
	}
	return s.earlier.owed
}

// mayResign reports whether the primary of a view may hand over for a complaint.
func (s *shortTerm) mayResign(h *host, v message.View) bool {
	return v == s.view && s.mayBeOver(h, 0)
}

// maySuspect reports whether a backup may suspect a view for a complaint.
func (s *shortTerm) maySuspect(h *host, v message.View) bool {
	return v == s.view && s.mayBeOver(h, s.least/2)
}

// binds reports whether the replica has a complaint that cannot have lapsed.
func (s *shortTerm) binds(h *host) bool {
	return !s.certainAt.IsZero() && h.now().Sub(s.first) < h.w.sc.term()+graceTimeouts*floor
}

// checkShortTerm ends an output, after the checks of the suspicions and resignations in it.
func (x *received) checkShortTerm(o *oracle, h *host, out *core.Output) {
	s, now, status := &x.short, h.now(), h.core.Progress()
	s.most = max(s.most, status.Timeout)
	if signsSuspect(out, s.view) && s.maySuspect(h, s.view) {
		o.w.Sometimes(shortTermSuspected, true)
		x.epoch.fullTerms[s.view] = true
	}
	moved := x.target(h) != s.view || x.state.View != s.queue.entered
	if moved && s.mayBeOver(h, -s.most/8) {
		x.term.warmTo = x.term.warmUpFrom(now) // T1
	}
	if x.target(h) != s.view {
		x.leaveShortTerm(h, &status)
	}
	s.queue.note(now, max(x.highestBody, x.highestHeader), &status)
	s.least = min(cmp.Or(s.least, o.w.sc.Cap), floor<<status.Backoff)
	x.directChanges[h.id] = x.changes[h.id]
	s.began = cmp.Or(s.began, x.beginsTerm(h, x.changes))
	s.beganBy = cmp.Or(s.beganBy, x.beginsTerm(h, x.directChanges))
	x.noteEarlyTurns(h)
	leads := s.view == x.state.View && h.leads(s.view)
	if what := x.checkShortEnd(h, out, leads); what != "" {
		o.w.fail("T13", fmt.Sprintf("replica %d (incarnation %d) %s", h.at, h.starts, what))
	}
	if !leads && !s.last.IsZero() && now.Sub(s.last) >= max(o.w.sc.term(), termTimeouts*s.most)+graceTimeouts*s.most {
		s.first = clock.Instant{} // all complaints have lapsed
		s.last = clock.Instant{}
		s.certainAt = clock.Instant{}
	}
}

// noteEarlyTurns allows a short term without a complaint, if a quorum of other members may have had short ones.
func (x *received) noteEarlyTurns(h *host) {
	s := &x.short
	early := func(r int) bool {
		return s.earlier.early[message.ReplicaID(r)] && message.ReplicaID(r) != x.epoch.primary(s.view)
	}
	if may, _ := x.heeds(h); may && x.epoch.powerIf(early) >= x.epoch.quorum() {
		s.onComplaint(h.now(), false)
	}
}

// beginsTerm returns the present time if the target view is entered or these VIEW-CHANGEs are a quorum for it, or zero.
func (x *received) beginsTerm(h *host, changes []message.View) clock.Instant {
	asked := func(r int) bool { return changes[r] >= x.short.view }
	if h.core.Newcomer() || x.short.view != x.state.View && x.epoch.powerIf(asked) < x.epoch.quorum() {
		return clock.Instant{}
	}
	return h.now()
}

// checkShortEnd returns a violation if the replica lets a view go on after its short term, or "".
func (x *received) checkShortEnd(h *host, out *core.Output, leads bool) string {
	s, now := &x.short, h.now()
	due := s.latestEnd(h)
	if due.IsZero() || x.suspects[h.id].next > s.view {
		return ""
	}
	if !leads {
		due = due.Add(s.most / 2)
	}
	switch {
	case !s.mayBeOver(h, 0) && out.Deadline.After(due):
		return fmt.Sprintf("sets its timer %v after the end of the short term of view %d", out.Deadline.Sub(due), s.view)
	case now.Before(due):
		return ""
	case !leads:
		return fmt.Sprintf("does not suspect view %d, %v after a complaint and %v into the term", s.view, now.Sub(s.certainAt), now.Sub(s.began))
	}
	s.overAt = cmp.Or(s.overAt, now)
	if now.Sub(s.overAt) >= s.most {
		return fmt.Sprintf("still leads view %d, %v after the end of its short term", s.view, now.Sub(due))
	}
	return ""
}

// leaveShortTerm begins the next target view.
func (x *received) leaveShortTerm(h *host, status *core.Status) {
	s, q, now := &x.short, &x.short.queue, h.now()
	next := s.earlier
	earned := min(now.Sub(s.began), q.length(), h.w.sc.term())
	if !s.first.IsZero() && earned > termTimeouts*s.least {
		next.owed = max(earned, s.owed())
		next.owedTo = s.view + message.View(len(x.epoch.Voters)) - 2
	}
	if next.early == nil {
		next.early = make(map[message.ReplicaID]bool)
	}
	whole := !s.beganBy.IsZero() && now.Sub(s.beganBy) >= h.w.sc.term()
	next.early[x.epoch.primary(s.view)] = !s.began.IsZero() && now.Sub(s.began) >= (termTimeouts-1)*floor && !whole
	entered := q.entered == s.view
	n, end := &x.requests.neglect, s.latestEnd(h)
	calm := entered && n.longest+now.Sub(n.turnAt) < floor // neither T1 nor half of the patience has passed
	next.spared = s.binds(h) && calm || !end.IsZero() && !now.Before(end)
	q.measure(now)
	switch {
	case entered:
		next.resting = s.members
		q.close()
	case x.state.View >= s.view && x.state.View < x.target(h): // a view was entered and left in one turn
		next.resting = complainants{possible: s.members.possible}
		q.former = queueMost
	}
	*s = shortTerm{view: x.target(h), most: status.Timeout, earlier: next, queue: queueBound{former: q.former}}
}

// length returns the longest term that the queue can earn.
func (q *queueBound) length() clock.Duration { return termQueues * (q.former - queueFree) }

// close updates q for an entered view. One that has failed without a block counts as the longest queue.
func (q *queueBound) close() {
	if !q.timed {
		q.longest = queueMost
	}
	q.former = max(min(q.longest, queueMost), q.former/2)
}

// note times the blocks of an entered view. The replica may also time one that it has seen and not accepted.
func (q *queueBound) note(now clock.Instant, seen message.Seq, s *core.Status) {
	q.entered = s.View
	q.measure(now)
	q.waiting = slices.DeleteFunc(q.waiting, func(b blockSeen) bool { return b.seq <= s.Decided.Seq })
	top := max(s.Tip.Seq, s.Base.Seq, seen)
	if s.View == s.Target && top > s.Decided.Seq && (len(q.waiting) == 0 || top > q.waiting[len(q.waiting)-1].seq) {
		q.waiting = append(q.waiting, blockSeen{top, now})
	}
	q.timed = q.timed || s.View == s.Target && s.Tip.Seq > max(s.Decided.Seq, s.Base.Seq)
}

func (q *queueBound) measure(now clock.Instant) {
	if len(q.waiting) > 0 {
		q.longest = max(q.longest, now.Sub(q.waiting[0].at))
	}
}
