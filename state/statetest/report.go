package statetest

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state/result"
)

const (
	indent      = "     "
	callsShown  = 30 // half from the beginning of a longer log, and half from its end
	valuesShown = 8
)

// side is one of two replicas that should be equal.
type side struct {
	label string
	log   []*call
	state statedb.Image
}

// contrast returns the first difference from a call on, or nil. Its call is that of the second side. Only a difference
// of charges, or from a panic, has advice.
func (c *checker) contrast(sides [2]side, from int) *violation {
	one, two := sides[0], sides[1]
	i := from + firstDifference(one.log[from:], two.log[from:])
	if i == len(one.log) && i == len(two.log) && !differ(one.state, two.state, "") {
		return nil
	}
	v := &violation{at: two.log[min(i, len(two.log)-1)], sides: [2]string{one.label, two.label}, what: "the states differ"}
	var charges [2]storeprobe.Charge
	if i < min(len(one.log), len(two.log)) {
		a, b := one.log[i], two.log[i]
		charges = [2]storeprobe.Charge{a.charge, b.charge}
		one.state, two.state = a.after, b.after
		if !bytes.Equal(a.result, b.result) {
			v.differences = []storeprobe.Difference{{Name: "result", Sides: contrastResults(a.result, b.result)}}
		}
	}
	v.differences = append(v.differences, c.differences(one.state, two.state, "")...)
	if len(v.differences) == 0 && charges[0] != charges[1] {
		v.differences = []storeprobe.Difference{{Name: "charge", Sides: [2]string{charges[0].String(), charges[1].String()}}}
		v.advice = storeprobe.ChargeAdvice
		if charges[0].Written == charges[1].Written && charges[0].Spent == charges[1].Spent {
			v.differences = []storeprobe.Difference{{Name: "amount read", Sides: [2]string{describeReads(charges[0]), describeReads(charges[1])}}}
			v.advice = changedReads
		}
	}
	if i < len(one.log) && isPanic(one.log[i].result) {
		v.advice = storeprobe.PanicAdvice
	}
	if len(v.differences) > 0 {
		v.what = "the " + abbreviate(v.differences[0].Name) + " differs"
	}
	return v
}

func describeReads(c storeprobe.Charge) string {
	return fmt.Sprintf("%d bytes (entries: %d)", c.ReadBytes, c.ReadEntries)
}

// isPanic reports whether a result is that of a panic in Apply or Expire.
func isPanic(encoded []byte) bool {
	return bytes.Equal(encoded, encode(nil, result.ErrPanic)) || bytes.Equal(encoded, encode(nil, extension.SetAsideError{Reason: result.ErrPanic}))
}

func (c *checker) differences(a, b statedb.Image, kinds string) []storeprobe.Difference {
	one, two := make(map[string][]byte), make(map[string][]byte)
	for key, values := range changes(a, b, kinds) {
		one[key], two[key] = values[0], values[1]
	}
	return c.readers[0].Differences(one, two)
}

// sideAfter returns the machine as it was after a number of steps.
func (m *machine) sideAfter(steps int, label string) side {
	end := m.ends[steps-1]
	return side{label, m.main.log[:end.calls], end.state}
}

// Report implements storeprobe.Scripted.
func (m *machine) Report(other storeprobe.Scripted, f storeprobe.Finding) (what, text string) {
	second := other.(*machine)
	shown, v := second, second.violation
	if f.Summary != "" {
		v = m.contrast([2]side{m.sideAfter(f.Steps, f.Sides[0]), second.sideAfter(f.Steps, f.Sides[1])}, 0)
	}
	switch {
	case v == nil: // the replicas are equal, but a check has failed on only one
		if second.violation == nil {
			shown = m
		}
		v = shown.violation
		v.advice += " This happened on only one of two replicas, so the test's functions or the old release are not deterministic."
	case f.Summary != "":
		v.what = strings.Replace(f.Summary, "$", v.function(), 1) + ": " + v.what
		v.advice = f.Advice
	}
	m.reported = f.Steps
	if slices.ContainsFunc(shown.sent, func(s *submission) bool { return s.damaged }) {
		m.reported += 2 // needless damage would distract from the cause
	}
	return abbreviate(v.what), shown.describe(v, f.Reproduced)
}

func (m *machine) describe(v *violation, reproduced bool) string {
	var b strings.Builder
	b.WriteString("where to look\n" + m.locate(v.function()))
	if v.function() == "Expire" { // Apply sets and cancels deadlines
		b.WriteString(m.locate("Apply"))
	}
	b.WriteString(m.locate(v.test) + v.site)
	if reproduced {
		b.WriteString("\nsteps to reproduce (confirmed by a replay)\n")
	} else {
		b.WriteString("\nsteps before the failure (a replay did not reproduce it, which suggests state in a package variable or a closure)\n")
	}
	m.writeCalls(&b, m.main.log[:slices.Index(m.main.log, v.at)+1])
	if len(v.differences) > 0 {
		b.WriteString("\nwhat differs\n")
	}
	for _, d := range v.differences[:min(len(v.differences), valuesShown)] {
		b.WriteString(storeprobe.Contrast(indent+abbreviate(d.Name), v.sides, d.Sides))
	}
	b.WriteString(more(indent, len(v.differences)))
	b.WriteString("\nwhat to do\n" + storeprobe.Paragraph(indent, v.advice))
	return b.String()
}

