package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks the rules about timing: when a message is retransmitted (S3), and how a pause of the process affects
// timers (T5). They need their own checks, because violating them often only makes a run a little slower.

// repeats measures how long each peer has lacked messages that the replica must retransmit.
type repeats struct {
	missing        []missingTimes // by member
	lastCheck      clock.Instant
	checkpoint     message.Seq    // highest CHECKPOINT that the replica has sent since it last started
	leave          message.View   // view of the last LEAVE that it has sent, or has found in its log at the start
	pauses         int            // turns after a pause
	pauseTimeout   clock.Duration // the timeout with which the core compared the last pause
	longestTimeout clock.Duration // longest recent timeout; the current one may have shrunk since the retransmission was scheduled
}

// The types of messages that are retransmitted (S3).
const (
	repeatedPrepare = iota
	repeatedCommit
	repeatedCheckpoint
	repeatedViewChange
	repeatedLeave
	repeatedKinds
)

var repeatedNames = [repeatedKinds]string{"PREPARE", "COMMIT", "CHECKPOINT", "VIEW-CHANGE", "LEAVE"}

// missingTimes records how long a peer has lacked each type of message.
type missingTimes [repeatedKinds]missingTime

// missingTime is how long a peer has lacked a message, and by when the replica's timer must have fired. A timer that
// becomes shorter keeps the time that it has already run.
type missingTime struct{ lacked, due clock.Duration }

const (
	// checkInterval is the time between two checks.
	checkInterval = 40 * clock.Millisecond
	// gapMost caps the time that one check adds, so that pauses of the process do not count.
	gapMost = 80 * clock.Millisecond
)

func (d *repeats) reset(now clock.Instant, r *core.Restored) {
	clear(d.missing)
	d.lastCheck, d.checkpoint, d.leave, d.pauses, d.longestTimeout = now, 0, 0, 0, 0
	if r.Leave != nil && r.Change != nil && r.Leave.Epoch == r.Change.Epoch && r.Leave.View == r.Change.View {
		d.leave = r.Leave.View
	}
}

// onSent records a message that the replica sends.
func (d *repeats) onSent(out *core.Outgoing) {
	var k int
	switch m := out.Msg.(type) {
	case *message.Prepare:
		k = repeatedPrepare
	case *message.Commit:
		k = repeatedCommit
	case *message.Checkpoint:
		k, d.checkpoint = repeatedCheckpoint, max(d.checkpoint, m.Seq)
	case *message.ViewChange:
		k = repeatedViewChange
	case *message.Leave:
		k, d.leave = repeatedLeave, max(d.leave, m.View)
	default:
		return
	}
	if !out.All {
		d.missing[out.To][k] = missingTime{}
		return
	}
	for i := range d.missing {
		d.missing[i][k] = missingTime{}
	}
}

// missingAt returns the types of messages that a peer lacks according to its last STATUS. The peer needs them for as
// long as this replica has an undecided block, an unstable checkpoint or an unfinished view change (S3).
func (x *received) missingAt(h *host, i int, decided message.Seq) (need [repeatedKinds]bool) {
	s, at := &x.statuses[i], &x.state
	if p := &x.prepares[h.id]; p.view == at.View && decided < p.at.Seq {
		need[repeatedPrepare] = s.Entered <= at.View && s.Decided < p.at.Seq && (s.Entered < at.View || s.Certified < p.at.Seq)
	}
	if c := &x.commits[h.id]; c.view == at.View && decided < c.at.Seq {
		need[repeatedCommit] = s.Decided < c.at.Seq
	}
	need[repeatedCheckpoint] = x.repeats.checkpoint > at.Low.Seq && s.Stable < x.repeats.checkpoint
	target := x.target(h)
	need[repeatedViewChange] = target > at.View && s.Entered < target && !x.withholds
	need[repeatedLeave] = min(target, x.repeats.leave) > at.View && s.Entered < target && s.Target < x.repeats.leave
	return need
}

// checkRepeats returns a violation if the replica should have retransmitted a message, or "". It must do so within half
// a timeout, plus the time to sync the message (S3).
func (x *received) checkRepeats(o *oracle, h *host) string {
	d, now := &x.repeats, h.now()
	gap := now.Sub(d.lastCheck)
	if gap < checkInterval {
		return ""
	}
	d.lastCheck, gap = now, min(gap, gapMost)
	d.longestTimeout = max(h.core.Status().Timeout, d.longestTimeout-d.longestTimeout/64)
	decided := h.core.Marks().Decided
	for i := range d.missing {
		if i == int(h.id) || o.w.hosts[i].faulty || !x.epoch.lists(i) {
			continue
		}
		need := x.missingAt(h, i, decided)
		for k := range need {
			t := &d.missing[i][k]
			if !need[k] {
				*t = missingTime{}
				continue
			}
			if due := t.lacked + d.longestTimeout; t.due == 0 || due < t.due {
				t.due = due
			}
			t.lacked += gap
			if t.lacked > o.grace+max(d.longestTimeout, t.due) {
				return fmt.Sprintf("has not retransmitted %s to replica %d for %v on its own clock (S3)", repeatedNames[k], i, t.lacked)
			}
		}
	}
	return ""
}

// grace returns the time beyond a timeout that a retransmission may take on the replica's clock, to allow for syncs and
// late timers.
func (s *Scenario) grace() clock.Duration {
	slow := clock.Duration(0)
	for i := range s.Disks {
		slow = max(slow, s.Disks[i].By)
	}
	return 2*(s.lateness()+s.TurnMax+s.Beat) + 4*(slow+s.SyncMax) + 2*gapMost
}

// lateness returns by how much a timer may be late.
func (s *Scenario) lateness() (late clock.Duration) {
	for i := range s.Clocks {
		late = max(late, s.Clocks[i].Late+s.Clocks[i].Grain)
	}
	return late
}

// pauseLeast is the shortest delay of a timer that counts as a pause of the process (T5).
const pauseLeast = 250 * clock.Millisecond

// onLate notes the timeout just before the core learns how late its timer is, since other messages of the turn may
// change it.
func (o *oracle) onLate(h *host) { o.received[h.at].repeats.pauseTimeout = h.core.Status().Timeout }

// checkPause reports whether the process was paused before this turn. It also returns a violation if the core has not
// noticed the pause, or "" (T5).
func (x *received) checkPause(h *host) (bool, string) {
	late := h.now().Sub(h.tickAt)
	if h.tickAt.IsZero() || late <= pauseLeast || late <= x.repeats.pauseTimeout/4 {
		return false, ""
	}
	x.repeats.pauses++
	if x.repeats.pauses <= 2 && h.core.Status().Stats.Pauses < uint64(x.repeats.pauses) {
		return true, fmt.Sprintf("has not noticed that it was paused for %v (T5)", late)
	}
	return true, ""
}
