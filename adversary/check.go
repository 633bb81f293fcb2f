package adversary

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/explore"
	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// seedVariable is the environment variable that has Check play one seed alone.
const seedVariable = "TWOTHIRDS_SEED"

// storyVariable is the environment variable that has the protocol's story told of a failure that concerns the
// application.
const storyVariable = "TWOTHIRDS_STORY"

// Finding is a world in which an invariant broke.
type Finding struct {
	Seed     uint64   // the campaign's seed, of which Scenario was generated
	Scenario Scenario // the world that fails
	Failure  *Failure

	config *config                  // with which the scenario is played and shrunk
	file   func(name string) []byte // the replay file, if it was shrunk
}

// File returns the finding as a replay file; its comments name the file as name.
func (f *Finding) File(name string) []byte {
	if f.file != nil {
		return f.file(name)
	}
	var about string
	if f.Scenario.Test != "" {
		about = fmt.Sprintf("# %s\n#\n# Play it again: %s\n# %s %016x.\n\n",
			strings.ReplaceAll(f.Failure.Error(), "\n", "\n# "), f.Scenario.Test, sim.TraceHash, f.config.play(f.Scenario).Hash)
	}
	return append([]byte(about), f.Scenario.TOML()...)
}

// Failure is an invariant that did not hold.
type Failure = sim.Failure

// Search plays one world per seed and returns the first that breaks an invariant, not shrunk, or nil. It is Check
// without a test.
func Search(opts ...Option) *Finding {
	found, _ := newConfig(opts).search(func(sim.Tally, int) {})
	return found
}

// unsteadyShrink is how long worlds are shrunk at most that do not go the same way each time.
const unsteadyShrink = 5 * time.Second

// Shrink returns a smaller scenario that breaks the same invariant, or f if it finds none.
func (f *Finding) Shrink() *Finding {
	if f.config.shrink <= 0 {
		return f
	}
	limit := f.config.shrink
	if first := f.config.play(f.Scenario); first.Hash != f.config.play(f.Scenario).Hash {
		limit = min(limit, unsteadyShrink) // what does not go the same way each time does not get small
	}
	r := shrink.Run(f.Scenario, shrink.Options{Time: limit, With: f.config.with})
	if r.Failure == nil { // the failure is not reproducible
		return f
	}
	r.Scenario.Test = f.Scenario.Test
	return &Finding{Seed: f.Seed, Scenario: r.Scenario, Failure: r.Failure, config: f.config, file: r.File}
}

// Check first plays the application without a cluster, also on operations into which it has put arbitrary bytes such as
// invalid UTF-8. Then it plays one world per seed until a world breaks an invariant or all have been played. It fails
// the test with a report: of a fault of the application, the first operation after which two replicas differ, and why;
// else the smallest world that still fails. Failing scenarios are saved under testdata/adversary, and later runs of the
// same test play them first. TWOTHIRDS_SEED=n plays only the world of seed n.
func Check(t *testing.T, opts ...Option) {
	t.Helper()
	newConfig(opts).check(t)
}

func (c *config) check(t *testing.T) {
	t.Helper()
	if os.Getenv(seedVariable) == "" {
		if f := c.tryApplication(t); f != nil {
			t.Fatalf("%s\n\n%s\nto run it again\n     go test -run '%s'   (each run tries the same operations)", f.What, f.Text, pattern(t))
		}
		c.replayKept(t)
	}
	if testing.Short() && c.limit == 0 {
		c.worlds = max(c.worlds/10, 1)
	}
	var clean []string
	found, err := c.search(func(tally sim.Tally, n int) {
		clean = append(clean, fmt.Sprintf("%d worlds of %d replicas (%d with a liar): %d blocks decided, %d views, %d crashes, nothing found",
			tally.Worlds, n, tally.Lying, tally.Decisions, tally.Views, tally.Crashes))
	})
	for _, line := range clean { // logged here and not in search, so that the log names the caller's line
		t.Log(line)
	}
	if err != nil {
		t.Fatal(err)
	}
	if found != nil {
		if c.own {
			found.Scenario.Test = command(t)
		}
		again := fmt.Sprintf("%s=%d go test -run '%s'", seedVariable, found.Seed, pattern(t))
		fault := c.faultIn(t, found.Scenario, found.Failure)
		if fault == nil && !t.Failed() { // else the application makes assertions itself, and shrinking would log them for each try
			found = found.Shrink()
		}
		c.report(t, found, fault, again)
	}
}

