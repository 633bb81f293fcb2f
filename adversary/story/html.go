package story

import (
	_ "embed" // the parts of the page
	"fmt"
	"html/template"
	"io"
	"math"
	"strings"
)

//go:embed page.html
var pageHTML string

//go:embed page.css
var pageCSS template.CSS

//go:embed page.js
var pageJS template.JS

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"percent": func(part, whole int) string { return fmt.Sprintf("%.3f%%", 100*float64(part)/float64(whole)) },
}).Parse(pageHTML))

// content is the data for the page's template.
type content struct {
	CSS         template.CSS
	JS          template.JS
	Title       string
	About       string
	Headline    string
	Short       string
	Must        string
	Broken      bool
	Roles       []roleOf
	Setting     []string
	Faults      []fault
	Verdict     []string
	Notes       []string
	Drawing     *drawing
	Notation    string
	Steps       []htmlStep
	States      []stateRow
	StatesTitle string
	Processes   int
	Scenario    string
	Hash        string
}

// HTML writes the timeline as a self-contained page with a message diagram, the steps, the final states and a summary.
// In a long timeline, stretches of routine steps are folded. The page is readable without scripts, which add tooltips,
// filters and zoom.
func (s *Story) HTML(w io.Writer) error {
	c := content{
		CSS: pageCSS, JS: pageJS, Title: s.title(), About: s.Scenario.About, Headline: s.headline(), Notation: notation,
		Roles: s.roles(), Setting: s.setting(), Verdict: s.summary(), Drawing: s.draw(), Steps: s.htmlSteps(),
		Faults: s.faults, States: s.states(), StatesTitle: s.statesTitle(), Processes: len(s.finalStates),
		Scenario: string(s.Result.Scenario.TOML()), Hash: fmt.Sprintf("%016x", s.Result.Hash),
	}
	if f := s.Result.Failure; f != nil {
		c.Broken, c.Short, c.Must = true, fmt.Sprintf("%s violated at %s", oracleName(f.Oracle), formatDuration(f.At)), mustHold(f.Oracle)
	}
	c.Notes = s.notes(c.Drawing)
	return page.Execute(w, c)
}

func (s *Story) title() string {
	if s.Scenario.Name != "" {
		return s.Scenario.Name
	}
	if f := s.Result.Failure; f != nil {
		return oracleName(f.Oracle) + " violated"
	}
	return "Simulation run"
}

// notes lists what the page leaves out.
func (s *Story) notes(d *drawing) []string {
	var out []string
	if s.Missing > 0 {
		out = append(out, s.dropped())
	}
	if d.Quiet {
		out = append(out, fmt.Sprintf("The diagram shows %d of %d messages. It omits STATUS messages and retransmissions.", d.Drawn, d.All))
	}
	if d.KeyOnlyUntil != "" {
		out = append(out, fmt.Sprintf("Before %s, it shows only faults, view changes and Byzantine messages.", d.KeyOnlyUntil))
	}
	if len(s.steps) > expandableMax {
		out = append(out, fmt.Sprintf("To keep the page small, routine steps before step %d cannot be expanded.", len(s.steps)-expandableMax+1))
	}
	return out
}

// expandableMax limits the size of the page. A folded step is included only if it is among this many last steps.
const expandableMax = 3000

// htmlStep is a step, the heading of a view, or a fold of routine steps.
type htmlStep struct {
	Heading string
	Fold    string     // summary of the folded steps
	Folded  []htmlStep // the folded steps that the page includes
	Number  int
	At, Who string
	Class   string
	Acts    []htmlAct
	After   []int
}

type htmlAct struct {
	Text string
	Lie  string
}

func (s *Story) htmlSteps() []htmlStep {
	var out []htmlStep
	heading := s.viewHeadings()
	for _, seg := range s.fold() {
		for i := range seg.steps {
			if h := heading(&seg.steps[i]); h != "" {
				out = append(out, htmlStep{Heading: h})
			}
			if seg.folded {
				out = append(out, s.htmlFold(seg))
				break
			}
			out = append(out, s.htmlStep(&seg.steps[i]))
		}
	}
	return out
}

func (s *Story) htmlFold(seg segment) htmlStep {
	h := htmlStep{Fold: seg.summary()}
	for i := range seg.steps {
		if x := &seg.steps[i]; x.number > len(s.steps)-expandableMax {
			h.Folded = append(h.Folded, s.htmlStep(x))
		}
	}
	return h
}

func (s *Story) htmlStep(x *step) htmlStep {
	h := htmlStep{Number: x.number, At: formatDuration(x.at), After: x.after}
	if x.who >= 0 {
		h.Who = s.participants[x.who].label
		if s.participants[x.who].faulty() {
			h.Class = "liar"
		}
	}
	if x.broken {
		h.Class += " broken"
	}
	for _, a := range x.actions {
		lie := a.lie
		a.lie = ""
		h.Acts = append(h.Acts, htmlAct{s.sentence(&a), lie})
	}
	return h
}

// Head returns the corners of the arrow's head.
func (a arrow) Head() string {
	dx, dy := float64(a.X2-a.X1), float64(a.Y2-a.Y1)
	length := math.Hypot(dx, dy)
	if length == 0 {
		return ""
	}
	dx, dy = dx/length, dy/length
	var b strings.Builder
	for _, c := range [][2]float64{{0, 0}, {-8, 3.2}, {-8, -3.2}} {
		fmt.Fprintf(&b, "%.1f,%.1f ", float64(a.X2)+c[0]*dx-c[1]*dy, float64(a.Y2)+c[0]*dy+c[1]*dx)
	}
	return b.String()
}
