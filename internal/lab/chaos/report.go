package chaos

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/refusals"
)

// logMax is how many bytes of each replica's output a report has.
const logMax = 256 << 10

// Log is the end of a replica's output.
type Log struct {
	Replica int
	Text    string
}

func newLog(id int, text string) Log {
	if len(text) > logMax {
		text = "[earlier output is left out]\n" + text[len(text)-logMax:]
	}
	return Log{id, strings.ToValidUTF8(text, "\uFFFD")}
}

// Verdict returns the outcome in one line.
func (r *Result) Verdict() string {
	switch {
	case r.Failure != nil && r.Rounds == 0:
		return "FAILED before the first fault"
	case r.Failure != nil:
		return fmt.Sprintf("FAILED in round %d", r.Rounds)
	case r.Interrupted:
		return "Interrupted before the final checks"
	case r.Warning() != "":
		return r.Warning() + " No violation was found" + r.missingFaults()
	case r.Incomplete:
		return "Passed in part: the digests agree, but the acknowledged operations were not checked" + r.missingFaults()
	case len(r.unreached()) > 0:
		return "Passed in part: no violation was found" + r.missingFaults()
	}
	return "Passed: no violation was found" + r.missingFaults()
}

// Warning returns the sentences that replace "Passed" if the load has done no work, and otherwise "".
func (r *Result) Warning() string {
	if r.Work == nil && r.Unchanged {
		return refusals.UnchangedWarning
	}
	return r.Work.Warning()
}

// missingFaults returns the sentences with which a verdict names the faults that the run did not have.
func (r *Result) missingFaults() (text string) {
	if kinds := r.unreached(); len(kinds) > 0 {
		text += ". Faults not reached: " + Join(kinds)
	}
	var names []string
	for _, line := range r.LeftOut {
		name, _, _ := strings.Cut(line, ":")
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		text += ". Left out: " + strings.Join(names, ", ")
	}
	return text
}

// unreached returns the kinds of faults that were never drawn, or that never had their full effect.
func (r *Result) unreached() []Kind {
	effective := r.counts()
	return slices.DeleteFunc(slices.Clone(r.Faults), func(k Kind) bool { return effective[k] > 0 })
}

// counts returns the number of events of each kind.
func (r *Result) counts() map[Kind]int {
	counts := make(map[Kind]int)
	for _, e := range r.Events {
		counts[e.Kind]++
	}
	return counts
}

// Facts returns what was done and checked, as labels and values.
func (r *Result) Facts() [][2]string {
	counts := r.counts()
	var faults []string
	for _, k := range r.Faults {
		if counts[k] > 0 {
			faults = append(faults, fmt.Sprintf("%d %s", counts[k], k))
		}
	}
	facts := [][2]string{
		{"rounds", fmt.Sprintf("%d in %v", r.Rounds, r.Took.Round(time.Second))},
		{"faults", strings.Join(faults, ", ")},
		{"operations", fmt.Sprintf("%d acknowledged, %d failed", r.Acknowledged, r.Failed)},
		{"blocks", fmt.Sprintf("%d, with %d further executions that agreed", r.Blocks, r.Compared)},
		{"view changes", fmt.Sprintf("%d seen", counts[viewChange])},
		{"state transfers", fmt.Sprintf("%d forced", r.Transfers)},
		{"equal states", fmt.Sprintf("%d comparisons", r.Comparisons)},
		{"log verify", fmt.Sprintf("%d directories accepted", r.Verified)},
	}
	if r.Work != nil {
		facts = append(facts, [2]string{"refusals", r.Work.String()})
	}
	if kinds := r.unreached(); len(kinds) > 0 {
		facts = append(facts, [2]string{"not reached", Join(kinds)})
	}
	for _, line := range r.LeftOut {
		facts = append(facts, [2]string{"left out", line})
	}
	for _, line := range r.Unchecked {
		facts = append(facts, [2]string{"not checked", line})
	}
	if r.Kept != "" {
		facts = append(facts, [2]string{"data kept in", r.Kept})
	}
	return facts
}

//go:embed report.html
var reportHTML string

// WriteHTML writes the report, a page without scripts or external files. command repeats the run.
func (r *Result) WriteHTML(w io.Writer, command string) error {
	return template.Must(template.New("").Parse(reportHTML)).Execute(w, struct {
		*Result
		Command string
		Chart   *chart
	}{r, command, newChart(r)})
}

// chart has two panels and a lane for each kind of event, on one axis of time. Its units are pixels.
type chart struct {
	Width, Height               int
	Rows, Columns               []tick
	Throughput, Median, Slowest string // paths
	Bars                        []bar
}

type tick struct {
	At    int
	Label string
}

type bar struct {
	Event
	X, Y, Width int
}

// The template places its headings and shades by these values.
const panelHeight, throughputBase, latencyBase, laneHeight = 150, 180, 380, 16

func newChart(r *Result) *chart {
	seconds := max(r.Took.Seconds(), 1)
	scale := max(1050/seconds, 3) // a long run scrolls
	c := &chart{Width: int(seconds*scale) + 30}
	for t, step := 0, roundUp(70/scale); float64(t) <= seconds; t += step {
		c.Columns = append(c.Columns, tick{int(float64(t) * scale), fmt.Sprint(t, " s")})
	}
	step := 1
	for _, s := range r.Seconds {
		step = max(step, roundUp(float64(s.Count)/5))
	}
	for i, latency := range []string{"1 ms", "10 ms", "100 ms", "1 s", "10 s", "100 s"} {
		c.Rows = append(c.Rows, tick{throughputBase - i*panelHeight/5, fmt.Sprint(i * step)}, tick{latencyBase - i*panelHeight/5, latency})
	}
	decades := func(d time.Duration) float64 { return math.Log10(d.Seconds() * 1e3) }
	c.Throughput = path(r.Seconds, scale, throughputBase, func(s Second) float64 { return float64(s.Count) / float64(step) })
	c.Median = path(r.Seconds, scale, latencyBase, func(s Second) float64 { return decades(s.Median) })
	c.Slowest = path(r.Seconds, scale, latencyBase, func(s Second) float64 { return decades(s.Slowest) })

	y := latencyBase + 2*laneHeight
	for _, kind := range slices.Concat([]Kind{viewChange, comparison}, r.Faults) {
		c.Rows = append(c.Rows, tick{y, string(kind)})
		for _, e := range r.Events {
			if e.Kind == kind {
				c.Bars = append(c.Bars, bar{e, int(e.From.Seconds() * scale), y - 5, max(int((e.To-e.From).Seconds()*scale), 2)})
			}
		}
		y += laneHeight
	}
	c.Height = y + laneHeight
	return c
}

// path draws values from 0 to 5, with a gap wherever a value is infinite.
func path(seconds []Second, scale, base float64, value func(Second) float64) string {
	var b strings.Builder
	verb := 'M'
	for i, s := range seconds {
		if v := value(s); math.IsInf(v, 0) {
			verb = 'M'
		} else {
			fmt.Fprintf(&b, "%c%.0f %.0fh0", verb, (float64(i)+0.5)*scale, base-min(max(v, 0), 5)*panelHeight/5)
			verb = 'L'
		}
	}
	return b.String()
}

// roundUp returns the first of 1, 2, 5, 10, 20 and so on that is at least x.
func roundUp(x float64) int {
	for power := 1; ; power *= 10 {
		for _, n := range []int{power, 2 * power, 5 * power} {
			if float64(n) >= x {
				return n
			}
		}
	}
}
