package solo

import (
	"bytes"
	"slices"
)

// A difference that depends on chance can show in any trial. A report therefore names the condition of a trial only if
// replays under that condition fail, and control runs without it do not.
const (
	unknown Cause = "unknown" // the replays have not shown the condition of the trial to be the cause
	hidden  Cause = "hidden"  // the conditions and digests are equal, and the snapshots differ without a fault of Snapshot
)

const (
	controls = 50 // runs under equal conditions, which rule out plain nondeterminism
	replays  = 8  // that must fail before any control does, which chance does once in 2^replays times
)

// needsReplays reports whether the report would infer a cause from the trial. Those of Chance and everything say only that
// no single condition explains the difference.
func (d *difference) needsReplays() bool {
	return d.cause != Chance && d.cause != everything && (d.compares() || d.followsRestart())
}

// compares reports whether the failure is a difference between two instances, which may have any cause.
func (d *difference) compares() bool { return d.what != nothing || d.suspect != "" }

// followsRestart reports whether a method other than Restore has violated its contract on a replica that was restarted.
func (d *difference) followsRestart() bool {
	ofRestart := d.cause == Killed || d.method == "Restore" || d.method == reopening
	return d.what == nothing && d.restarted && !ofRestart && d.methods == nil
}

// stay is the move of a trial that leaves the host as it is.
func (*play) stay() {}

// withoutCondition returns the trial and the script that differ from those of d only in the lack of its condition.
func (d *difference) withoutCondition() (*trial, []step) {
	script := slices.Clone(d.script)
	if d.cause == Queried && d.what != answer { // a Query that changes the state may do so at random
		script = slices.DeleteFunc(script, func(s step) bool { return s.op.Query })
	}
	switch {
	case d.trial.goesAhead() && d.cause != everything:
		return &trial{cause: Chance, tries: chanceTries, move: (*play).stay}, script
	case d.what == snapshots:
		for i := range script {
			script[i].treated = !script[i].op.Query
		}
		return &writtenTrial, script
	}
	return &trials[0], script
}

// weigh alternates between control runs and replays of d. It returns the failure of a control run. Otherwise shown says
// whether enough replays have failed, or all for which there was time.
func (s *search) weigh(d *difference) (control *difference, shown bool) {
	x, script := d.withoutCondition()
	needed := 0
	if d.needsReplays() {
		needed = replays
	}
	runs, failed := 0, 0
	for runs < controls || failed < needed && runs < 10*controls {
		if control = s.play(x, script); control != nil {
			return control, needed == 0
		}
		if failed < needed && d.sameKind(s.play(d.trial, d.script)) {
			failed++
		}
		runs++
		if s.late() {
			break
		}
	}
	return nil, failed == min(needed, runs)
}

// snapshotVaries reports whether one state has different snapshots: in consecutive calls of Snapshot, or in instances
// that have restored the same bytes. The copies are not compared with the original, because Restore may be wrong too.
func (p *play) snapshotVaries() bool {
	original := p.two.snapshot()
	for range 200 { // a small map is iterated in the same order most of the time
		if !bytes.Equal(p.two.snapshot(), original) {
			return true
		}
	}
	seen := map[string]bool{}
	for range replays {
		if restored := p.restoredFrom(original); restored != nil {
			seen[string(restored.snapshot())] = true
		}
	}
	return len(seen) > 1
}
