package adversary

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/internal/child"
	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// seedVariable is the environment variable that makes Check run only one seed.
const seedVariable = "TWOTHIRDS_SEED"

// storyVariable is the environment variable that adds the protocol's timeline to the report of an application's
// failure.
const storyVariable = "TWOTHIRDS_STORY"

// Finding is a simulation run that violated an invariant.
type Finding struct {
	Seed     uint64   // the seed from which the original scenario was generated
	Scenario Scenario // the scenario that fails
	Failure  *Failure

	config *config                  // the options for running and shrinking the scenario
	file   func(name string) []byte // the replay file, if it was shrunk
}

// File returns the finding as a scenario file for [Replay]. The comments in it refer to the file by name.
func (f *Finding) File(name string) []byte {
	if f.file != nil {
		return f.file(name)
	}
	var about string
	if f.Scenario.Test != "" {
		about = fmt.Sprintf("# %s\n#\n# To replay: %s\n# %s %016x.\n\n",
			strings.ReplaceAll(f.Failure.Error(), "\n", "\n# "), f.Scenario.Test, sim.TraceHash, f.config.play(f.Scenario).Hash)
	}
	return append([]byte(about), f.Scenario.TOML()...)
}

// Failure describes the violation of an invariant.
type Failure = sim.Failure

// Search runs one simulation per seed and returns the first that violates an invariant, or nil. Unlike [Check], it
// needs no test, does not test the application without a cluster, and neither shrinks nor saves the finding.
func Search(opts ...Option) *Finding {
	found, _ := newConfig(opts).search()
	return found
}

// unsteadyShrink limits the time for shrinking a scenario whose runs are not deterministic.
const unsteadyShrink = 5 * time.Second

// Shrink returns a smaller scenario that violates the same invariant, or f if it finds none.
func (f *Finding) Shrink() *Finding {
	if f.config.shrink <= 0 {
		return f
	}
	limit := f.config.shrink
	if first := f.config.play(f.Scenario); first.Hash != f.config.play(f.Scenario).Hash {
		limit = min(limit, unsteadyShrink) // shrinking makes little progress without determinism
	}
	r := shrink.Run(f.Scenario, shrink.Options{Time: limit, With: f.config.with})
	if r.Failure == nil { // the failure is not reproducible
		return f
	}
	r.Scenario.Test = f.Scenario.Test
	return &Finding{Seed: f.Seed, Scenario: r.Scenario, Failure: r.Failure, config: f.config, file: r.File}
}

// Check tests an application, and fails the test with a report of the first bug that it finds. It works in three steps:
//
//  1. It compares two instances of the application without a cluster, under conditions that differ in one respect, such
//     as the time or a restart. It repeats this with arbitrary bytes, such as invalid UTF-8, in the operations. This
//     step also calls the methods of the optional interfaces; see [QueryWorkload] and [ForDir]. It logs which of them
//     it has exercised, and what it could not test.
//  2. It replays the failures that earlier runs of the test have saved under testdata/adversary.
//  3. It runs one simulation per seed, until an invariant is violated or all seeds have passed. The runs include changes
//     of members, state transfer if the application has snapshots, and postponed operations if it charges a
//     [pbft.Budget]. It logs what the runs have reached, or saves the scenario of a failure.
//
// For a bug in the application, the report lists the steps that reproduce it. It names a condition as the cause only if
// replays fail with that condition and pass without it. Kills are not replayed, because their moments vary. For a bug in
// the protocol, the report shows the timeline of the smallest failing scenario found.
//
// Unless the test is parallel, step 1 briefly changes the time zone and the locale of the process. For an application
// on package state, Check also logs the share of refusals, and warns if nothing succeeds or the digest never changes. It
// fails if a version would write the initial state again. The state begins in edition 3; see [Level3]. Package
// state/statetest tests such rules faster and more thoroughly.
//
// Step 1 moves one instance's clock from the year 2000 to the real time and to the year 2201, so use certificates that are
// valid when the test runs. It notices a nondeterministic charge only if that changes which operations are postponed.
// C code reads the real clock, so after step 3 one instance executes in a later second, for which Check may have to wait.
//
// Only step 1 calls Query and reads the events of a [pbft.EventSource]. Events must be equal in equal states, stay
// unchanged and readable, and have the right Block and at most 64 KiB. Retain few events in the test, so that it covers
// their removal. Check reads the newest 1,024, and notices that Digest omits them only if a block changes nothing else.
//
// If a call of the application or the workload does not return for 90 seconds, Check fails and shows its stack.
//
// With TWOTHIRDS_SEED=n in the environment, Check runs only the simulation of seed n. With TWOTHIRDS_STORY=1, the
// report of an application's failure that needs a cluster also has the timeline, and go test -artifacts keeps it as
// story.html.
func Check(t *testing.T, opts ...Option) {
	t.Helper()
	newConfig(opts).check(t)
}

