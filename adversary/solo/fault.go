package solo

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/describe"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Fault is a bug that Find has found in an application.
type Fault struct {
	Cause Cause
	What  string // a summary in one line
	Text  string // the report: where to look, the steps to reproduce, what differs and what to do
}

// Error implements error.
func (f *Fault) Error() string { return f.What }

const (
	stepsShown  = 12 // the last steps of a script that is too long, or that was not reproduced
	stepsInFull = 30 // in a script that is shown in full
	valuesShown = 4
	labelMax    = 200 // bytes of a step that has its results on the same line
	indent      = "     "
)

// report is a difference with the wording that fits it.
type report struct {
	*difference
	Wording
	strings.Builder

	functions []string // of a state.Config, which are implicated
	onlyRules bool     // the user has written none of the methods
}

func newFault(d *difference) *Fault {
	r := &report{difference: d, Wording: wordings[d.cause]}
	f := &Fault{Cause: d.cause}
	if d.cause == Admitted && d.describer != nil {
		r.Methods = slices.DeleteFunc(slices.Clone(r.Methods), func(name string) bool { return !storeprobe.Has(d.describer, name) })
	}
	switch {
	case d.followsRestart():
		r.Methods = r.Methods[:1]
		f.What = r.Summary + ": after a restart, " + d.violation()
	case d.what == nothing:
		r.Wording = d.misuseWording()
		f.Cause, f.What = Misuse, d.violation()
		if d.cause == unknown {
			r.Advice = wordings[unknown].Advice
			f.What = wordings[unknown].Summary + ": " + f.What
		} else if d.suspect != "" {
			f.What = d.suspect + ": " + f.What
		}
	case d.what == beginning:
		r.Methods = nil
		r.Advice = "The constructor and Digest must give the same initial state and digest on every replica."
		f.What = "new replicas do not start in the same state"
	default:
		switch {
		case d.what == answer:
			r.blameQuery()
		case d.onlyDigests():
			r.Methods = []string{"Digest"}
		case d.what == snapshots && d.trial.goesAhead() && d.trial.cause != Chance:
			r.Methods = []string{"Execute", "Snapshot"}
		case d.digestPossible():
			r.Methods = []string{"Execute", "Digest"}
		}
		f.What = strings.Replace(r.Summary, "$", strings.Join(r.Methods, " or "), 1) + ": " + d.symptom()
	}
	r.adapt(f)
	r.Sides = d.labels(r.Sides)
	r.nameRules(f)
	r.writeLocations()
	r.writeSteps()
	r.writeStory()
	if d.what == emitted {
		r.section("what watchers see")
		r.contrast(indent+d.event.path, d.event.sides[0], d.event.sides[1])
	}
	r.writeValues()
	r.section("what to do")
	r.wrap(r.Advice)
	r.WriteString(indent + "The contract: " + r.contract() + "\n")
	f.Text = r.String()
	return f
}

// contract says where the implicated methods are documented.
func (r *report) contract() string {
	if a, ok := r.describer.(Adapter); ok {
		_, contract := a.Adapted()
		return contract
	}
	if r.onlyRules {
		return "go doc github.com/twothirds-bft/twothirds/state.Config"
	}
	const doc = "go doc github.com/twothirds-bft/twothirds/pbft."
	if r.what == emitted || slices.Contains(eventMethods, r.method) || r.cause == Watched {
		return doc + "EventSource"
	}
	switch r.cause {
	case postponed:
		return doc + "Budget"
	case Frozen, Abandoned:
		return doc + "Freezer"
	case viewed:
		return doc + "Viewer"
	case Recorded, Forgotten, Reopened, Replaced, Killed:
		return doc + "Durable"
	}
	if slices.Contains(r.Methods, "VerifySnapshot") {
		return doc + "SnapshotVerifier"
	}
	if slices.Contains(r.Methods, "AdmitClient") {
		return doc + "ClientAdmitter"
	}
	if slices.Contains(r.Methods, "Snapshot") || slices.Contains(r.Methods, "Restore") {
		return doc + "Snapshotter"
	}
	if slices.Contains(r.Methods, "Query") {
		return doc + "Querier"
	}
	return doc + "Application"
}

