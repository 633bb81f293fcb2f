package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// lostViews counts the views that correct primaries lose after the network has healed (I13). A view that has lasted for
// its term is not lost.
//
// That number is bounded in each epoch. Let B be the time that a view change and a transfer take. A correct primary
// keeps its view once timeouts are at least 2B, and 2B is below the cap (spec M3, Lemma 11). One view change may
// already be in progress. After the first f, each view that is lost to a short timeout doubles the timeout (T3), up to
// the cap. A view whose primary some replica lists does not count (V10), and neither does one of a stuck epoch (G9). Nor
// does the view of a primary that needs a snapshot while a Byzantine source can delay that for its whole turn (C7).
// Those waits have a bound of their own (see lag).
//
// A calm run has no faults, and so little load that the oldest request is decided within the minimum timeout. In a calm
// run no correct primary may lose its view.
type lostViews struct {
	countFrom clock.Duration // views lost earlier do not count
	allowed   int            // negative means unlimited
}

// settleTime is the time after the last fault in which lost views do not count, because messages from before are still
// arriving.
const settleTime = clock.Second

func newLostViews(sc *Scenario) lostViews {
	l := lostViews{countFrom: sc.lastFault() + settleTime, allowed: 1 + (sc.Replicas-1)/3 + doublings(floor, sc.Cap)}
	if sc.calm() {
		l.countFrom, l.allowed = 0, 0
	}
	for i := range sc.Rules {
		if sc.Rules[i].Always {
			l.allowed = -1 // the faults continue after Heal
		}
	}
	switch {
	case sc.Beyond:
		l.allowed = -1
	case 2*sc.backlogTime() > sc.Cap:
		l.allowed = -1 // under this load the oldest request waits longer than any timeout
	case sc.blockTime() > floor:
		l.allowed = -1 // after a decision, timeouts fall below the time that the next decision takes (T3)
	}
	return l
}

// doublings returns how often d must be doubled to reach most.
func doublings(d, most clock.Duration) (n int) {
	for ; d < most; d *= 2 {
		n++
	}
	return n
}

// lastFault returns the time at which the last fault ends. It ignores crashes, because a crash after an effect has no
// fixed time; see onRestart.
func (s *Scenario) lastFault() clock.Duration {
	t := s.Heal
	for i := range s.Pauses {
		t = max(t, s.Pauses[i].To)
	}
	for i := range s.Disks {
		t = max(t, s.Disks[i].To)
	}
	for i := range s.Cuts {
		t = max(t, s.Cuts[i].To)
	}
	for i := range s.Floods {
		t = max(t, s.Floods[i].To)
	}
	for i := range s.Pipes {
		t = max(t, s.Pipes[i].End)
	}
	return t
}

// calm reports whether a scenario has no faults and all outstanding requests are decided within the minimum timeout.
// Executing a block must also take less than that, because backups that have executed everything suspect a primary that
// keeps executing for a whole timeout (T1). Behaviours that only try to end views are no excuse for a
// lost one.
func (s *Scenario) calm() bool {
	if slices.ContainsFunc(s.Byzantine, func(l Liar) bool { return l.Behaviour != "cut-terms" && l.Behaviour != "regain-turn" }) {
		return false
	}
	faults := len(s.Twins) + len(s.Misled) + len(s.Lost) + len(s.Pipes) + len(s.Rules) + len(s.Cuts) + len(s.Crashes) + len(s.Pauses) + len(s.Disks) + len(s.Flips) + len(s.Mistakes) + len(s.Floods) + len(s.Changes)
	return faults == 0 && s.Heal == 0 && len(s.Clocks) == 0 && s.backlogTime() <= floor && s.ExecMax < floor
}

// backlogTime returns the maximum time needed to decide all outstanding requests, one block at a time.
func (s *Scenario) backlogTime() clock.Duration {
	return clock.Duration(s.Clients*s.Ahead+1) * s.blockTime()
}

// blockTime returns the maximum time needed to decide one block. It excludes execution, because a slow application does
// not cause a view change (spec T1).
func (s *Scenario) blockTime() clock.Duration {
	return 4 * (s.Links.DelayMax + s.SyncMax + s.TurnMax)
}

// onViewLeft counts a view that a correct replica leaves, if its primary is correct and all correct replicas are
// running.
func (o *oracle) onViewLeft(h *host, old, w message.View) {
	l, world, e := &o.lostViews, o.w, o.received[h.at].epoch
	primary := world.hosts[e.primary(old)]
	if h == primary && h.endedTerm(old) {
		e.fullTerms[old] = true
		h.markHandover()
	}
	if l.allowed < 0 || e.fullTerms[old] || world.elapsed() < l.countFrom || h.lost || primary.faulty || primary.lost || e.lostViews[old] {
		return
	}
	if world.sc.lists(primary.id) || l.allowed > 0 && len(world.sc.Byzantine) > 0 && primary.needsSnapshot() {
		return
	}
	for _, x := range world.hosts {
		if x.core == nil && x.available() {
			return
		}
	}
	if world.stuck(e) {
		return
	}
	e.lostViews[old] = true
	if len(e.lostViews) > l.allowed {
		world.fail("I13", fmt.Sprintf("replica %d leaves view %d for view %d, so correct primaries have lost %d views on a healthy network", h.at, old, w, len(e.lostViews)))
	}
}

// stuck reports whether an epoch lacks a quorum of correct voters, because some need a snapshot to reach its root. They
// may have to wait for a trial, and no primary can decide a block meanwhile (spec G9).
func (w *World) stuck(e *epochModel) bool {
	correct := e.powerIf(func(r int) bool { return w.hosts[r].available() })
	waiting := e.powerIf(func(r int) bool { return w.hosts[r].app.seq < e.root.Seq && w.hosts[r].needsSnapshot() })
	return waiting > 0 && correct-waiting < e.quorum()
}

// endedTerm reports whether the replica has just left a view at the end of its term. checkLeave verifies that reason.
func (h *host) endedTerm(v message.View) bool {
	short := h.w.oracle.received[h.at].short.mayResign(h, v)
	h.w.Sometimes(shortTermEnded, short)
	return short || slices.ContainsFunc(h.core.Left(), func(l core.Left) bool { return l.View == v && l.Cause == core.CauseTerm })
}

// onOverstayed notes that a view's term and grace may have passed at a backup. Unless the run is calm, that can happen
// to a correct primary, whose timeout may be longer or whose clock may be slower.
func (o *oracle) onOverstayed(e *epochModel, v message.View) {
	if o.lostViews.allowed != 0 {
		e.fullTerms[v] = true
	}
}

// onRestart stops counting for settleTime after a restart or a change of members.
func (l *lostViews) onRestart(now clock.Duration) {
	if now > 0 {
		l.countFrom = max(l.countFrom, now+settleTime)
	}
}