func (c *config) check(t *testing.T) {
	t.Helper()
	if err := message.CheckInitialData(c.initialData); err != nil {
		t.Fatal(err)
	}
	site := child.Here(t)
	if child.Running() {
		if dir, ok := site.Job(); ok {
			c.tester(t, c.soloCluster()).Serve(dir, c.founders())
		}
		return
	}
	app := c.tryConstructor(t)
	var later func() *solo.Fault
	if os.Getenv(seedVariable) == "" {
		if app != nil {
			later = c.checkApplication(t, app, c.answersQueries(t, app), site)
		}
		if storeprobe.Of(app) != nil {
			warn := c.reportWork(t)
			defer warn()
		}
		c.replayKept(t)
	}
	if testing.Short() && c.limit == 0 {
		c.worlds = max(c.worlds/10, 1)
	}
	var clean []string
	var found *Finding
	var err error
	OnPass(func(summary string) { clean = append(clean, summary) })(c)
	c.mustWatch(t, func() { found, err = c.search() })
	if later != nil { // by now the second has usually passed
		var f *solo.Fault
		c.mustWatch(t, func() { f = later() })
		failOn(t, f)
	}
	for _, line := range clean { // logged here and not in search, so that the log names the caller's line
		t.Log(line)
	}
	if err != nil {
		t.Fatal(err)
	}
	if found != nil {
		c.report(t, found)
	}
}

// search runs a campaign for each cluster size, or only the seed that the environment names.
func (c *config) search() (*Finding, error) {
	from, to := uint64(1), max(c.worlds/uint64(len(c.sizes)), 1)
	if c.limit > 0 {
		to = 1 << 62
	}
	if s := os.Getenv(seedVariable); s != "" {
		seed, err := strconv.ParseUint(s, 10, 62)
		if err != nil {
			return nil, fmt.Errorf("%s=%q is not a seed; set it to the number from a failure report, or unset it", seedVariable, s)
		}
		from, to = seed, seed
	}
	for _, n := range c.sizes {
		k := sim.Campaign{
			From: from, To: to, For: c.limit, Options: c.options(n), With: c.with, Workers: runtime.GOMAXPROCS(0), Twice: 50,
		}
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
		summary := fmt.Sprintf("%d runs of %d replicas (%d with a Byzantine replica): %d blocks decided, %d views, %d crashes, no violations\n%s",
			tally.Worlds, n, tally.Lying, tally.Decisions, tally.Views, tally.Crashes, tally.Reached())
		if tally.Marks[markHistory] > 0 {
			summary += "\n" + undecided(tally.Marks)
		}
		for _, name := range c.world.Behaviours {
			summary += "\n" + activity(name, &tally)
		}
		for _, f := range c.onPass {
			f(summary)
		}
	}
	return nil, nil
}

// play runs a scenario with the application, clients and invariants of the options.
func (c *config) play(sc Scenario, more ...sim.Option) *Result {
	return sim.Play(sc, append(c.with[:len(c.with):len(c.with)], more...)...)
}

// Run runs one scenario and fails the test if an invariant is violated. It logs the faults in the scenario that can
// never occur. It omits the first two steps of [Check], and saves no file. Unless sc names a feature level, an application
// runs at that of a new cluster; see [Level3].
func Run(t testing.TB, sc Scenario, opts ...Option) *Result {
	t.Helper()
	for _, i := range sc.Idle() {
		t.Log(i)
	}
	c := newConfig(opts)
	return c.run(t, c.founded(sc))
}

