package story

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/quote"
)

const textWidth = 100 // columns

// notation explains the headings and the names of blocks in the steps.
const notation = "A heading names the newest view that a correct replica has entered. Other replicas may be behind. " +
	"A block is named by its sequence number, with a letter if there are several, as in 5a and 5b."

// Text writes the timeline for a terminal: the participants, the setup, the faults, the steps, the final states and a
// summary. If there are more than 200 steps, each stretch of routine steps is replaced by one line. Faults, crashes, view changes,
// evidence and the steps just before the violation are always printed.
func (s *Story) Text(w io.Writer) error { return s.text(w, s.fold()) }

// FullText is like Text, but prints all steps.
func (s *Story) FullText(w io.Writer) error { return s.text(w, []segment{{steps: s.steps}}) }

func (s *Story) text(w io.Writer, steps []segment) error {
	b := bufio.NewWriter(w)
	s.textHead(b)
	s.textSteps(b, steps)
	s.textStates(b)
	fmt.Fprintln(b, "\nSUMMARY")
	for _, line := range s.summary() {
		wrap(b, "  ", "  ", line)
	}
	return b.Flush()
}

func (s *Story) textHead(b *bufio.Writer) {
	if s.Scenario.Name != "" {
		fmt.Fprintln(b, quote.Line(s.Scenario.Name))
	}
	if s.Scenario.About != "" {
		wrap(b, "", "", quote.Lines(s.Scenario.About))
	}
	wrap(b, "", "  ", s.headline())
	fmt.Fprintln(b, "\nPARTICIPANTS")
	width := 0
	for _, r := range s.roles() {
		width = max(width, len(r.Who))
	}
	for _, r := range s.roles() {
		wrap(b, fmt.Sprintf("  %-*s  ", width, r.Who), strings.Repeat(" ", width+4), r.Role)
	}
	fmt.Fprintln(b, "\nSETUP")
	for _, line := range s.setting() {
		wrap(b, "  ", "    ", line)
	}
	fmt.Fprintln(b, "\nINJECTED FAULTS")
	if len(s.faults) == 0 {
		fmt.Fprintln(b, "  none")
	}
	for i := range s.faults {
		f := &s.faults[i]
		number := fmt.Sprintf("  fault %d: ", i+1)
		indent := strings.Repeat(" ", len(number))
		wrap(b, number, indent, joined(f.Text, []phrase{{f.Outcome != "", " (" + f.Outcome + ")"}}))
		for _, part := range f.Parts {
			wrap(b, indent+"- ", indent+"  ", part)
		}
	}
}

// dropped says how many events the recorder dropped.
func (s *Story) dropped() string {
	return fmt.Sprintf("The run is too long to keep in memory, so %d early messages and routine events were dropped.", s.Missing)
}

func (s *Story) textSteps(b *bufio.Writer, all []segment) {
	fmt.Fprintln(b, "\nTIMELINE (numbers in brackets are the steps whose messages have arrived)")
	wrap(b, "  ", "  ", notation)
	if s.Missing > 0 {
		wrap(b, "  ", "  ", s.dropped())
	}
	if len(all) > 1 && s.Broken() != nil {
		fmt.Fprintln(b, "  Routine steps are folded. Shrink the scenario to get a shorter timeline.")
	}
	heading := s.viewHeadings()
	for _, seg := range all {
		for i := range seg.steps {
			if h := heading(&seg.steps[i]); h != "" {
				fmt.Fprintf(b, "  %s\n", h)
			}
			if seg.folded {
				wrap(b, "   ...  ", "        ", seg.summary())
				break
			}
			s.textStep(b, &seg.steps[i])
		}
	}
}

// viewHeadings returns a function to call with the steps in order. It returns the heading to print before a step, or ""
// if the view has not changed.
func (s *Story) viewHeadings() func(*step) string {
	var last *step
	return func(x *step) string {
		if last != nil && last.view == x.view && last.epoch == x.epoch {
			return ""
		}
		last = x
		if x.epoch > 0 {
			return fmt.Sprintf("Epoch %d, view %d, primary %s", x.epoch, x.view, s.primary(x))
		}
		return fmt.Sprintf("View %d, primary %s", x.view, s.primary(x))
	}
}

func (s *Story) textStep(b *bufio.Writer, x *step) {
	who := ""
	if x.who >= 0 {
		who = s.participants[x.who].label
	}
	text := strings.Join(s.sentences(x), "; ")
	if len(x.after) > 0 {
		text += " " + bracket(x.after)
	}
	first := fmt.Sprintf("%5d. %9s  %-10s ", x.number, formatDuration(x.at), who)
	wrap(b, first, strings.Repeat(" ", len(first)), text)
}

// sentences describes the actions of a step.
func (s *Story) sentences(x *step) []string {
	var out []string
	sends := false
	for i := range x.actions {
		a := &x.actions[i]
		text := s.sentence(a)
		if len(a.ids) > 0 && !sends {
			text = "sends " + text
		}
		sends = len(a.ids) > 0
		out = append(out, text)
	}
	return out
}

// sentence describes an action and its recipients.
func (s *Story) sentence(a *action) string {
	text := a.text
	if len(a.ids) > 0 {
		text += " -> " + s.recipients(a)
	}
	if a.lie != "" {
		text += " (Byzantine: " + a.lie + ")"
	}
	return text
}

func bracket(list []int) string {
	var out []string
	for _, n := range list {
		out = append(out, fmt.Sprint(n))
	}
	return "[" + strings.Join(out, " ") + "]"
}

// primary returns the name of the primary at a step (spec V7).
func (s *Story) primary(x *step) string {
	sc, view := &s.Scenario, uint64(x.view)
	if x.epoch == 0 {
		return s.participants[view%uint64(sc.Replicas-sc.Joiners)].label
	}
	voters := slices.Sorted(slices.Values(sc.Changes[x.epoch-1].Voters))
	return s.participants[voters[view%uint64(len(voters))]].label
}

// textStates prints the states of the processes side by side, without the "waits for" row.
func (s *Story) textStates(b *bufio.Writer) {
	if len(s.finalStates) == 0 {
		return
	}
	fmt.Fprintf(b, "\n%s (* = running correct members differ, ! = faulty replica)\n", strings.ToUpper(s.statesTitle()))
	head := stateRow{}
	for i := range s.finalStates {
		label := s.participants[i].label
		if s.participants[i].faulty() {
			label += " !"
		}
		head.Values = append(head.Values, label)
	}
	rows := slices.DeleteFunc(s.states(), func(r stateRow) bool { return r.Name == waitsFor })
	width := 10
	for _, r := range append([]stateRow{head}, rows...) {
		for _, v := range r.Values {
			width = max(width, len(v))
		}
	}
	for _, r := range append([]stateRow{head}, rows...) {
		mark := " "
		if r.Differ {
			mark = "*"
		}
		fmt.Fprintf(b, "  %-11s%s", r.Name, mark)
		for _, v := range r.Values {
			fmt.Fprintf(b, "  %-*s", width, v)
		}
		fmt.Fprintln(b)
	}
}

// wrap writes a text with one indentation for its first line and another for the others.
func wrap(b *bufio.Writer, first, next, text string) {
	line := first
	empty := true
	for word := range strings.FieldsSeq(text) {
		if !empty && len([]rune(line))+1+len([]rune(word)) > textWidth {
			fmt.Fprintln(b, strings.TrimRight(line, " "))
			line, empty = next, true
		}
		if !empty {
			line += " "
		}
		line += word
		empty = false
	}
	fmt.Fprintln(b, strings.TrimRight(line, " "))
}
