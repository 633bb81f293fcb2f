package score

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/explore"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/twins"
)

// Figure is one measured property of the test harness.
type Figure struct {
	What     string
	Goal     string
	Measured string
	How      string // the command that measures it
}

// speed is a repeatable task whose rate is measured.
type speed struct {
	what, goal, unit, how string
	play                  func(i uint64) float64 // runs repetition i and returns the number of units done
}

// speeds are the rates that Speeds measures, with all invariants and trace hashes.
func speeds() []speed {
	many := sim.Busy()
	space, err := twins.New(twins.Shape{})
	must(err)
	world := func(decisions int) func(i uint64) float64 {
		return func(i uint64) float64 {
			return one(sim.Play(sim.Generate(sim.Seed(i+1), sim.Options{Replicas: 4, Decisions: decisions})))
		}
	}
	return []speed{
		{"decisions without faults, n = 4", "15,000 to 40,000 /s", "/s", "go test -run '^$' -bench World/many ./adversary/sim", func(i uint64) float64 {
			return one(sim.Run(sim.Seed(i), many)) * float64(many.Decisions)
		}},
		{"runs of 100 decisions with faults and Byzantine replicas", "150 /s", "/s", "twothirds simulate --decisions 100 --replicas 4 --workers 1 --seeds 1..2000", world(100)},
		{"runs of 20 decisions with faults and Byzantine replicas", "", "/s", "twothirds simulate --replicas 4 --workers 1 --seeds 1..5000", world(20)},
		{"Twins scenarios of 8 views, 4 replicas and a twin", "1,500 /s", "/s", "go test -run '^$' -bench Twins ./adversary/twins", func(i uint64) float64 {
			return one(sim.Play(space.Pick(1, i)))
		}},
		{"distinct states explored by the model checker", "100,000 /s", "/s", "twothirds exhaust --byzantine 3", func(uint64) float64 {
			r, err := explore.Run(explore.World{Byzantine: 3}, explore.Options{})
			must(err)
			return float64(r.States)
		}},
	}
}

// one returns 1 for a run that did not fail.
func one(r *sim.Result) float64 {
	if r.Failure != nil {
		panic(r.Failure) // a false alarm makes the measurement worthless
	}
	return 1
}

func must(err error) {
	if err != nil {
		panic(err) // impossible with these arguments
	}
}

// rounds is how often each speed is measured. The measurements are interleaved, so that temporary load on the machine
// affects all of them.
const rounds = 5

// Speeds measures the simulator's rates within a total budget of processor time. It reports the median and the range of
// several rounds.
func Speeds(budget time.Duration) (list []Figure) {
	all := speeds()
	turn := budget / time.Duration(rounds*len(all))
	rates, next := make([][]float64, len(all)), make([]uint64, len(all))
	for range rounds {
		for k := range all {
			start, units := cpuTime(), 0.0
			for cpuTime()-start < turn || units == 0 {
				units += all[k].play(next[k])
				next[k]++
			}
			rates[k] = append(rates[k], units/(cpuTime()-start).Seconds())
		}
	}
	for k := range all {
		slices.Sort(rates[k])
		low, mid, high := rates[k][0], rates[k][rounds/2], rates[k][rounds-1]
		list = append(list, Figure{all[k].what, all[k].goal, fmt.Sprintf("%s %s (%s to %s)", grouped(mid), all[k].unit, grouped(low), grouped(high)), all[k].how})
	}
	return list
}

// grouped formats a number with commas between thousands.
func grouped(x float64) string {
	s := fmt.Sprintf("%.0f", x)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Closed exhaustively explores the model of one block and two views, with each replica as the Byzantine one.
func Closed() Figure {
	start, states := cpuTime(), 0
	for liar := range 4 {
		r, err := explore.Run(explore.World{Byzantine: liar}, explore.Options{})
		must(err)
		if !r.Closed {
			panic(fmt.Sprint("search incomplete: ", r))
		}
		states += r.States
	}
	took := cpuTime() - start
	return Figure{
		"exhaustive search of one block and two views, with each replica as the Byzantine one", "completes in the full run",
		fmt.Sprintf("complete: %s states in %s of CPU time", grouped(float64(states)), seconds(took)), "twothirds exhaust --byzantine 0 (1, 2, 3)",
	}
}

// Figures summarizes a table of cells.
func (t *Table) Figures() (list []Figure) {
	const how = "make score-full"
	for _, g := range t.Goals() {
		all := len(Bugs(g.Class))
		n := all - len(t.Survivors(g))
		list = append(list, Figure{
			fmt.Sprintf("bugs of class %v found", g.Class), g.String(), share(n, all), how,
		})
	}
	list = append(list, Figure{"false alarms of all strategies", "0", t.alarms(), how})
	return append(list, t.shrunk(how))
}

// shrunk summarizes how small failing scenarios became, and how long that took.
func (t *Table) shrunk(how string) Figure {
	var events []int
	var slowest time.Duration
	for _, x := range Bugs(0) {
		if c := t.least(x.ID); c != nil {
			events = append(events, c.Events)
			slowest = max(slowest, c.Shrink)
		}
	}
	f := Figure{"smallest reproduction of a bug", "25 events in 30 s", "not measured", how}
	if len(events) > 0 {
		slices.Sort(events)
		f.Measured = fmt.Sprintf("median %d events over %d bugs (90th percentile %d, maximum %d); shrinking took up to %s",
			events[len(events)/2], len(events), events[len(events)*9/10], events[len(events)-1], seconds(slowest))
	}
	return f
}

// FigureTable formats figures as a Markdown table.
func FigureTable(list []Figure) string {
	var b strings.Builder
	header(&b, "figure", "goal", "measured", "command")
	for _, f := range list {
		row(&b, f.What, f.Goal, f.Measured, "`"+f.How+"`")
	}
	return b.String()
}