func more(indent string, values int) string {
	if values <= valuesShown {
		return ""
	}
	return fmt.Sprintf("%sand %d more\n", indent, values-valuesShown)
}

// locate returns the line of a report for a field of state.Config or Test, or "".
func (c *checker) locate(name string) string {
	function := map[string]any{
		"Apply": c.rules.Apply, "Query": c.rules.Query, "Migrate": c.rules.Migrate, "Expire": c.rules.Expire,
		"AdmitClient": c.rules.AdmitClient, "AdmitWatcher": c.rules.AdmitWatcher,
		"Workload": c.Workload, "Queries": c.Queries, "Invariant": c.Invariant, "Transition": c.Transition,
	}[name]
	if function == nil {
		return ""
	}
	return locationLine(name, cmp.Or(storeprobe.Locate(function), "is not set"))
}

func locationLine(label, where string) string {
	return fmt.Sprintf("%s%-10s  %s\n", indent, label, where)
}

// writeCalls lists calls with their results and writes.
func (c *checker) writeCalls(b *strings.Builder, log []*call) {
	const deeper = indent + "    "
	if len(log) > 1 && !log[0].hasEffect() {
		log = log[1:]
	}
	for i, call := range log {
		if i >= callsShown/2 && i < len(log)-callsShown/2 {
			if i == callsShown/2 {
				fmt.Fprintf(b, "%s(%d steps omitted)\n", indent, len(log)-callsShown)
			}
			continue
		}
		fmt.Fprintf(b, "%3d. %s", i+1, abbreviate(call.text))
		if i > 0 && call.function == "Apply" && log[i-1].function == "Apply" && call.seq == log[i-1].seq {
			b.WriteString(" (in the same block)")
		}
		if call.function != "" {
			b.WriteString("   -> " + abbreviate(describeResult(call.result)))
		}
		b.WriteString("\n")
		writes := c.differences(call.before, call.after, shownKeys)
		for _, d := range writes[:min(len(writes), valuesShown)] {
			b.WriteString(deeper + abbreviate(d.Write()) + "\n")
		}
		b.WriteString(more(deeper, len(writes)))
	}
}

func describeResult(encoded []byte) string {
	switch {
	case encoded == nil:
		return "panics"
	case encoded[0] == result.Failed:
		return "error " + pbft.DescribeOp(nil, encoded[1:])
	case isRepeat(encoded):
		_, outcome, _ := bytes.Cut(encoded, []byte(" "))
		return "repeat " + pbft.DescribeOp(nil, outcome)
	case len(encoded) == 1:
		return "ok"
	}
	return pbft.DescribeOp(nil, encoded[1:])
}

// contrastResults describes two results that differ, so that the difference shows even if they are long.
func contrastResults(a, b []byte) [2]string {
	const (
		context     = 32
		surelyShown = 100 // bytes of any value, by pbft.DescribeOp
	)
	equal := 0
	for equal < min(len(a), len(b)) && a[equal] == b[equal] {
		equal++
	}
	if equal <= surelyShown && describeResult(a) != describeResult(b) {
		return [2]string{describeResult(a), describeResult(b)}
	}
	from := max(equal-context, 0)
	return [2]string{"..." + pbft.DescribeOp(nil, a[from:]), "..." + pbft.DescribeOp(nil, b[from:])}
}

// String describes the input. It shows the payload if there is one, because the rest is a signature and an encoding.
func (in *input) String() string {
	text := quote(in.data)
	switch {
	case in.original != nil:
		text += " (altered from " + quote(in.original) + ")"
	case in.damaged:
		text = quote(in.payload) + " (damaged by the test)"
	case in.payload != nil:
		text = quote(in.payload)
	}
	if name := in.signer(); name != "" {
		text += " by " + name
	}
	if in.forged {
		text += " (with a wrong or empty signature)"
	}
	if in.client != defaultClient() {
		text += fmt.Sprintf(" from client %x...", in.client[:4])
	}
	return text
}

// signer returns the name of a Key that the input has outside its payload, or "".
func (in *input) signer() string {
	if in.payload == nil {
		return ""
	}
	for _, word := range longHex.FindAllString(strings.Replace(string(in.data), string(in.payload), " ", 1), -1) {
		if name, ok := keyNames.Load(word); ok {
			return name.(string)
		}
	}
	return ""
}

// quote allows more text than pbft.DescribeOp, because any part of a step may be the cause of a failure.
func quote(data []byte) string {
	const most = 4 << 10
	text := string(data)
	switch {
	case len(text) > most:
		return fmt.Sprintf("%q... (%d bytes, SHA-256 %.4x)", text[:most], len(text), sha256.Sum256(data))
	case strings.Contains(text, `"`) && strconv.CanBackquote(text):
		return "`" + text + "`"
	}
	return strconv.Quote(text)
}

var longHex = regexp.MustCompile(`\b[0-9a-f]{40,}`)

// abbreviate shortens the public keys, hashes and signatures in a text. It names the results of Key.
func abbreviate(text string) string {
	return longHex.ReplaceAllStringFunc(text, func(word string) string {
		if name, ok := keyNames.Load(word); ok {
			return fmt.Sprintf("<%s>", name)
		}
		return word[:8] + "..."
	})
}

func formatTime(t time.Time) string { return t.Format(time.RFC3339Nano) }
