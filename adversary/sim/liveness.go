package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// liveness checks that the cluster recovers promptly (I13).
//
// The time limit of a run must allow for all of its work under its worst faults, so a stall of a hundred timeouts fits
// into it. Two tighter bounds therefore apply whenever the links work:
//
//   - A quorum of correct voters that are up to date decides another block within a few timeouts, plus a few for
//     each member that cannot lead (checkDecides).
//   - A correct replica that lacks decided blocks gets them within a few timeouts, plus the time that its links and
//     disk need for them or for a snapshot (catchup.go).
//
// Both begin again with each fault that hits a correct replica: a lost or late message, a slow sync, a pause, a crash or
// a restart, but not the restart that installs a snapshot. A replica with a wrong estimate must not extend its own
// bound, so the length of a timeout comes from timeoutModel. docs/internals/simulator.md lists what they leave out.
type liveness struct {
	checked     clock.Duration // the time of the last check
	disturbedTo clock.Duration // the end of the last fault
	model       timeoutModel
	proposed    message.Seq // the highest block that a correct replica has logged
	stall       stall
	lags        []lag // by process
}

// stall is the time for which a quorum has owed a decision.
type stall struct {
	after   message.Seq // the last decided block
	lasted  clock.Duration
	waited  timeouts
	claimed timeouts // the part in which a faulty member claimed to be pulling inherited blocks
}

// These are the parts of the bound on a stall.
const (
	// stallTimeouts is for a request to reach all members (spec T9), for the view change that restores mute voters, and
	// for the next view's first decision.
	stallTimeouts = 4
	// turnTimeouts is the turn of a primary that decides nothing: it sends its NEW-VIEW late, shows a block to a single
	// replica, and lets the progress timers fire.
	turnTimeouts = 3
)

func newLiveness(w *World) liveness {
	cfg := w.hosts[0].config()
	return liveness{model: timeoutModel{floor: cfg.TimeoutFloor, cap: cfg.TimeoutCap}, lags: make([]lag, len(w.hosts))}
}

// disturb begins both bounds again after the given time.
func (w *World) disturb(d clock.Duration) {
	w.liveness.disturbedTo = max(w.liveness.disturbedTo, w.elapsed()+d)
}

// disturbLink is called when a link loses a message, or delivers it late after the given time. The links of a lagging
// replica are no excuse for a quorum of the others.
func (w *World) disturbLink(from, to int, d clock.Duration) {
	if max(from, to) >= len(w.hosts) || !w.hosts[from].available() || !w.hosts[to].available() {
		return
	}
	for _, h := range [...]*host{w.hosts[to], w.hosts[from]} {
		if h.app.seq < w.liveness.stall.after {
			h.impairedTo = max(h.impairedTo, w.elapsed()+d)
			return
		}
	}
	w.disturb(d)
}

// impaired reports whether a link of the replica may still be faulty. Only the next message on it would show that.
func (h *host) impaired() bool { return h.w.elapsed() < h.impairedTo+floor }

// noteStartOrStop is called when a process starts or ends.
func (h *host) noteStartOrStop() {
	if !h.faulty && !h.states.installing {
		h.w.disturb(0)
	}
}

// checkLiveness is called after each event.
func (w *World) checkLiveness() {
	l := &w.liveness
	passed := w.elapsed() - l.checked
	if passed < stallCheck || w.sc.Beyond {
		return
	}
	for _, c := range w.clients {
		c.checkRetries()
	}
	disturbed := l.checked <= l.disturbedTo || w.runsMistake()
	impaired := disturbed || slices.ContainsFunc(w.hosts, func(h *host) bool { return l.checked <= h.impairedTo })
	l.checked = w.elapsed()
	if impaired || w.quorumAwaitsSnapshot() {
		l.model.noteOutage(w)
	}
	if disturbed {
		l.stall = stall{after: w.executedTop()}
	} else {
		w.checkDecides(passed)
	}
	if impaired {
		clear(l.lags)
		return
	}
	for _, h := range w.hosts {
		if !h.running() {
			continue
		}
		if h.core.Newcomer() && !w.quorumRuns() { // it takes no part until a quorum has answered (spec R6)
			l.lags[h.at] = lag{}
			continue
		}
		l.lags[h.at].check(h, passed)
	}
}

// runsMistake reports whether an application bug has taken effect, and a correct replica still awaits the fix.
func (w *World) runsMistake() bool {
	return w.mistaken && slices.ContainsFunc(w.hosts, func(h *host) bool {
		return h.available() && (h.app.mistake > 0 || h.fix.again < w.fixedAgain)
	})
}