// violation says how the application has violated its contract.
func (d *difference) violation() string {
	if len(d.script) == 0 {
		return strings.ReplaceAll(d.misuse, thisOp, "no operation")
	}
	last := split(d.script)
	if ops := last[len(last)-1]; len(ops) > 1 {
		return strings.ReplaceAll(d.misuse, thisOp, "a block of "+count(len(ops), "operation"))
	}
	return strings.ReplaceAll(d.misuse, thisOp, d.name(&d.script[len(d.script)-1].op))
}

// name returns an operation or a query as it appears within a sentence.
func (d *difference) name(op *Op) string {
	if op.empty {
		return "a block without operations"
	}
	if op.Query {
		return "the query " + pbft.DescribeOp(nil, op.Data)
	}
	return named(d.describer, op.Data)
}

// onlyDigests reports whether the digests differ although the states do not. If Execute starts goroutines, they may
// have changed the states since the digests were taken.
func (d *difference) onlyDigests() bool { return d.inDigest && !d.starts }

// digestPossible reports whether the evidence leaves open whether Execute or Digest is at fault.
func (d *difference) digestPossible() bool {
	return d.what == state && (d.cause == Chance || d.cause == Time || d.cause == second) && len(d.values) == 0 && !d.starts
}

// symptom says what differs, and at which operation.
func (d *difference) symptom() string {
	op := d.name(&d.script[d.step].op)
	switch {
	case d.what == answer:
		return "replicas give different answers to " + op
	case d.what == emitted:
		return "replicas have different events after " + op
	case d.what == result:
		return "replicas return different results for " + op
	case d.onlyDigests():
		return "replicas in the same state have different digests after " + op
	case d.what == state:
		return "replicas have different digests after " + op
	case d.cause == Omitted:
		return op + " changes the snapshot but not the digest"
	}
	return "replicas write different snapshots after " + op
}

func (r *report) section(title string) {
	if r.Len() > 0 {
		r.WriteString("\n")
	}
	r.WriteString(title + "\n")
}

// writeLocations lists the implicated methods, the line of a panic, and the evidence that narrows the search.
func (r *report) writeLocations() {
	var lines []string
	methods := r.Methods
	if r.what == answer && !slices.Contains(methods, "Query") {
		methods = append(slices.Clone(methods), "Query")
	}
	if r.what == emitted && r.cause != Watched {
		methods = append(slices.Clone(methods), "EventRange", "Event")
	}
	if r.onlyRules {
		methods = nil
	}
	width := 8
	for _, name := range methods {
		width = max(width, len(name))
	}
	for _, name := range r.functions {
		at := storeprobe.Locate(storeprobe.Of(r.describer).Function(name))
		lines = append(lines, fmt.Sprintf("%-*s   %s", width, name, at))
	}
	for _, name := range methods {
		at := methodLocation(reflect.TypeOf(subject(r.describer)), name)
		lines = append(lines, fmt.Sprintf("%-*s   %v", width, name, at))
	}
	if at := r.panicked; at.file != "" {
		lines = append(lines, fmt.Sprintf("%-*s   %v   %s", width, cmp.Or(r.stopped, "panic"), at, at.source()))
	}
	if len(lines) == 0 {
		return
	}
	r.section("where to look")
	for _, line := range lines {
		r.WriteString(indent + strings.TrimSpace(line) + "\n")
	}
	r.wrap(r.evidence())
}

// evidence returns what the test has observed about the cause, or "".
func (d *difference) evidence() string {
	_, adapter := d.describer.(Adapter)
	switch {
	case d.restored != nil && len(d.restored.causes) == 1:
		return d.restored.causes[0] + " is wrong after Restore: the failure disappears if it gets its value from before the restart."
	case d.restored != nil && len(d.restored.causes) > 1:
		return strings.Join(d.restored.causes, " and ") + " are wrong after Restore: the failure disappears if they get their values from before the restart."
	case d.kept != "" && d.cause == Borrowed:
		return d.kept + " points into the bytes of an operation."
	case d.kept != "" && d.cause == Kept:
		return d.kept + " points into the bytes of a query."
	case d.kept != "":
		return d.kept + " shares memory with a result."
	case d.starts && adapter:
		return "The application starts goroutines."
	case d.starts:
		return "Execute starts goroutines."
	case d.cause == Chance && d.reordered():
		what := map[differs]string{result: "results", answer: "answers"}[d.what]
		return "The " + what + " have the same bytes in a different order, which is typical of iterating over a map."
	}
	return ""
}

