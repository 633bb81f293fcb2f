package story

import (
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// This file follows each process through its starts, pauses, faults and stops.

// Notes of sim.EventFault, other than the names of disk faults.
const (
	bitFlipped     = "state differs"
	applicationBug = "application bug"
	removed        = "removed member stopped"
)

// incidents describes the notes of sim.EventFault.
var incidents = map[string]struct {
	text  string
	stops bool
}{
	bitFlipped:                      {"has a bit flipped in its application", false},
	applicationBug:                  {"meets the bug in its application", false},
	removed:                         {"stops, because it is no longer a member", true},
	"diverged replica stopped":      {"stops permanently, because it differs from a stable checkpoint", true},
	"damaged log refused":           {"refuses to start, because its log is damaged", true},
	"start refused after a fork":    {"refuses to start, because it has logged a fork", true},
	"faulty replica cannot restart": {"cannot start from what its disk holds", true},
	string(sim.Full):                {"stops permanently, because its disk is full", true},
	string(sim.SyncError):           {"stops permanently, because a sync has failed", true},
}

// describeFault describes a sim.EventFault.
func describeFault(note string) string {
	if x, ok := incidents[note]; ok {
		return x.text
	}
	if x, ok := diskFaults[sim.DiskFault(note)]; ok {
		return fmt.Sprintf("suffers the disk fault %s: %s", note, x.what)
	}
	return "suffers a fault: " + note
}

// ends reports whether the process of an event is down afterwards.
func ends(e *sim.Event) bool {
	return e.Kind == sim.EventCrash || e.Kind == sim.EventFault && incidents[e.Note].stops
}

// span is the time for which a pause holds. It is shorter than planned if the process is down at first, or ends.
type span struct{ from, to clock.Duration }

// process is the state of a process at some event.
type process struct {
	up, started bool
	pauses      []*span // those since it last ended
}

// state returns "down" or "paused" if the process cannot act at a time, and otherwise "".
func (p *process) state(at clock.Duration) string {
	if !p.up {
		return "down"
	}
	for _, x := range p.pauses {
		if at < x.to {
			return "paused"
		}
	}
	return ""
}

// follow applies an event of a process to its state.
func (s *Story) follow(p *process, e *sim.Event) {
	switch {
	case e.Kind == sim.EventBoot:
		s.first[e] = !p.started
		p.up, p.started = true, true
		for _, x := range p.pauses {
			x.from = min(e.At, x.to)
		}
	case e.Kind == sim.EventPause:
		x := &span{e.At, e.At + e.Until}
		if !p.up {
			x.from = x.to // unless it starts earlier
		}
		s.pauses[e], p.pauses = x, append(p.pauses, x)
	case ends(e):
		for _, x := range p.pauses {
			x.to = min(x.to, e.At)
		}
		p.up, p.pauses = false, nil
	}
}

// initial reports whether an event is the start of a process at the beginning of the run, which needs no mention.
func (s *Story) initial(e *sim.Event) bool { return s.first[e] && e.At == 0 }

// describePause describes a sim.EventPause.
func (s *Story) describePause(e *sim.Event) string {
	x, planned := s.pauses[e], formatDuration(e.Until)
	if x.from >= x.to {
		return "is down, so a pause of " + planned + " has no effect"
	}
	text := "is paused for " + planned
	if x.from > e.At {
		text = fmt.Sprintf("is down, and will be paused from its start at %s to %s", formatDuration(x.from), formatDuration(e.At+e.Until))
	}
	return joined(text, []phrase{
		{x.to < e.At+e.Until, ", but its process ends at " + formatDuration(x.to)},
		{s.participants[e.Replica].byzantine, "; its Byzantine behaviour goes on"},
	})
}

// endMark returns the label of the mark for an event that ends a process, and whether the end is a graceful one.
func endMark(e *sim.Event) (label string, graceful bool) {
	switch {
	case e.Note == removed:
		return "removed", true
	case strings.HasPrefix(e.Note, "stops gracefully"):
		return "graceful stop", true
	case strings.HasPrefix(e.Note, "crashes"):
		return "crash", false
	}
	return "halt", false
}
