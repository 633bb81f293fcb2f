package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// This file checks that timers fire (I20). The protocol has several ways out of most stalls, so a run usually ends in time
// although one of its timers is broken. T1, T8, T9, T11, T13 and the retransmission of votes have files of their own.

// wait is the time for which a timer has certainly run without firing.
type wait struct{ lasted, bound clock.Duration }

// overdue adds the time since the last check if the timer runs, and reports whether it has outlasted its bound. A timer keeps the
// longest bound that it has had.
func (w *wait) overdue(runs bool, gap, bound clock.Duration) bool {
	if !runs {
		*w = wait{}
		return false
	}
	w.lasted += gap
	w.bound = max(w.bound, bound)
	return w.lasted > w.bound
}

// timers is the state of the checks of a core since it last started or began an epoch.
type timers struct {
	checked clock.Instant
	target  message.View
	decided message.Seq
	backoff int

	newView, repeat, mute, resign, calm, ping wait

	absent    message.MemberSet // the primaries of the views that the replica has waited for in vain since it last entered one
	since     clock.Instant     // when it set its target
	mustRaise bool              // they are a weak quorum
}

// checkTimers returns a violation if a timer of the core is overdue, or "".
func (x *received) checkTimers(o *oracle, h *host, out *core.Output) string {
	t, now := &x.timers, h.now()
	x.restartTimers(h, out)
	gap := min(now.Sub(t.checked), gapMost)
	if gap < checkInterval || h.core.Newcomer() || !x.epoch.votes(h.id) || len(x.epoch.Voters) == 1 {
		return ""
	}
	t.checked = now
	s := h.core.Progress()
	if s.Backoff != t.backoff || s.Decided.Seq != t.decided {
		t.calm = wait{}
	}
	t.backoff = s.Backoff
	t.decided = s.Decided.Seq

	timeout, entered := max(s.Timeout, x.repeats.longestTimeout), t.target == x.state.View
	primary := int(x.epoch.primary(t.target))
	knowsMute := x.otherVoters(h, func(r int) bool { return r != primary && x.reportsMute(r) }) > 0
	idle := s.Pending == 0 && !x.awaitsBlock(s.Decided.Seq) && s.Decided.Seq >= h.core.End()
	switch {
	case t.newView.overdue(!entered && x.awaitsNewView(h), gap, 2*timeout+o.grace):
		return fmt.Sprintf("has waited %v for the NEW-VIEW of view %d, but does not suspect its primary (V6)", t.newView.lasted, t.target)
	case t.repeat.overdue(s.Suspected, gap, timeout+o.grace):
		return fmt.Sprintf("has not repeated its SUSPECT for view %d for %v (S3)", t.target, t.repeat.lasted)
	case t.mute.overdue(entered && knowsMute && !h.leads(t.target), gap, max(x.term.least, termTimeouts*timeout)+graceTimeouts*timeout+o.grace):
		return fmt.Sprintf("has known of a mute voter for %v, but does not suspect the primary (R2)", t.mute.lasted)
	case t.resign.overdue(entered && x.handover.owed && h.leads(t.target), gap, timeout/2+o.grace):
		return fmt.Sprintf("still leads view %d, %v after it began to stop (V8)", t.target, t.resign.lasted)
	case t.calm.overdue(entered && idle && s.Backoff > 0, gap, 2*max(decreaseAfter, timeout)+o.grace):
		return fmt.Sprintf("keeps %d doublings of its timeout after %v without load (T3)", s.Backoff, t.calm.lasted)
	case t.ping.overdue(true, gap, floor+o.grace):
		return fmt.Sprintf("has sent no ping for %v (T2)", t.ping.lasted)
	case t.mustRaise && s.Backoff == 0 && o.w.sc.Cap > floor:
		return "keeps its timeout, although the views of f+1 primaries have failed in a row (T3)"
	}
	t.mustRaise = false
	return ""
}

// restartTimers restarts the waits for what an output has done.
func (x *received) restartTimers(h *host, out *core.Output) {
	t := &x.timers
	if target := x.target(h); target != t.target {
		t.countFailure(x, h)
		*t = timers{checked: t.checked, target: target, ping: t.ping, absent: t.absent, since: h.now(), mustRaise: t.mustRaise}
	}
	if t.target == x.state.View {
		t.absent = message.MemberSet{}
		t.newView = wait{}
	}
	if signsSuspect(out, t.target) {
		t.newView = wait{}
		t.repeat = wait{}
		t.mute = wait{}
	}
	if slices.ContainsFunc(out.Send, isPing) {
		t.ping = wait{}
	}
}

