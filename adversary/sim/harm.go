package sim

import (
	"cmp"
	"slices"
)

// harm is what a disk fault does to its replica. It determines whether the replica counts as one of the f that may
// fail.
type harm uint8

const (
	harmless      harm = iota // the replica must go on as if nothing had happened
	losesBlocks               // it goes on without blocks that it had, like one that was down (spec R7)
	stopsReplica              // it notices the fault and must stop for good (spec R2, R3)
	mayEquivocate             // it cannot notice the fault, and may contradict what it signed (spec M4)
)

// harms has the harm of each fault. Validate uses it to refuse scenarios with more faults than the protocol tolerates.
var harms = map[DiskFault]harm{
	Slow:        harmless,
	BadState:    harmless,
	RottenState: harmless,
	NoStates:    losesBlocks,
	GoneStates:  losesBlocks,
	LostBlocks:  losesBlocks,
	Rot:         stopsReplica,
	Misdirected: stopsReplica,
	SyncError:   stopsReplica,
	Full:        stopsReplica,
	LostSync:    mayEquivocate,
	StaleRead:   mayEquivocate,
	OldImage:    mayEquivocate,
}

// Faulty returns the faulty replicas in order: those that are Byzantine, run twice, or lose synced data.
func (s *Scenario) Faulty() []int {
	out := slices.Clone(s.Twins)
	for _, l := range s.Byzantine {
		out = append(out, l.Replica)
	}
	for _, c := range s.Crashes {
		if c.Amnesia {
			out = append(out, s.replica(c.Replica))
		}
	}
	return set(append(out, s.harmed(mayEquivocate)...))
}

// Gone returns, in order, the correct replicas that do not take part after Heal: those that are cut off, or are stopped
// by their disk or application.
func (s *Scenario) Gone() []int {
	out := append(s.harmed(stopsReplica), s.Lost...)
	for _, f := range s.Flips {
		out = append(out, f.Replica)
	}
	return set(out)
}

// harmed returns the replicas with a disk fault of the given harm.
func (s *Scenario) harmed(h harm) (out []int) {
	for _, d := range s.Disks {
		if harms[d.Fault] == h {
			out = append(out, s.replica(d.Replica))
		}
	}
	return out
}

// replica returns the replica that a process runs: a second twin runs the replica of the first.
func (s *Scenario) replica(process int) int {
	if i := process - cmp.Or(s.Replicas, 4); i >= 0 && i < len(s.Twins) {
		return s.Twins[i]
	}
	return process
}

// set sorts a list and removes duplicates.
func set(list []int) []int {
	slices.Sort(list)
	return slices.Compact(list)
}
