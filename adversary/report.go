package adversary

import (
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/twothirds-bft/twothirds/adversary/internal/child"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/adversary/story"
)

// savedDir returns the directory of a test's saved failures.
func savedDir(t *testing.T) string {
	return filepath.Join("testdata", "adversary", strings.NewReplacer("/", "-", "\\", "-").Replace(t.Name()))
}

// replayKept replays the failures that earlier runs of the test have saved.
func (c *config) replayKept(t *testing.T) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(savedDir(t), "*.toml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		sc, text := c.load(t, file), ""
		var r *Result
		err := c.watch(func() {
			r = c.play(sc)
			if f := c.faultIn(t, sc, r.Failure); f != nil {
				text = fmt.Sprintf("%s\n\n%s\nto run it again\n     go test -run '%s'   (replays %s)", f.What, f.Text, child.Pattern(t), file)
			} else if r.Failure != nil {
				text = fmt.Sprintf("%s fails again: %v\n\n%s", file, r.Failure, c.explain(sc, r.Failure))
			}
		})
		if err != nil {
			t.Fatalf("replay %s: %v", file, err)
		}
		if text != "" {
			t.Fatal(text)
		}
		logUndecided(t, r)
	}
}

// load reads a scenario file, and logs the faults in it that can never occur.
func (c *config) load(t testing.TB, file string) Scenario {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	sc, warnings, err := sim.ReadScenario(file, b, c.with...)
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range warnings {
		t.Log(w)
	}
	return sc
}

const (
	tries        = 10 // runs of a scenario that does not fail every time
	entriesShown = 20 // the last steps of a failure that needs a cluster
)

// explain describes a failing scenario: by its operations and results if the application has failed, and otherwise by
// the timeline of the protocol.
func (c *config) explain(sc Scenario, f *Failure) string {
	var log chronicle
	var failed *Result
	steady, hash := true, uint64(0)
	for i := 0; i < tries && (i < 6 && steady || failed == nil); i++ {
		again := chronicle{}
		r := c.play(sc, sim.WithInvariant(&again))
		steady = steady && r.Failure != nil && (i == 0 || r.Hash == hash)
		hash = r.Hash
		if r.Failure != nil && failed == nil {
			failed, log = r, again
		}
	}
	var b strings.Builder
	switch {
	case !steady:
		b.WriteString(unsteady(failed != nil))
	case c.play(sc, sim.WithoutOverwriting()).Failure == nil:
		b.WriteString("This scenario passes if operations are not overwritten after Execute returns, so the application keeps some of\n" +
			"their bytes. Op.Data is valid only during the call: copy what you keep.\n\n")
	}
	if failed == nil {
		return b.String()
	}
	if c.concernsApplication(f) && log.world != nil {
		b.WriteString("what the replicas executed\n" + c.describe(&log, entriesShown) + "\n")
		if os.Getenv(storyVariable) == "" {
			return b.String() + "For the timeline of the run, set " + storyVariable + "=1.\n"
		}
	}
	s := c.story(sc)
	if s.Broken() == nil {
		return b.String()
	}
	if err := s.Text(&b); err != nil {
		return err.Error()
	}
	return b.String()
}

// unsteady explains that runs of the same scenario differ. fails says whether any of them failed again.
func unsteady(fails bool) string {
	text := "Runs of this scenario differ from each other"
	if !fails {
		text += fmt.Sprintf(", and the failure did not recur in %d runs", tries)
	}
	return text + ".\nThe simulator is deterministic. Check whether the application, the workload or an invariant depends on the clock,\n" +
		"random numbers, goroutines, map iteration order, or state that outlives a replica, such as a package variable.\n\n"
}

// story returns the timeline of a scenario, from a run that fails if there is one.
func (c *config) story(sc Scenario) (s *story.Story) {
	for range tries {
		if s = story.New(sc, c.with...); s.Broken() != nil {
			return s
		}
	}
	return s
}

// writePage writes the timeline of a scenario as an HTML page.
func (c *config) writePage(sc Scenario, file string) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	return errors.Join(c.story(sc).HTML(f), f.Close())
}

// report fails the test with the report of a finding.
func (c *config) report(t *testing.T, f *Finding) {
	t.Helper()
	if c.own {
		f.Scenario.Test = command(t)
	}
	again, text := fmt.Sprintf("%s=%d go test -run '%s'", seedVariable, f.Seed, child.Pattern(t)), ""
	if err := c.watch(func() { text = c.examine(t, f, again) }); err != nil {
		t.Fatalf("%s\n\nto run it again\n     %s", stuckExamining(f.Failure, err), again)
	}
	t.Fatal(text)
}

// stuckExamining reports a failure, and the watchdog's error from a later run that was to explain it.
func stuckExamining(f *Failure, stuck error) string {
	return fmt.Sprintf("%v\n\nThis failure could not be reduced, because %v", f, stuck)
}

// examine reduces and saves a finding, and returns its report. again is the command that runs the seed.
func (c *config) examine(t *testing.T, f *Finding, again string) string {
	fault := c.faultIn(t, f.Scenario, f.Failure)
	if fault == nil && !t.Failed() { // an application that makes assertions would log them on each attempt to shrink
		f = f.Shrink()
	}
	file, err := save(savedDir(t), f)
	if err != nil {
		t.Errorf("save the failing scenario: %v", err)
	}
	sc := f.Scenario
	if fault != nil {
		sc.About = fault.What
	}
	page := filepath.Join(t.ArtifactDir(), "story.html")
	if err := c.writePage(sc, page); err != nil {
		t.Errorf("write the timeline of the failure: %v", err)
	}
	rerun := fmt.Sprintf("to run it again\n     %s\n     The scenario is saved as %s, which later runs replay first.\n"+
		"     go test -artifacts keeps its timeline as story.html.", again, file)
	if fault != nil {
		seen := f.Failure.Error()
		if fault.Cause == solo.Misuse { // the report has the line of a panic, and the rest of the stack is the simulator's
			seen, _, _ = strings.Cut(seen, "\ngoroutine ")
		}
		return fmt.Sprintf("%s\n\n%s\nfirst seen in a cluster as\n     %v\n\n%s", fault.What, fault.Text, seen, rerun)
	}
	return fmt.Sprintf("%v\n\n%s\n%s", f.Failure, c.explain(f.Scenario, f.Failure), rerun)
}

// command returns the command that replays a test's saved failures from any directory of its module.
func command(t *testing.T) string {
	pc := make([]uintptr, 64)
	frames, name := runtime.CallersFrames(pc[:runtime.Callers(1, pc)]), ""
	for f, more := frames.Next(); more && f.Function != "testing.tRunner"; f, more = frames.Next() {
		name = f.Function // the last frame is the test: example.com/shop_test.TestShop, with .func1 for a subtest
	}
	dir, file := path.Split(name)
	file, _, _ = strings.Cut(file, ".")
	return fmt.Sprintf("go test -run '%s' %s%s", child.Pattern(t), dir, strings.TrimSuffix(file, "_test"))
}

// save writes a finding to a file named after a hash of its scenario.
func save(dir string, f *Finding) (string, error) {
	h := fnv.New32a()
	h.Write(f.Scenario.TOML())
	name := fmt.Sprintf("%08x.toml", h.Sum32())
	file := filepath.Join(dir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return file, err
	}
	return file, os.WriteFile(file, f.File(name), 0o644)
}
