package score

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/bug"
)

// Markdown returns the Summary, followed by a table of the results for each bug.
func (t *Table) Markdown() string {
	var b strings.Builder
	b.WriteString(t.Summary() + "\n")
	header(&b, "bug", "class", "description", "strategy", "result", "smallest reproduction")
	for _, x := range Bugs(0) {
		for _, c := range t.Cells {
			if c.Bug == x.ID {
				row(&b, x.ID, x.Class.String(), x.What, c.Strategy, c.String(), c.size())
			}
		}
	}
	return b.String()
}

// Summary returns a short Markdown report: how many of the bugs that each strategy searched for it found, and which ones
// no strategy found within the limit of their class. It also compares each class with its goal, and gives the score of
// each subsystem and each group of rules.
func (t *Table) Summary() string {
	var b strings.Builder
	header(&b, "strategy", "description", "found", "class E", "class M", "class D")
	for _, s := range Strategies() {
		if slices.ContainsFunc(t.Cells, func(c Cell) bool { return c.Strategy == s.Name }) {
			row(&b, s.Name, s.About, t.found(s, 0), t.found(s, bug.Easy), t.found(s, bug.Medium), t.found(s, bug.Directed))
		}
	}
	var missed []string
	for _, x := range Bugs(0) {
		if !t.Killed(x) && t.measured(x) {
			missed = append(missed, x.ID)
		}
	}
	fmt.Fprintf(&b, "\n- Not found by any strategy: %s.\n", cmp.Or(strings.Join(missed, ", "), "none"))
	fmt.Fprintf(&b, "- False alarms: %s.\n", t.alarms())
	t.compareWithGoals(&b)
	t.breakdown(&b, "subsystem", subsystem)
	t.breakdown(&b, "group of rules", ruleGroup)
	return b.String()
}

// measured reports whether any strategy has searched for a bug.
func (t *Table) measured(x bug.Bug) bool {
	return slices.ContainsFunc(t.Cells, func(c Cell) bool { return c.Bug == x.ID })
}

// compareWithGoals writes a line for each class that was measured.
func (t *Table) compareWithGoals(b *strings.Builder) {
	for _, g := range t.Goals() {
		found, tried := 0, 0
		for _, x := range Bugs(g.Class) {
			if t.measured(x) {
				tried++
			}
			if t.Killed(x) {
				found++
			}
		}
		if tried > 0 {
			fmt.Fprintf(b, "- Class %v, by any strategy: %s. The goal for the whole class is %v.\n", g.Class, share(found, tried), g)
		}
	}
}

// found formats how many bugs of a class, or of all classes if class is 0, a strategy found and searched for.
func (t *Table) found(s Strategy, class bug.Class) string {
	found, tried := 0, 0
	for _, x := range Bugs(class) {
		if c := t.Get(x.ID, s.Name); c != nil {
			tried++
			if c.Killed {
				found++
			}
		}
	}
	return fmt.Sprintf("%d of %d", found, tried)
}

// alarms formats how often the engine failed without a seeded bug.
func (t *Table) alarms() string {
	var runs uint64
	for _, c := range t.Cells {
		if c.Bug == Clean {
			runs += c.Worlds
		}
	}
	return fmt.Sprintf("%d in %s runs", len(t.FalseAlarms()), grouped(float64(runs)))
}

// size formats the size of the scenario, if it was shrunk.
func (c *Cell) size() string {
	if c.Shrink == 0 {
		return ""
	}
	return fmt.Sprintf("%d events", c.Events)
}

// least returns the cell with a bug's smallest scenario, or nil.
func (t *Table) least(name string) (least *Cell) {
	for i := range t.Cells {
		if c := &t.Cells[i]; c.Bug == name && c.Shrink > 0 && (least == nil || c.Events < least.Events) {
			least = c
		}
	}
	return least
}

func row(b *strings.Builder, cells ...string) { fmt.Fprintf(b, "| %s |\n", strings.Join(cells, " | ")) }

func header(b *strings.Builder, titles ...string) {
	row(b, titles...)
	fmt.Fprintf(b, "|%s\n", strings.Repeat("---|", len(titles)))
}

// String returns the number of runs, the processor time and, if the bug was found, the violated invariant.
func (c *Cell) String() string {
	switch {
	case c == nil:
		return ""
	case c.Killed && c.Seed != 0:
		return fmt.Sprintf("found in run %d (seed %d, %s, %s)", c.Worlds, c.Seed, seconds(c.CPU), c.Oracle)
	case c.Killed:
		return fmt.Sprintf("found in run %d (%s, %s)", c.Worlds, seconds(c.CPU), c.Oracle)
	case c.Bug != Clean && (c.Seed != 0 || c.Reached != 0):
		return fmt.Sprintf("missed in %d runs (%s): reached in %d, changed %d traces", c.Worlds, seconds(c.CPU), c.Reached, c.Changed)
	}
	return fmt.Sprintf("no failure in %d runs (%s)", c.Worlds, seconds(c.CPU))
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

// Insert replaces the text between the lines <!-- NAME: begin --> and <!-- NAME: end --> of a document.
func Insert(doc, name, text string) (string, error) {
	begin, end := "<!-- "+name+": begin -->\n", "<!-- "+name+": end -->"
	head, rest, ok := strings.Cut(doc, begin)
	_, tail, ends := strings.Cut(rest, end)
	if !ok || !ends {
		return "", fmt.Errorf("score: the document lacks the marker lines %q and %q; add them where the table belongs", strings.TrimSpace(begin), end)
	}
	return head + begin + text + end + tail, nil
}
