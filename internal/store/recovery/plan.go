package recovery

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// StartPlan says how a replica starts. If Refusal is set, all other fields except Snapshot are zero.
type StartPlan struct {
	Refusal Refusal

	// Source says where the application's initial state comes from, and Base is the last block in that state.
	Source Source
	Base   message.Seq
	// Snapshot is the one to restore, or the one that a Refusal is about.
	Snapshot Snapshot
	// Accept says that the restored state is used even if its digest differs from the snapshot's.
	Accept bool
	// Table is the block after which the session table is loaded. For a durable application that resumes it may lie
	// below Base, and the stored results carry it forward.
	Table message.Seq

	// Low is the block at which the protocol's window begins. It is the stable checkpoint unless the log does not lead
	// there or the state lies beyond the log. The replica executes the log from Base up to Disk.ReplayEnd.
	Low message.Seq
	// Missing has the first blocks above Low that the log lacks below its stable checkpoint. The replica fetches them
	// from its peers, or downloads a snapshot if the peers have compacted them.
	Missing Range

	// Keep has the snapshots that the replica may vouch for, offer and rely on, and Remove those that are useless. All
	// others are set aside: they stay on the disk, unused, until a newer snapshot is certified.
	Keep, Remove []Snapshot
}

// Source says where a replica's initial state comes from.
type Source uint8

// The sources.
const (
	Genesis Source = iota // the empty state
	Restore               // a snapshot
	Resume                // the state that a durable application has kept
	Inherit               // the backup on which the cluster was founded
)

// Refusal is a reason not to start.
type Refusal uint8

// The reasons not to start.
const (
	// Ahead means that a durable application holds blocks that the log does not show as decided (spec X7).
	Ahead Refusal = iota + 1
	// Outdated means that a durable application holds a state of an earlier generation, which has to be discarded.
	Outdated
	// Unresumable means that the session table of a durable application's state cannot be rebuilt and that no snapshot
	// can replace the state, which therefore has to be discarded.
	Unresumable
	// Unrestorable means that the replica needs StartPlan.Snapshot, which is certified and does not restore faithfully.
	Unrestorable
	// NotHere means that the snapshot that the operator has accepted is not on this disk.
	NotHere
)

// Decide returns the plan for a disk (spec R7).
func Decide(d Disk) StartPlan {
	switch {
	case d.ahead():
		return StartPlan{Refusal: Ahead}
	case d.App.Applied > 0 && d.Again > d.LoggedAgain && !d.repeatsRestore():
		return StartPlan{Refusal: Outdated}
	}
	p := d.choose()
	if p.Refusal == 0 {
		d.placeWindow(&p)
		d.sortSnapshots(&p)
	}
	return p
}

// Reachable returns the last block whose state a start reaches without peers, or 0 if the start is refused.
func (d *Disk) Reachable() message.Seq {
	p := Decide(*d)
	if p.Refusal != 0 || d.unsupported(p) {
		return 0
	}
	return d.reach(p.Base)
}

// ahead reports whether a durable application's state comes neither from this log nor from a downloaded snapshot.
func (d *Disk) ahead() bool {
	at := d.App.Applied
	return at > d.Decided && !slices.Contains(d.App.Tables, at) && !slices.ContainsFunc(d.Snapshots, func(s Snapshot) bool { return s.Seq == at })
}

// repeatsRestore reports whether the application has only what a failed Restore has left, and would have to restore a snapshot
// without that too. Asking to discard it would hide the real fault from an operator whose supervisor repeats each start.
func (d *Disk) repeatsRestore() bool {
	resumable := slices.ContainsFunc(d.options(), func(p StartPlan) bool { return p.Source == Resume })
	atSnapshot := slices.ContainsFunc(d.options(), func(p StartPlan) bool { return p.Source == Restore && p.Base == d.App.Applied })
	if resumable || !atSnapshot {
		return false
	}
	empty := *d
	empty.App.Applied = 0
	p := empty.choose()
	return p.Source == Restore || p.Refusal == Unrestorable
}

// choose returns the best state to start from (spec R7).
func (d *Disk) choose() StartPlan {
	options := d.options()
	// Accepting a snapshot of the current generation would change the state without a new generation.
	begun := func(p StartPlan) bool { return d.current(p) && (p.Snapshot.Condition == Whole || p.Base == d.Accept) }
	if d.Accept != 0 && d.Again > 0 && !slices.ContainsFunc(options, begun) {
		// If newer snapshots have replaced the accepted one and do not restore, the refusal must name those.
		if p := d.accepted(); p.Accept || !slices.ContainsFunc(options, d.current) {
			return p
		}
	}
	var blocked []StartPlan
	options = slices.DeleteFunc(options, func(p StartPlan) bool {
		if p.Snapshot.Condition == Unfaithful && p.Snapshot.Certified {
			blocked = append(blocked, p)
		}
		return p.Source == Restore && d.NeedsAccepting(&p.Snapshot)
	})
	slices.SortStableFunc(options, d.compare)
	slices.SortStableFunc(blocked, d.compare)
	best := StartPlan{Refusal: Unresumable} // its progress is that of the empty state, which is left once the application's state is discarded
	if len(options) > 0 {
		best = options[0]
	}
	// Peers have the same bytes, so a download cannot make up for a certified snapshot that does not restore.
	if len(blocked) > 0 && d.progress(blocked[0]) > d.progress(best) {
		return StartPlan{Refusal: Unrestorable, Snapshot: blocked[0].Snapshot}
	}
	return best
}