// search plays a campaign for each cluster size, or only the seed that the environment names.
func (c *config) search(clean func(t sim.Tally, replicas int)) (*Finding, error) {
	from, to := uint64(1), max(c.worlds/uint64(len(c.sizes)), 1)
	if c.limit > 0 {
		to = 1 << 62
	}
	if s := os.Getenv(seedVariable); s != "" {
		seed, err := strconv.ParseUint(s, 10, 62)
		if err != nil {
			return nil, fmt.Errorf("%s=%q is not a seed", seedVariable, s)
		}
		from, to = seed, seed
	}
	for _, n := range c.sizes {
		k := sim.Campaign{
			From: from, To: to, For: c.limit, Options: c.world, With: c.with, Workers: runtime.GOMAXPROCS(0), Twice: 50,
		}
		k.Options.Replicas = n
		tally := k.Run()
		if len(tally.Failures) > 0 {
			first := &tally.Failures[0]
			sc := sim.Generate(sim.Seed(first.Seed), k.Options)
			failure := c.play(sc).Failure
			if failure == nil { // the failure is not reproducible
				failure = &Failure{Oracle: first.Oracle, At: first.At, What: first.What}
			}
			return &Finding{Seed: first.Seed, Scenario: sc, Failure: failure, config: c}, nil
		}
		clean(tally, n)
	}
	return nil, nil
}

// play plays a scenario with the application, clients and invariants of the options.
func (c *config) play(sc Scenario, more ...sim.Option) *Result {
	return sim.Play(sc, append(c.with[:len(c.with):len(c.with)], more...)...)
}

// Run plays one scenario and fails the test if an invariant breaks. It logs the faults of the scenario that can never
// occur.
func Run(t testing.TB, sc Scenario, opts ...Option) *Result {
	t.Helper()
	for _, i := range sc.Idle() {
		t.Log(i)
	}
	return newConfig(opts).run(t, sc)
}

func (c *config) run(t testing.TB, sc Scenario) *Result {
	t.Helper()
	r := c.play(sc)
	if r.Failure != nil {
		t.Fatal(c.failure(t, sc, r.Failure))
	}
	return r
}

// failure describes what failed in a world that is not kept: the application's fault, if there is one, and the world.
func (c *config) failure(t testing.TB, sc Scenario, failure *Failure) string {
	what := failure.Error()
	if f := c.faultIn(t, sc, failure); f != nil {
		what = fmt.Sprintf("%s\n\n%s\nthe world in which it was found (%v)", f.What, f.Text, failure)
	}
	return fmt.Sprintf("%s\n\n%s", what, sc.TOML())
}

// Replay plays a scenario file and fails the test if an invariant breaks.
func Replay(t testing.TB, file string, opts ...Option) *Result {
	t.Helper()
	c := newConfig(opts)
	return c.run(t, c.load(t, file))
}

// Play plays one world and takes every choice in it from src, those of the scenario included. src can be the draws of a
// property-testing library (sim.Func), which then shrinks worlds as it shrinks values, or the bytes of a fuzzer
// (sim.Bytes). To play the world again takes the same src: Result.Scenario alone does not determine it. If src panics,
// as such libraries do to cut a try short, so does Play.
func Play(src Source, opts ...Option) *Result {
	c, guarded := newConfig(opts), &deferredPanic{src: src}
	r := sim.Run(guarded, c.generate(guarded), c.with...)
	if guarded.panicked != nil {
		panic(guarded.panicked)
	}
	return r
}

// deferredPanic keeps a panic of src until the world is over. The simulator would take it for a panic of the engine.
type deferredPanic struct {
	src      Source
	panicked any
}

// Draw implements Source.
func (c *deferredPanic) Draw(label string, n uint64) (v uint64) {
	if c.panicked != nil {
		return 0
	}
	defer func() {
		if c.panicked = recover(); c.panicked != nil {
			v = 0
		}
	}()
	return c.src.Draw(label, n)
}

// generate draws a scenario for one of the configured cluster sizes.
func (c *config) generate(src Source) Scenario {
	o := c.world
	if o.Replicas = c.sizes[0]; len(c.sizes) > 1 {
		o.Replicas = c.sizes[src.Draw("size", uint64(len(c.sizes)))]
	}
	return sim.Generate(src, o)
}

// Fuzz plays worlds under go test's fuzzer. The fuzzer's bytes are the choices of a world, so it mutates scenarios and
// schedules, guided by coverage. Run it with -fuzzminimizetime=1x: inputs are long, and minimizing each interesting one
// would take all of the time.
func Fuzz(f *testing.F, opts ...Option) {
	c := newConfig(opts)
	for seed := uint64(1); seed <= 4; seed++ {
		r := sim.Record(sim.Seed(seed))
		c.generate(r)
		f.Add(r.Tape())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if r := Play(sim.Bytes(b), opts...); r.Failure != nil {
			t.Fatal(c.failure(t, r.Scenario, r.Failure))
		}
	})
}

// Exhaust explores every schedule of a small world and fails the test if an invariant breaks or the search ends before
// all states were visited. It checks the protocol alone, without an application.
func Exhaust(t testing.TB, w explore.World) explore.Report {
	t.Helper()
	r, err := explore.Run(w, explore.Options{})
	switch {
	case err != nil:
		t.Fatal(err)
	case r.Violation != nil || !r.Closed:
		t.Fatal(r)
	}
	return r
}