// writeValues shows how the states differ.
func (r *report) writeValues() {
	title, list, note := "what differs", r.values, ""
	if r.restored != nil && (len(r.restored.shown()) > 0 || len(r.values) == 0) {
		title, list = "what differs directly after Restore", r.restored.shown()
		if len(r.restored.causes) == 0 && len(list) > 0 {
			note = "The test could not tell which of these differences cause the failure."
		}
	}
	// A difference in the digests or snapshots belongs under the heading for Restore only if a restart came last.
	if len(list) == 0 && r.seen[0] != "" {
		if len(r.script) == 0 || !r.script[len(r.script)-1].treated {
			title = "what differs"
		}
		list = []value{{path: "snapshot", sides: r.seen}}
		if r.what != snapshots {
			list[0].path = "digest"
		}
	}
	if r.hidesData() {
		note += " The contents of a database and the variables of a closure cannot be shown. Implement pbft.StateDescriber to see them here."
	}
	if len(list) == 0 && note == "" {
		return
	}
	r.section(title)
	shown, width := list[:min(len(list), valuesShown)], 0
	for _, v := range shown {
		width = max(width, len(v.path))
	}
	for _, v := range shown {
		r.contrast(fmt.Sprintf("%s%-*s", indent, width, v.path), cmp.Or(v.sides[0], "missing"), cmp.Or(v.sides[1], "missing"))
	}
	if more := len(list) - len(shown); more > 0 {
		fmt.Fprintf(r, "%sand %d more\n", indent, more)
	}
	r.wrap(note)
}

// hidesData reports whether the failure may lie in a part of the state that cannot be shown. A field that merely differs
// does not rule that out, because it may be a counter or a cache.
func (r *report) hidesData() bool {
	explained := r.kept != "" || r.onlyDigests() || r.inSnapshot || r.restored != nil && len(r.restored.causes) > 0
	described := len(r.values) > 0 && is[pbft.StateDescriber](r.describer)
	return r.opaque && r.functions == nil && !explained && !described
}

// contrast writes a label and the values of the two replicas, one below the other.
func (r *report) contrast(label, one, two string) {
	r.WriteString(storeprobe.Contrast(label, r.Sides, [2]string{one, two}))
}

// named returns an operation as it appears within a sentence.
func named(a pbft.Application, op []byte) string {
	s := pbft.DescribeOp(a, op)
	switch {
	case s == `""`:
		return "an empty operation"
	case strings.HasPrefix(s, `"`) || strings.HasPrefix(s, "`") || strings.HasPrefix(s, "0x"):
		return s
	}
	return `"` + s + `"` // quotes set the application's description apart from the sentence
}

// describeOp returns an operation as it appears on a line of its own.
func describeOp(a pbft.Application, op *Op) string {
	switch s := describe.Step(a, op.Data); {
	case op.empty:
		return "(a block without operations)"
	case s == `""`:
		return "(an empty operation)"
	default:
		return s
	}
}

// op returns an operation as it appears in the list of steps. The sender is shown if the failure may depend on it.
func (d *difference) op(i int) string {
	op := d.script[i].op
	s := describeOp(d.describer, &op)
	switch {
	case op.empty:
		return s
	case op.alone && d.cause == Queried && d.what != nothing:
		s = "query on one replica: " + describe.Step(nil, op.Data)
	case op.Query:
		s = "query: " + describe.Step(nil, op.Data)
	}
	switch {
	case op.fromMember():
		return fmt.Sprintf("member %d: %s", op.Client, s)
	case slices.ContainsFunc(d.script, func(s step) bool { return !s.op.fromMember() && s.op.Client != 0 }):
		return fmt.Sprintf("client %d: %s", op.Client, s)
	}
	return s
}