// countFailure records that the replica leaves its target view. That view has certainly failed if the replica has waited for
// it without entering it, and was not far behind (T3).
func (t *timers) countFailure(x *received, h *host) {
	if x.state.View >= t.target || t.since.IsZero() || h.now().Sub(t.since) < floor || x.farBehind(h) {
		return
	}
	t.absent.Add(int(x.epoch.primary(t.target)))
	t.mustRaise = x.epoch.powerIf(t.absent.Has) >= x.epoch.weak()
}

// awaitsNewView reports whether a quorum has asked for the target view, and its primary cannot be pulling blocks (V6).
func (x *received) awaitsNewView(h *host) bool {
	target := x.target(h)
	primary := x.epoch.primary(target)
	higher := func(r message.Rank) bool { return r.Compare(x.newViews.reports[primary]) > 0 }
	mayPull := x.changes[primary] == target && slices.ContainsFunc(x.newViews.reports, higher) && x.term.least > termTimeouts*floor
	return !mayPull && x.epoch.powerIf(func(r int) bool { return x.directChanges[r] >= target }) >= x.epoch.quorum()
}

// peerTimers is the state of the checks of state transfer, for one link.
type peerTimers struct{ holds, votes, question wait }

// The intervals at which state transfer repeats its messages (spec C3, C7).
const (
	holdsEvery     = 30 * clock.Second
	holdsEverySoon = clock.Second // to a member that needs a snapshot
	votesEvery     = 5 * clock.Second
	questionsEvery = 2 * clock.Second
)

// checkTransferTimers checks that a correct replica repeats the messages of state transfer that a member still needs.
func (o *oracle) checkTransferTimers(h *host, out *transfer.Output) {
	d, now := &h.states.download, h.now()
	for _, m := range out.Send {
		t := &d.sources[m.To].timers
		switch m.Msg.Kind() {
		case message.KindHolds:
			t.holds = wait{}
		case message.KindSnapshot:
			t.votes = wait{}
		case message.KindFetch:
			t.question = wait{}
		}
	}
	gap := min(now.Sub(d.checked), gapMost)
	if gap < checkInterval || h.faulty {
		return
	}
	d.checked = now
	for r := range d.sources {
		if s := &d.sources[r]; s.linked && !o.w.hosts[r].faulty {
			if what := o.overdueMessage(h, r, gap); what != "" {
				o.w.fail("C7", fmt.Sprintf("replica %d does not repeat its %s to replica %d", h.at, what, r))
			}
		}
	}
}

// overdueMessage names a message that the replica should have sent to a member again, or returns "".
func (o *oracle) overdueMessage(h *host, r int, gap clock.Duration) string {
	d := &h.states.download
	s := &d.sources[r]
	every := holdsEvery
	if s.stable+1 < h.states.holds.First && o.received[h.at].answers(h, r) {
		every = holdsEverySoon
	} else {
		s.timers.holds.bound = every + o.grace
	}
	needsVote := func(k *stateFile) bool {
		certified := func(c message.SnapshotCert) bool { return c.Epoch == h.epoch() && c.Seq >= k.Point.Seq }
		return k.votedIn == (voteTime{h.life, h.epoch()}) && !slices.ContainsFunc(s.holds.Snapshots, certified)
	}
	questioned := func(c message.SnapshotCert) bool {
		return c.Seq > h.core.Marks().Low && c.Epoch == h.epoch() && d.asked[c.Seq] && !d.received[c.Seq] && c.Root != h.states.trusted
	}
	switch {
	case s.timers.holds.overdue(h.states.holds.First > 1, gap, every+floor+o.grace):
		return "HOLDS"
	case s.timers.votes.overdue(slices.ContainsFunc(h.states.files, needsVote), gap, votesEvery+o.grace):
		return "vote for a snapshot"
	case s.timers.question.overdue(h.needsSnapshot() && slices.ContainsFunc(s.holds.Snapshots, questioned), gap, 2*questionsEvery+o.grace):
		return "question for the certificate of a checkpoint"
	}
	return ""
}

// voteTime is the process and the epoch in which a replica has signed a vote for a snapshot.
type voteTime struct {
	life  int
	epoch message.Epoch
}

// checkAsleep gives the client a turn that it has not asked for. If it then sends a request, one of its timers was not set.
func (c *simClient) checkAsleep() {
	before := c.user.sentAt
	c.turn()
	if c.user.sentAt != before {
		c.w.fail("X2", fmt.Sprintf("client %d had a request to send, but no timer that would have sent it", c.id))
	}
}

// checkRetries checks that a client does not fall silent while it has requests without an outcome.
func (c *simClient) checkRetries() {
	l := &c.lateness
	if len(l.sent) == 0 {
		return
	}
	if silent := c.w.elapsed() - max(c.user.sentAt, l.oldestAt); silent > 3*retryMax {
		c.w.fail("X2", fmt.Sprintf("client %d has waited %v for a result, and has not sent its request again", c.id, silent))
	}
}
