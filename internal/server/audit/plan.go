package audit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// startup describes what the replica would find on its disk at startup, and what it would do (spec R7).
type startup struct {
	disk    recovery.Disk
	plan    recovery.StartPlan
	durable bool             // the log shows that the application keeps its own state
	gaps    []recovery.Range // unlike disk.Gaps, this always includes the compacted blocks
}

// planStart computes the recovery plan with the function that the replica uses. The application cannot be asked, so it
// is assumed to be able to restore snapshots and, if it is durable, to have kept its state up to the stable checkpoint.
func (a *Auditor) planStart(snapshots []recovery.Snapshot) *startup {
	s := &startup{disk: recovery.Disk{
		Stable: max(a.Stable, a.Root), Decided: max(a.chain.top.Seq, a.Root), Gaps: a.chain.gaps(a.Contiguous), Snapshots: snapshots,
		App: recovery.App{Restores: true}, Again: a.again(), LoggedAgain: a.loggedAgain, Accept: a.log.Accept,
	}}
	s.gaps = a.chain.gaps(a.Root + 1)
	d := &s.disk
	if a.log.Genesis != nil {
		d.Interval = a.log.Genesis.Interval
	}
	if a.backup {
		d.Backup = a.Root
	}
	a.describeTables(s)
	// A replica looks at the blocks below the compaction point only if it has a reason to read the whole chain.
	s.plan = recovery.Decide(*d)
	if len(a.skipped) > 0 || a.First > max(a.Contiguous, 1) || s.plan.Refusal != 0 || s.plan.Missing != (recovery.Range{}) {
		d.Gaps = s.gaps
		s.plan = recovery.Decide(*d)
	}
	return s
}

// describeTables interprets the session tables in the log. They belong either to snapshots that are stored in the log
// or to a durable application.
func (a *Auditor) describeTables(s *startup) {
	d := &s.disk
	s.durable = len(a.tables) > 0
	for _, seq := range a.tables {
		saved, cert := a.saved[seq], a.certs[seq]
		s.durable = s.durable && !saved.snapshot
		if saved.snapshot && saved.table && cert != nil {
			d.Snapshots = append(d.Snapshots, recovery.Snapshot{Seq: seq, Confirmed: cert.Again() >= d.Again, Again: d.LoggedAgain, InLog: true})
		}
	}
	if !s.durable || d.Again > d.LoggedAgain {
		return
	}
	newest := slices.Max(a.tables)
	d.App.Applied = max(d.Stable, newest)
	if a.saved[newest].table {
		d.App.Tables = []message.Seq{newest}
	}
}

// checkStart notes what keeps the replica from starting with its own data alone.
func (a *Auditor) checkStart(s *startup) {
	if s.plan.Refusal != 0 {
		a.note(Refused, "%s", s.refusal())
		return
	}
	a.checkUnaccepted(s)
	for _, gap := range s.disk.Gaps {
		needed := gap.Last > s.plan.Base
		switch compacted := gap.Last < a.Contiguous; {
		case needed && gap.Last == a.Root:
			a.note(Unusable, "the cluster was founded on a backup, and the replica has neither that backup nor a usable snapshot; "+
				"unless it can download a snapshot, install the backup with 'twothirds backup restore'")
		case compacted && needed && gap.First == 1:
			level := Faulty
			if s.acceptable() >= gap.Last {
				level = Unusable
			}
			a.note(level, "the log begins at block %d, and no usable snapshot reaches that far", gap.Last+1)
		case compacted && !needed, needed && gap.First > a.Stable: // a replica may learn of a decision before it has the block
		case needed:
			a.note(Faulty, "the decided chain has a gap: %s", blockRange(max(gap.First, s.plan.Base+1), gap.Last))
		default:
			a.note(Remark, "the log lacks %s, which a start does not need", blockRange(max(gap.First, a.Contiguous), gap.Last))
		}
	}
}

const applicationAtFault = "the fault is in its Snapshot, Restore or Digest and not in the disk"

// checkUnaccepted notes the intact snapshots that the replica uses only if accept_snapshot names them.
func (a *Auditor) checkUnaccepted(s *startup) {
	for _, unused := range s.disk.Snapshots {
		switch {
		case !s.disk.NeedsAccepting(&unused), s.plan.Accept && unused.Seq == s.plan.Base:
		case unused.Condition == recovery.Unfaithful:
			a.note(Unusable, "the snapshot of block %d cannot be used: the application did not restore it faithfully; %s", unused.Seq, applicationAtFault)
		default:
			a.note(Remark, "the snapshot of block %d is used only if accept_snapshot names it, because it is not certified and is from before the recovery generation (again) was increased", unused.Seq)
		}
	}
}

// acceptable returns the block of the newest snapshot that the replica uses only if accept_snapshot names it, or 0.
func (s *startup) acceptable() (newest message.Seq) {
	for _, unused := range s.disk.Snapshots {
		if s.disk.NeedsAccepting(&unused) {
			newest = max(newest, unused.Seq)
		}
	}
	return newest
}

const seeMismatch = "see docs/recovery.md#the-state-does-not-match-the-log"