var stepsTitles = map[replay]string{
	reproduced:    "steps to reproduce (confirmed by a replay)",
	notReproduced: "steps before the failure (a replay did not reproduce it)",
	notReplayed:   "steps before the failure (not replayed, because the test has already failed)",
}

// writeSteps lists the operations with their results, and the steps that the test adds.
func (r *report) writeSteps() {
	if len(r.script) == 0 {
		return
	}
	r.section(stepsTitles[r.replay])
	from, width := max(len(r.script)-stepsShown, 0), 0
	if r.replay == reproduced && len(r.script) <= stepsInFull {
		from = 0
	}
	if from > 0 {
		fmt.Fprintf(r, "%s(%s omitted)\n", indent, count(from, "earlier operation"))
	}
	for i := from; i < len(r.script); i++ {
		width = max(width, min(len(r.op(i)), 60))
	}
	tried, _ := r.wordingOf(r.trial.cause)
	action, before, end := tried.Action, r.trial.actsBefore(), 0
	epoch := message.Epoch(0)
	for _, ops := range split(r.script) {
		end += len(ops)
		if end <= from {
			continue
		}
		if m := ops[0].op.Members; m != nil && m.Epoch() != epoch {
			epoch = m.Epoch()
			fmt.Fprintf(r, "%sOp.Members changes to epoch %d, with %s\n", indent, epoch, count(m.Len(), "member"))
		}
		acts := action != "" && treated(ops)
		if acts && before {
			r.WriteString(indent + action + "\n")
		}
		bar := ""
		if len(ops) > 1 {
			bar = "| "
			r.WriteString(indent + "in one block:\n")
		}
		for i := max(from, end-len(ops)); i < end; i++ {
			r.writeStep(i, fmt.Sprintf("%3d. %s%-*s", i+1, bar, width, r.op(i)))
		}
		if acts && !before {
			r.WriteString(indent + action + "\n")
		}
	}
	if r.cause == Chance && r.replay == reproduced && r.what != nothing {
		r.WriteString(indent + "(the failure may take several attempts)\n")
	}
	if r.unfinished {
		r.WriteString(indent + "(the time for reducing these steps ran out; adversary.ShrinkFor sets it)\n")
	}
}

// writeStory says what has happened around a kill. Such a failure depends on timing, so it is not reduced.
func (r *report) writeStory() {
	if len(r.story) > 0 {
		r.section("what happened")
		r.WriteString(indent + strings.Join(r.story, "\n"+indent) + "\n")
	}
}

func (r *report) writeStep(i int, label string) {
	op := r.script[i].op
	result := func(side int) string { return pbft.DescribeResult(r.describer, op.Data, r.results[side][i]) }
	bare := op.empty || i >= len(r.results[0]) || i >= len(r.results[1])
	if !bare && len(label) > labelMax {
		r.WriteString(label + "\n")
		label = indent
	}
	switch {
	case bare:
		r.WriteString(strings.TrimRight(label, " ") + "\n")
	case op.Query:
		r.writeAnswers(label, r.results[0][i], r.results[1][i])
	case bytes.Equal(r.results[0][i], r.results[1][i]):
		fmt.Fprintf(r, "%s   %s\n", label, result(0))
	default:
		r.contrast(label, result(0), result(1))
	}
	if op.from != nil {
		op.Data = op.from
		fmt.Fprintf(r, "%s(a malformed copy of %s: clients can send any bytes)\n", indent, r.name(&op))
	}
}

// wrap writes an indented paragraph in lines of at most 100 columns.
func (r *report) wrap(text string) { r.WriteString(storeprobe.Paragraph(indent, text)) }

// reordered reports whether the results or answers that differ have the same bytes in a different order.
func (d *difference) reordered() bool {
	if d.what != result && d.what != answer {
		return false
	}
	a, b := bytes.Clone(d.results[0][d.step]), bytes.Clone(d.results[1][d.step])
	slices.Sort(a)
	slices.Sort(b)
	return bytes.Equal(a, b)
}