// options returns every state that is on the disk (spec R7).
func (d *Disk) options() (list []StartPlan) {
	applied := d.App.Applied
	if applied == 0 {
		list = append(list, StartPlan{Source: Genesis})
	}
	for _, table := range d.App.Tables {
		if applied > 0 && table <= applied && d.reach(table) >= applied {
			list = append(list, StartPlan{Source: Resume, Base: applied, Table: table})
		}
	}
	for _, s := range d.Snapshots {
		if s.Version < d.App.Oldest {
			continue
		}
		if d.App.Restores && (s.Condition == Whole || s.Condition == Unfaithful) && !(s.InLog && d.outdated(&s)) {
			list = append(list, StartPlan{Source: Restore, Base: s.Seq, Table: s.Seq, Snapshot: s})
		}
	}
	if d.Backup > 0 && applied <= d.Backup { // a durable application continues where an earlier start has ended
		list = append(list, StartPlan{Source: Inherit, Base: d.Backup, Table: d.Backup})
	}
	return list
}

// current reports whether a state was computed in the current generation.
func (d *Disk) current(p StartPlan) bool {
	return p.Source == Resume || p.Source == Restore && !d.outdated(&p.Snapshot)
}

// accepted returns the start from the snapshot that the operator has chosen. All replicas must begin the generation
// with exactly that snapshot, because any other one, or the log, may lead to another state.
func (d *Disk) accepted() StartPlan {
	for _, p := range d.options() {
		if p.Source == Restore && p.Base == d.Accept {
			p.Accept = true
			return p
		}
	}
	return StartPlan{Refusal: NotHere, Snapshot: Snapshot{Seq: d.Accept}}
}

// downloaded reports whether a state is a certified snapshot above the stable checkpoint. A replica downloads one
// because its log cannot move its window any further.
func (d *Disk) downloaded(p StartPlan) bool {
	return p.Source == Restore && p.Base > d.Stable && p.Snapshot.Certified && d.current(p)
}

// progress returns how far a state brings the replica. Blocks above the stable checkpoint do not count, because the
// protocol executes or fetches them anyway.
func (d *Disk) progress(p StartPlan) message.Seq {
	if d.downloaded(p) {
		return p.Base
	}
	if d.unsupported(p) {
		return 0
	}
	return min(d.reach(p.Base), d.Stable)
}

// unsupported reports whether a state is the empty one, and the program cannot execute block 1.
func (d *Disk) unsupported(p StartPlan) bool { return p.Source == Genesis && d.App.Oldest > 0 }

// The ranks of states that bring a replica equally far, the best first.
const (
	rankResumed     = iota // nothing has to be restored
	rankTrusted            // other members vouch for it, or it is empty
	rankUnconfirmed        // it is as good as the memory of the process that saved it
	rankOutdated           // it keeps the old application's errors up to its block
)

func (d *Disk) rank(p StartPlan) int {
	switch {
	case p.Source == Resume:
		return rankResumed
	case p.Source == Restore && d.outdated(&p.Snapshot):
		return rankOutdated
	case p.Source == Restore && !p.Snapshot.trusted():
		return rankUnconfirmed
	}
	return rankTrusted
}

// compare orders states, the best first. Of outdated snapshots the oldest is best, because the fixed application then
// executes the most blocks.
func (d *Disk) compare(a, b StartPlan) int {
	age := cmp.Compare(b.Table, a.Table)
	if d.rank(a) == rankOutdated {
		age = -age
	}
	return cmp.Or(cmp.Compare(d.progress(b), d.progress(a)), cmp.Compare(d.rank(a), d.rank(b)), age)
}

// placeWindow sets Low and Missing (spec R7).
func (d *Disk) placeWindow(p *StartPlan) {
	switch end := d.reach(p.Base); {
	case d.unsupported(*p) && d.Stable > 0:
		p.Missing = Range{1, d.Stable}
	case end < d.Stable:
		p.Low, p.Missing = end, d.gapAfter(p.Base)
	case p.Base <= d.Stable:
		p.Low = d.Stable
	case d.downloaded(*p) || d.reach(d.Stable) < p.Base || d.Decided > d.Stable+2*d.Interval:
		p.Low = max(p.Table, d.Stable)
	default:
		p.Low = d.Stable // the window stays, so that the replica can still give its blocks to others
	}
}

// ReplayEnd returns the block up to which a replica executes its log before it connects. That is the last decided one
// (spec X9), unless blocks are missing or lie beyond the window, where the core takes none.
func (d *Disk) ReplayEnd(p *StartPlan) message.Seq {
	if p.Low < d.Stable || d.Decided > p.Low+2*d.Interval {
		return p.Low
	}
	return max(p.Low, d.Decided)
}

// sortSnapshots sets Keep and Remove. An unconfirmed snapshot is kept only if the replica starts with it: the process
// that saved it ended before a checkpoint could show whether its state was right (spec C6, R7).
func (d *Disk) sortSnapshots(p *StartPlan) {
	for _, s := range d.Snapshots {
		used := p.Source == Restore && s == p.Snapshot
		switch {
		case s.Condition == Damaged || s.Condition == Wrong || s.InLog && d.outdated(&s):
			p.Remove = append(p.Remove, s)
		case s.Condition == Unfaithful || s.Again < d.Again:
		case s.trusted() || used:
			p.Keep = append(p.Keep, s)
		case p.Missing == Range{}:
			p.Remove = append(p.Remove, s)
		}
	}
}
