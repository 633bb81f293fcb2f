package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
)

// Idle describes a fault in a scenario that can never occur.
type Idle struct {
	Key string // position in the scenario file, such as cuts[1]
	Why string

	generated bool // Generate may also draw such a fault
}

// String returns the key and the reason.
func (i Idle) String() string { return i.Key + ": " + i.Why }

// Idle returns the faults of a scenario that can never occur, because they end before they begin or affect no replica.
func (s Scenario) Idle() []Idle {
	s = s.withDefaults()
	f := idleFinder{s: &s}
	f.links()
	f.machines()
	return f.found
}

// faults returns the number of faults in a scenario.
func (s *Scenario) faults() int {
	n := len(s.Byzantine) + len(s.Twins) + len(s.Misled) + len(s.Lost) + len(s.Pipes) + len(s.Rules) + len(s.Cuts) + len(s.Crashes) +
		len(s.Pauses) + len(s.Disks) + len(s.Clocks) + len(s.Flips) + len(s.Mistakes) + len(s.Changes)
	for _, p := range [...]uint64{s.Links.LossPercent, s.Links.SlowPercent, s.Links.DuplicatePercent} {
		if p > 0 {
			n++
		}
	}
	return n
}

// hopeless returns an error if the run could not finish within its time limit even without faults, or nil.
func (s Scenario) hopeless() *fault {
	s = s.withDefaults()
	for _, x := range [...]struct {
		key  string
		last clock.Duration
	}{{"links.delay_max", s.Links.DelayMax}, {"turn_max", s.TurnMax}, {"sync_max", s.SyncMax}, {"exec_max", s.ExecMax}} {
		if 20*x.last > s.Limit {
			return &fault{x.key, fmt.Errorf("%s = %v is too long to decide everything within limit = %v; limit must be at least 20 times as long", x.key, x.last, s.Limit)}
		}
	}
	return nil
}

// idleFinder collects the faults that cannot occur.
type idleFinder struct {
	s     *Scenario
	found []Idle
}

// add adds a fault if yes is set, and returns yes.
func (f *idleFinder) add(yes bool, key, format string, args ...any) bool {
	if yes {
		f.found = append(f.found, Idle{Key: key, Why: fmt.Sprintf(format, args...)})
	}
	return yes
}

// addGenerated is like add, for ineffective faults that Generate may also draw.
func (f *idleFinder) addGenerated(yes bool, key, why string) {
	if yes {
		f.found = append(f.found, Idle{Key: key, Why: why, generated: true})
	}
}

// addIfOver adds a network fault that ends before it begins, and reports whether it did so.
func (f *idleFinder) addIfOver(key string, from, end clock.Duration) bool {
	switch heal := f.s.Heal; {
	case heal == 0:
		return f.add(true, key, `has no effect: network faults end at heal, which is not set; set it, for example heal = "%v"`, max(end, 2*from, clock.Second))
	case from >= heal:
		return f.add(true, key, "has no effect: it begins at %v, but network faults end at heal = %v", from, heal)
	}
	return f.add(end <= from, key, "has no effect: it begins at %v and ends at %v", from, end)
}

func (f *idleFinder) links() {
	s := f.s
	for _, x := range [...]struct {
		key string
		p   uint64
	}{{"links.slow_percent", s.Links.SlowPercent}, {"links.loss_percent", s.Links.LossPercent}, {"links.duplicate_percent", s.Links.DuplicatePercent}} {
		if x.p > 0 {
			f.addIfOver(x.key, 0, s.Heal)
		}
	}
	ends := s.Replicas + len(s.Twins) + s.Clients
	for i, p := range s.Pipes {
		if key := fmt.Sprintf("pipes[%d]", i); !f.addIfOver(key, p.Begin, cmp.Or(p.End, s.Heal)) {
			f.addGenerated(!haveLink(newMembers(p.From, ends), newMembers(p.To, ends)), key, "has no effect: there is no link between from and to")
		}
	}
	for i, c := range s.Cuts {
		key := fmt.Sprintf("cuts[%d]", i)
		if f.addIfOver(key, c.From, c.To) || c.Leader {
			continue
		}
		x := newCut(c, ends)
		f.addGenerated(!haveLink(x.side, x.others), key, "has no effect: there is no link between side and others")
	}
	for i, r := range s.Rules {
		key := fmt.Sprintf("rules[%d]", i)
		switch {
		case r.Always && f.add(r.End > 0 && r.End <= r.Begin, key, "has no effect: it begins at %v and ends at %v", r.Begin, r.End):
		case !r.Always && f.addIfOver(key, r.Begin, cmp.Or(r.End, s.Heal)):
		case f.add(r.Do == Delay && r.By == 0, key, "has no effect: the delay is zero; set the key by"):
		default:
			f.addGenerated(!haveLink(newMembers(r.From, ends), newMembers(r.To, ends)), key, "has no effect: there is no link between from and to")
		}
	}
}

// haveLink reports whether there is a link from one set to the other.
func haveLink(from, to members) bool {
	for i := range from {
		for j := range to {
			if from[i] && to[j] && i != j {
				return true
			}
		}
	}
	return false
}

func (f *idleFinder) machines() {
	s := f.s
	for i, p := range s.Pauses {
		f.add(p.To <= p.From, fmt.Sprintf("pauses[%d]", i), "has no effect: it begins at %v and ends at %v", p.From, p.To)
	}
	for i, c := range s.Crashes {
		f.add(c.Mend && len(s.Mistakes) == 0, fmt.Sprintf("crashes[%d]", i), "has no effect: mend is set, but the scenario has no mistakes to fix")
	}
	for i, d := range s.Disks {
		key := fmt.Sprintf("disks[%d]", i)
		switch d.Fault {
		case LostSync, Slow:
			if f.addIfOver(key, d.From, cmp.Or(d.To, s.Heal)) || f.add(d.Fault == Slow && d.By == 0, key, "has no effect: the extra sync latency is zero; set the key by") {
				continue
			}
		}
		again := slices.ContainsFunc(s.Crashes, func(c Crash) bool { return c.All || c.Replica == d.Replica })
		lasting := slices.Contains([]DiskFault{LostSync, StaleRead, OldImage, BadState, NoStates, LostBlocks}, d.Fault)
		f.add(lasting && !again, key, "has no effect: this fault needs a restart; add a crash of replica %d", d.Replica)
	}
	for i, c := range s.Clocks {
		odd := c.Skew != 0 || c.Drift != 0 || c.Grain != 0 || c.Late != 0 || len(c.Wall) > 0
		f.addGenerated(!odd, fmt.Sprintf("clocks[%d]", i), fmt.Sprintf("has no effect: the clock of replica %d has no fault; set skew, drift, grain, late or wall", c.Replica))
	}
}
