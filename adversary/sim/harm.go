package sim

import (
	"cmp"
	"slices"
)

// harm is the effect of a disk fault on its replica. It determines whether the replica counts as one of the f that may
// fail.
type harm uint8

const (
	harmless      harm = iota // the replica must continue as if nothing had happened
	losesBlocks               // it continues without some of its blocks, like a lagging replica (spec R7)
	stopsReplica              // it detects the fault and must stop permanently (spec R2, R3)
	mayEquivocate             // it cannot detect the fault, and may contradict what it signed (spec M4)
)

// harms maps each fault to its effect. Validate uses it to refuse scenarios with more faults than the protocol
// tolerates.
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

// Faulty returns the sorted list of faulty replicas: those that are Byzantine, run as twins, are misled, or lose synced data.
func (s *Scenario) Faulty() []int {
	out := slices.Concat(s.Twins, s.Misled)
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

// Gone returns the sorted list of correct replicas that are unavailable after Heal, because they are disconnected or
// are stopped by a disk fault or a bit flip.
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

// replica returns the replica that a process runs. Both twins run the same replica.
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
