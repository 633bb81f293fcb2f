package story

import (
	"bytes"
	"fmt"
	"html"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The text and the page of a generated run agree with its scenario and with the simulator. Every second run is made to
// fail, so that its timeline is cut down to a causal past.
func TestTimelinesTellTheTruth(t *testing.T) {
	for seed := range uint64(longtest.Pick(4, 200)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			sc := sim.Generate(sim.Seed(seed), sim.Options{})
			var with []sim.Option
			if seed%2 == 1 {
				with = append(with, sim.WithInvariant(stop{at: sc.Heal/2 + 20*clock.Millisecond}))
			}

			audited(t, sc, with...)
		})
	}
}

// These scenarios have the faults that are easiest to misreport.
func TestSavedTimelines(t *testing.T) {
	for file, c := range map[string]struct{ has, lacks []string }{
		"flip-and-floods": {has: []string{
			"faulty: a bit flips in its application", "floods replica 0 with requests that open sessions", "floods replica 1 with bundles",
			"stops permanently, because it differs from a stable checkpoint",
		}},
		"graceful-stop": {has: []string{"stops gracefully"}, lacks: []string{"crashes"}},
		"pauses": {has: []string{
			"is paused for 290 ms, but its process ends at 20 ms", "is down, and will be paused from its start at 45 ms to 60 ms",
		}},
		"removed": {has: []string{"stops, because it is no longer a member"}, lacks: []string{"Byzantine: ", "suffers", "decided *"}},
	} {
		t.Run(file, func(t *testing.T) {
			b, err := os.ReadFile("testdata/" + file + ".toml")
			require.NoError(t, err)
			sc, err := sim.ParseScenario(b)
			require.NoError(t, err)

			a := audited(t, sc)

			require.Nil(t, a.Broken())
			for _, want := range c.has {
				a.says(want)
			}
			for _, wrong := range c.lacks {
				require.NotContains(t, a.text, wrong)
				require.NotContains(t, a.page, wrong)
			}
		})
	}
}

// audit compares a timeline with its scenario, and with what the simulator tells an invariant.
type audit struct {
	*Story

	t          *testing.T
	text, page string // their words, without markup and without the scenario file
	world      *sim.World
	up         []bool // by process, at the violation or at the end
	violated   bool
}

func (*audit) Name() string { return "audit" }

func (a *audit) OnEvent(w *sim.World, e sim.Event) error {
	a.violated = a.violated || e.Kind == sim.EventViolation
	if e.Kind == sim.EventViolation || e.Kind == sim.EventBoot && a.violated { // the violation is a part of that start
		return a.AtEnd(w)
	}
	return nil
}

func (a *audit) AtEnd(w *sim.World) error {
	a.world, a.up = w, nil
	for i := range w.Processes() {
		a.up = append(a.up, w.Up(i))
	}
	return nil
}

var (
	markup      = regexp.MustCompile(`<[^>]*>`)
	otherClient = regexp.MustCompile(`(->|to|\d,) c\d\b`)
)

func audited(t *testing.T, sc sim.Scenario, with ...sim.Option) *audit {
	t.Helper()
	a := &audit{t: t}
	a.Story = New(sc, append(with, sim.WithInvariant(a))...)
	var text, page bytes.Buffer
	require.NoError(t, a.Text(&text))
	require.NoError(t, a.HTML(&page))
	_, body, _ := strings.Cut(page.String(), "<body>")
	intro, rest, _ := strings.Cut(body, "<svg")
	_, rest, _ = strings.Cut(rest, "</svg>")
	rest, _, _ = strings.Cut(rest, "Scenario file")
	a.text = strings.Join(strings.Fields(text.String()), " ")
	a.page = strings.Join(strings.Fields(html.UnescapeString(markup.ReplaceAllString(intro+rest, " "))), " ")

	a.checkFaults()
	a.checkRoles()
	a.checkSteps()
	a.checkSenders()
	a.checkBands()
	a.checkStates()
	require.NotRegexp(t, otherClient, a.text)
	require.NotContains(t, a.text, "suffers a fault:", "describeFault lacks the words for a note")
	return a
}

// says requires that both the text and the page contain some words.
func (a *audit) says(words string) {
	a.t.Helper()
	inText, onPage := strings.Contains(a.text, words), strings.Contains(a.page, words) // too long to print
	require.True(a.t, inText, "the text lacks %q", words)
	require.True(a.t, onPage, "the page lacks %q", words)
}

// checkFaults checks that each entry of each list of faults is described, as it would be if it were the only one.
func (a *audit) checkFaults() {
	sc := a.Scenario
	for f, list := range reflect.ValueOf(sc).Fields() {
		for i := 0; list.Kind() == reflect.Slice && f.Name != "Changes" && i < list.Len(); i++ {
			alone := &Story{Scenario: sim.Scenario{Heal: sc.Heal}, participants: a.participants}
			reflect.ValueOf(&alone.Scenario).Elem().FieldByIndex(f.Index).Set(list.Slice(i, i+1))
			if f.Name == "Floods" {
				alone.Scenario.Byzantine = sc.Byzantine
			}
			for _, x := range alone.listFaults() {
				a.says(x.Text)
			}
		}
	}
	for i := range a.faults {
		a.says(a.faults[i].Text)
	}
	for _, l := range sc.Byzantine {
		for _, name := range regexp.MustCompile(`[a-z-]+`).FindAllString(l.Behaviour, -1) {
			if b := liar.Find(name); b != nil {
				a.says(strings.Split(b.About, "; breaks")[0])
			}
		}
	}
}