// refusal says why the replica does not start, and what to do.
func (s *startup) refusal() string {
	seq := s.plan.Snapshot.Seq
	return map[recovery.Refusal]string{
		recovery.Ahead:    "the application's state is ahead of the log; " + seeMismatch,
		recovery.Outdated: "the application's state is from before the recovery generation (again) was increased; " + seeMismatch,
		recovery.Unresumable: "the log lacks what is needed to resume from the application's own state, and no snapshot can replace that state; " +
			seeMismatch,
		recovery.Unrestorable: fmt.Sprintf("the replica needs the snapshot of block %d, which the application did not restore faithfully; "+
			"%s. A start tries the snapshot once more, in case that has been fixed", seq, applicationAtFault),
		recovery.NotHere: fmt.Sprintf("there is no usable snapshot of block %d, which accept_snapshot names; copy its files from another replica", seq),
	}[s.plan.Refusal]
}

// describe returns the plan in sentences, each on its own line. votes is false for a learner.
func (s *startup) describe(votes bool) string {
	lines := s.steps(votes)
	lines[0] = "A start " + lines[0]
	if len(s.plan.Remove) > 0 {
		lines = append(lines, "It removes "+snapshotList(s.plan.Remove)+".")
	}
	lines = append(lines, s.assumptions()...)
	if s.disk.App.Applied > 0 {
		lines = append(lines, "Without that state, as after a reset, a start "+s.describeRebuild(votes))
	}
	return strings.Join(lines, "\n")
}

// describeRebuild says what a start does if a durable application has no state. The log does not show whether it has.
func (s *startup) describeRebuild(votes bool) string {
	empty := startup{disk: s.disk}
	empty.disk.App, empty.disk.Gaps = recovery.App{Restores: true}, s.gaps
	empty.plan = recovery.Decide(empty.disk)
	if empty.plan.Refusal != 0 {
		return "is refused: " + empty.refusal() + "."
	}
	return strings.Join(empty.steps(votes), " ")
}

// steps says in sentences how a start reaches the last decided block. The first sentence lacks its subject.
func (s *startup) steps(votes bool) []string {
	p, end := &s.plan, s.disk.Decided
	var gap recovery.Range
	if i := slices.IndexFunc(s.disk.Gaps, func(g recovery.Range) bool { return g.Last > p.Base }); i >= 0 {
		gap = s.disk.Gaps[i]
		end = gap.First - 1
	}
	text := map[recovery.Source]string{
		recovery.Genesis: "begins with the empty state",
		recovery.Restore: fmt.Sprintf("restores the snapshot of block %d", p.Base),
		recovery.Inherit: fmt.Sprintf("executes the backup on which the cluster was founded, which leads to block %d,", p.Base),
		recovery.Resume:  "resumes from the state that the application has kept",
	}[p.Source]
	if end > p.Base {
		text += " and executes " + blockRange(p.Base+1, end)
	}
	lines := []string{strings.TrimSuffix(text, ",") + "."}
	if gap.Last > 0 {
		lines = append(lines, fetchSentence(gap, p.Base, votes))
		if seq := s.acceptable(); seq > end {
			lines = append(lines, fmt.Sprintf("If no replica has the state, you can set accept_snapshot = %d and again = %d on every replica; "+
				"docs/recovery.md says what that loses.", seq, s.disk.Again+1))
		}
	}
	return lines
}

// fetchSentence says how the replica gets past the first gap above block base.
func fetchSentence(gap recovery.Range, base message.Seq, votes bool) string {
	blocks := blockRange(max(gap.First, base+1), gap.Last)
	text := "It then refetches " + blocks + " from its peers, or downloads a snapshot if they have compacted their logs."
	if gap.First == 1 {
		text = "It must then download a snapshot from its peers, unless one of them still has " + blocks + "."
	}
	if votes {
		text += " It keeps its vote."
	}
	return text
}

// assumptions lists what the plan assumes about the application, which an audit cannot run.
func (s *startup) assumptions() (lines []string) {
	if applied := s.disk.App.Applied; applied > 0 {
		lines = append(lines, fmt.Sprintf("This assumes that the application, which keeps its own state, has kept it up to block %d.", applied))
	} else if s.durable {
		lines = append(lines, "This assumes that the application's own state has been discarded, as increasing the recovery generation (again) requires.")
	}
	if s.plan.Accept {
		lines = append(lines, "It accepts whatever state the application restores, because accept_snapshot names that snapshot.")
	} else if s.plan.Source == recovery.Restore {
		lines = append(lines, "This assumes that the application restores the snapshot faithfully, which verify cannot try.")
	}
	return lines
}

func blockRange(first, last message.Seq) string {
	if first == last {
		return fmt.Sprintf("block %d", first)
	}
	return fmt.Sprintf("blocks %d to %d", first, last)
}

func snapshotList(list []recovery.Snapshot) string {
	seqs := make([]string, len(list))
	for i, s := range list {
		seqs[i] = fmt.Sprint(s.Seq)
	}
	if len(list) == 1 {
		return "the snapshot of block " + seqs[0]
	}
	return "the snapshots of blocks " + strings.Join(seqs, ", ")
}
