package engine

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	waitRounds = 5 // rounds of turns that are compared
	slowTurns  = 3 // of a member's turns in those rounds must have had a long wait
	slowFactor = 3 // a long wait is at least this many times the usual one
)

// waitHistory finds the members under which requests wait far longer at this replica than under others (spec S7). The
// result only informs operators, and the protocol never reads it.
//
// It keeps the longest wait of each recent turn, and compares in a member's favour: the member's third worst turn must
// be much worse than the very worst turn of some others. So a load or a pause that hits all members now and then rarely
// names one. Those others are the fastest weak quorum. It includes a correct member, so faulty ones cannot lower the
// bar. It can do without the faulty members and their successors, so their slow turns cannot raise the bar either.
type waitHistory struct {
	self  message.ReplicaID
	floor clock.Duration // of the view timeout
	turns []pastTurn     // of the current epoch, at most waitRounds for each voter
}

type pastTurn struct {
	view    message.View
	wait    clock.Duration
	entered bool // otherwise the primary may have been skipped, and a short wait means nothing
	excused bool // the wait is not held against the primary
}

// add records a turn that has ended, and forgets those of earlier rounds.
func (h *waitHistory) add(members *message.Members, t *turn) {
	wait := clock.Duration(t.LongestWait.Load())
	// A primary holds the backlog of all clients, and still holds it in the next view. Other backups see little of it.
	backlog := members.Primary(t.view) == h.self || members.Primary(t.follows) == h.self
	// The application may pause on all members at once, as for a snapshot.
	paused := 2*t.stall.longest >= wait
	h.turns = append(h.turns, pastTurn{view: t.view, wait: wait, entered: t.entered == t.view, excused: backlog || paused})

	var kept message.View
	for i := range members.Len() {
		if members.At(i).Power > 0 {
			kept += waitRounds
		}
	}
	h.turns = slices.DeleteFunc(h.turns, func(p pastTurn) bool { return t.view-p.view >= kept })
}

// compare returns the slow members, the slowest first, or nil if there are none.
func (h *waitHistory) compare(members *message.Members) *message.Waits {
	usual, known := h.usual(members)
	if !known {
		return nil
	}
	// If a primary times out, the backups that follow the others out of its view have waited a little less than a timeout.
	least := max(h.floor*4/5, slowFactor*usual)
	long := make([][]clock.Duration, members.Len())
	for _, t := range h.turns {
		if !t.excused && t.wait >= least {
			i := members.Index(members.Primary(t.view))
			long[i] = append(long[i], t.wait)
		}
	}
	var slow []message.SlowPrimary
	for i, waits := range long {
		if len(waits) >= slowTurns {
			slices.Sort(waits)
			slow = append(slow, message.SlowPrimary{Replica: members.At(i).ID, WaitMillis: millis(waits[len(waits)-slowTurns])})
		}
	}
	if slow == nil {
		return nil
	}
	slices.SortStableFunc(slow, func(a, b message.SlowPrimary) int { return cmp.Compare(b.WaitMillis, a.WaitMillis) })
	return &message.Waits{UsualMillis: millis(usual), Slow: slow[:min(len(slow), message.SlowPrimariesMax)]}
}

// usual returns the longest wait under the fastest weak quorum. It is unknown until a weak quorum has led.
func (h *waitHistory) usual(members *message.Members) (wait clock.Duration, known bool) {
	type record struct {
		worst clock.Duration
		power uint64 // 0 if the member has not led
	}
	records := make([]record, members.Len())
	for _, t := range h.turns {
		if !t.entered {
			continue
		}
		i := members.Index(members.Primary(t.view))
		records[i] = record{worst: max(records[i].worst, t.wait), power: members.At(i).Power}
	}
	slices.SortFunc(records, func(a, b record) int { return cmp.Compare(a.worst, b.worst) })
	var power uint64
	for _, r := range records {
		power += r.power
		if power >= members.Quorums().Weak() {
			return r.worst, true
		}
	}
	return 0, false
}

// executorStall measures the longest time in which this replica had decided blocks and executed none.
type executorStall struct {
	longest clock.Duration
	since   clock.Instant // zero while all decided blocks are executed
	applied message.Seq
}

func (x *executorStall) observe(now clock.Instant, s *core.Status) {
	if !x.since.IsZero() {
		x.longest = max(x.longest, now.Sub(x.since))
	}
	switch {
	case s.Applied >= s.Decided.Seq:
		x.since = clock.Instant{}
	case s.Applied != x.applied || x.since.IsZero():
		x.since = now
	}
	x.applied = s.Applied
}