func (c *config) run(t testing.TB, sc Scenario) *Result {
	t.Helper()
	var r *Result
	c.mustWatch(t, func() { r = c.play(sc) })
	if r.Failure != nil {
		t.Fatal(c.failure(t, sc, r.Failure))
	}
	logUndecided(t, r)
	return r
}

// failure reports a failure that is not saved: the application's bug, if one is found, and the scenario.
func (c *config) failure(t testing.TB, sc Scenario, failure *Failure) string {
	what := failure.Error()
	var f *solo.Fault
	if err := c.watch(func() { f = c.faultIn(t, sc, failure) }); err != nil {
		what = stuckExamining(failure, err)
	} else if f != nil {
		what = fmt.Sprintf("%s\n\n%s\nthe scenario in which it was found (%v)", f.What, f.Text, failure)
	}
	return fmt.Sprintf("%s\n\n%s", what, sc.TOML())
}

// Replay runs a scenario file and fails the test if an invariant is violated. Pass the options of the test that saved
// the file.
func Replay(t testing.TB, file string, opts ...Option) *Result {
	t.Helper()
	c := newConfig(opts)
	return c.run(t, c.load(t, file))
}

// Play runs one simulation and takes every random choice from src, including the choice of the scenario. src can wrap a
// property-testing library ([sim.Func]), which then shrinks runs as it shrinks other values, or the bytes of a fuzzer
// ([sim.Bytes]). Repeating the run requires the same choices, because Result.Scenario alone does not determine it. If
// src panics, as such libraries do to end an attempt early, Play panics with the same value.
func Play(src Source, opts ...Option) *Result {
	c, guarded := newConfig(opts), &deferredPanic{src: src}
	r := sim.Run(guarded, c.generate(guarded), c.with...)
	if guarded.panicked != nil {
		panic(guarded.panicked)
	}
	return r
}

// deferredPanic holds back a panic of src until the run ends. The simulator would mistake it for a panic of the engine.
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
	n := c.sizes[0]
	if len(c.sizes) > 1 {
		n = c.sizes[src.Draw("size", uint64(len(c.sizes)))]
	}
	return sim.Generate(src, c.options(n))
}

// engineOnly lists the faults that make runs longer, but show an application nothing that other faults do not. For
// example, the simulator makes up the events that its clients watch.
var engineOnly = []string{
	"mend", "goals", "slow-primary", "watch", "dispersal", "proofs", "pools", "session-flood", "lag", "forger", "member-reads", "query-views",
	"calls", "quiet", "wrap", "real-log", "accomplice",
}

// options returns the generator's options for one cluster size, without the faults that cannot test the application.
func (c *config) options(replicas int) sim.Options {
	o := c.world
	o.Replicas = replicas
	if o.Behaviours != nil {
		o.Without = append(o.Without, "source") // it brings its own behaviours
	}
	if c.app == nil {
		o.Foundings = c.foundings(nil)
		return o
	}
	o.Without = append(o.Without, engineOnly...)
	if !slices.Contains(o.With, "swap") {
		o.Without = append(o.Without, "swap")
	}
	app := c.closedSample(replicas)
	o.Foundings = c.foundings(app)
	_, o.Durable = app.(pbft.Durable)
	if !hasSnapshots(app) {
		o.Without = append(o.Without, "keep")
	}
	if _, ok := app.(pbft.Querier); !ok {
		o.Without = append(o.Without, "reads")
	}
	return o
}

// Fuzz runs simulations under Go's fuzzer. The fuzzer's bytes are the random choices of a run, so it mutates scenarios
// and schedules, guided by coverage. Pass -fuzzminimizetime=1x to go test: the inputs are long, and the fuzzer would
// otherwise spend all its time minimizing them.
//
// Fuzz omits the first two steps of [Check], so use both. Keep a failing input in testdata/fuzz, because the scenario in
// the report does not determine the run. Fuzz on an idle machine: Go reports an input as hung after ten seconds.
func Fuzz(f *testing.F, opts ...Option) {
	c := newConfig(opts)
	for seed := uint64(1); seed <= 4; seed++ {
		r := sim.Record(sim.Seed(seed))
		c.generate(r)
		f.Add(r.Tape())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r := Play(sim.Bytes(b), opts...)
		if r.Failure != nil {
			t.Fatal(c.failure(t, r.Scenario, r.Failure))
		}
		logUndecided(t, r)
	})
}