// failing returns the replicas that count among the f faulty ones, or have a bug in their application.
func (a *audit) failing() []int {
	sc := &a.Scenario
	list := slices.Concat(sc.Faulty(), sc.Gone())
	for _, d := range sc.Disks {
		if countsAgainstF(d.Fault) {
			list = append(list, a.identity(d.Replica))
		}
	}
	for _, m := range sc.Mistakes {
		list = append(list, m.Replicas...)
	}
	return list
}

func (a *audit) checkRoles() {
	for i := range a.processes() {
		require.Equal(a.t, slices.Contains(a.failing(), a.identity(i)), !strings.HasPrefix(a.role(i), "correct"), "%d is %s", i, a.role(i))
	}
	for _, r := range a.roles() {
		a.says(r.Who + " " + r.Role)
	}
}

// checkSteps checks that each fault that occurs has a step that is not folded, and that a planned stop is told as such.
func (a *audit) checkSteps() {
	for i := range a.Events {
		e := &a.Events[i]
		if e.Kind != sim.EventCrash && e.Kind != sim.EventPause && e.Kind != sim.EventFault {
			continue
		}
		require.True(a.t, slices.ContainsFunc(a.steps, func(x step) bool {
			return x.key && x.at == e.At && x.who == e.Replica && slices.Contains(a.sentences(&x), a.describeEvent(e))
		}), "no step shows %v", e)
		for _, c := range a.Scenario.Crashes {
			if e.Kind == sim.EventCrash && c.Replica == e.Replica && c.At == e.At && c.Down == e.Until {
				label, _ := endMark(e)
				require.Equal(a.t, c.Orderly, label != "crash", "%+v is drawn as %s", c, label)
			}
		}
	}
	for _, f := range a.Scenario.Floods {
		begins := slices.ContainsFunc(a.steps, func(x step) bool {
			return x.at == f.From && strings.Contains(strings.Join(a.sentences(&x), " "), "begins: an attacker floods")
		})
		require.Equal(a.t, f.From <= a.Result.Elapsed, begins, "%+v", f)
	}
}

// checkSenders checks that a process that is down or paused sends nothing, unless that is marked as Byzantine, and that
// only the messages of replicas that may lie are marked.
func (a *audit) checkSenders() {
	up, pausedTo := map[int]bool{}, map[int]clock.Duration{}
	for i := range a.Events {
		switch e := &a.Events[i]; {
		case e.Kind == sim.EventBoot:
			up[e.Replica] = true
		case ends(e):
			up[e.Replica], pausedTo[e.Replica] = false, 0
		case e.Kind == sim.EventPause:
			pausedTo[e.Replica] = max(pausedTo[e.Replica], e.At+e.Until)
		case e.Kind == sim.EventSend && e.Replica < a.processes() && a.Missing == 0:
			lie := a.copies[e.ID].lie
			idle := !up[e.Replica] || e.At < pausedTo[e.Replica]
			if idle != strings.Contains(lie, "while the process is") || lie != "" && a.world.Correct(e.Replica) || idle && !a.participants[e.Replica].byzantine {
				require.Fail(a.t, "wrong sender", "%v: down or paused %v, marked %q", e, idle, lie)
			}
		}
	}
	for i := range a.processes() {
		require.Equal(a.t, a.up[i], up[i], "whether process %d runs at the violation or at the end", i)
	}
}

// checkBands checks that no arrow of a correct replica leaves a band that shows it as down or paused.
func (a *audit) checkBands() {
	d := a.draw()
	for _, b := range d.Bands {
		if b.Class != "down" && b.Class != "paused" {
			continue
		}
		for _, x := range d.Arrows {
			leaves := x.X1 >= b.X && x.X1 <= b.X+b.W && x.Y1 > b.Y && x.Y1 < b.Y+b.H
			if leaves && !strings.Contains(x.Class, "byliar") {
				require.Fail(a.t, "wrong band", "%s, but it sends %s", b.Title, x.Title)
			}
		}
	}
}

// checkStates checks that the table and the diagram agree on which processes run, and that a row is marked exactly if
// correct members that run have different values in it.
func (a *audit) checkStates() {
	for i, drawn := range lastBands(a.Story) {
		listed := row(a.Story, "view")[i]
		require.True(a.t, drawn == listed || drawn == "running" && a.up[i], "process %d is drawn as %s, and listed as %s", i, drawn, listed)
	}
	for _, row := range a.states() {
		values := map[string]bool{}
		for i, v := range row.Values {
			id := a.identity(i)
			if a.up[i] && a.world.Members().Index(message.ReplicaID(id)) >= 0 && !slices.Contains(a.failing(), id) {
				values[v] = true
			}
		}
		require.Equal(a.t, len(values) > 1, row.Differ, "%+v", row)
	}
}