// running reports whether a replica is correct, connected and up.
func (h *host) running() bool { return h.available() && h.core != nil }

// quorumRuns reports whether a quorum of correct voters is up, or only restarts from a download.
func (w *World) quorumRuns() bool {
	e := w.newestEpoch()
	return e.powerIf(func(r int) bool { return w.hosts[r].running() || w.hosts[r].states.installing }) >= e.quorum()
}

// executedTop returns the highest block that a running replica has executed.
func (w *World) executedTop() (top message.Seq) {
	for _, h := range w.hosts {
		if h.running() {
			top = max(top, h.app.seq)
		}
	}
	return top
}

// newestEpoch returns the last epoch that a running replica has reached.
func (w *World) newestEpoch() *epochModel {
	var newest message.Epoch
	for _, h := range w.hosts {
		if h.running() {
			newest = max(newest, h.epoch())
		}
	}
	return w.oracle.epochs[newest]
}

// checkDecides checks the bound on a stall.
func (w *World) checkDecides(passed clock.Duration) {
	s := &w.liveness.stall
	e := w.newestEpoch()
	top := w.executedTop()
	level := func(r int) bool { return w.hosts[r].running() && w.hosts[r].app.seq == top && !w.hosts[r].impaired() }
	anyVoter := func(holds func(*host) bool) bool {
		return slices.ContainsFunc(e.Voters, func(r int) bool { return level(r) && holds(w.hosts[r]) })
	}
	if top != s.after || e.powerIf(level) < e.quorum() || !anyVoter((*host).awaitsDecision) {
		*s = stall{after: top}
		return
	}
	s.lasted += passed
	if anyVoter((*host).warmsUp) {
		return
	}
	var timeout clock.Duration
	var unable timeouts // the voters that cannot lead
	for _, r := range e.Voters {
		if level(r) {
			timeout = max(timeout, w.hosts[r].justifiedTimeout())
		}
		if !level(r) || w.sc.lists(message.ReplicaID(r)) {
			unable++
		}
	}
	step := inTimeouts(passed, timeout)
	s.waited += step
	if anyVoter((*host).mustBelieveLack) {
		s.claimed += step
	}

	undecided := int(max(w.liveness.proposed, top) - top)
	most := stallTimeouts + unable*turnTimeouts + w.pullBound(undecided+1, timeout) + min(s.claimed, w.sc.turnBound()*unable)
	if s.waited > most {
		w.fail("I13", fmt.Sprintf("a quorum of correct replicas with all blocks has decided nothing for %v on working links, which is more than %.0f timeouts: %s", s.lasted, most, w.describeProgress()))
	}
}

// awaitsDecision reports whether a replica has an obligation that the others can learn of (spec T1, X6).
func (h *host) awaitsDecision() bool {
	x := h.w.oracle.received[h.at]
	s := h.core.Progress()
	return s.Pending > 0 && !h.w.sc.Unsigned || x.awaitsBlock(s.Decided.Seq) || s.Decided.Seq < h.core.End()
}

// warmsUp reports whether a replica may still allow its primary the warm-up after a term (spec T1).
func (h *host) warmsUp() bool { return h.now().Before(h.w.oracle.received[h.at].term.warmTo) }

// mustBelieveLack reports whether a member that is faulty, or has a faulty link, reports that it lacks inherited blocks,
// and the replica would see the same if it were the last primary's victim. The timers then wait for up to a term (spec
// T1, V6).
func (h *host) mustBelieveLack() bool {
	x := h.w.oracle.received[h.at]
	target := x.target(h)
	primary := int(x.epoch.primary(target))
	faulty := func(r int) bool { return (h.w.hosts[r].faulty || h.w.hosts[r].impaired()) && x.mayAnswer(h, r) }
	if target != x.state.View {
		higher := func(r message.Rank) bool { return r.Compare(x.newViews.reports[primary]) > 0 }
		return faulty(primary) && x.changes[primary] == target && slices.ContainsFunc(x.newViews.reports, higher)
	}
	claims := func(r int) bool { return faulty(r) && x.reportsLack(h, r) }
	return claims(primary) || slices.ContainsFunc(x.epoch.Voters, claims) && x.muteMayCollude(h)
}

// muteMayCollude reports whether there are mute voters, and they could all be faulty along with the last primary.
func (x *received) muteMayCollude(h *host) bool {
	last := int(x.epoch.primary(x.baseView))
	return x.otherVoters(h, x.reportsMute) > 0 && x.epoch.powerIf(func(r int) bool { return x.reportsMute(r) || r == last }) < x.epoch.weak()
}
