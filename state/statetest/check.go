package statetest

import (
	"cmp"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// Test says how [Check] and [Upgrade] exercise the rules. Only Workload is required. The functions are called in every
// version, and must depend only on their arguments. They must return errors, and not call the methods of testing.T.
type Test struct {
	// Workload returns the next operation for a state, or nil for none. Read nonces and ids from v, and keep no
	// counters: the test starts many states, and draws operations again when it removes earlier ones. Use few users and
	// names, so that operations meet.
	Workload func(d *Draw, v *state.View) []byte
	// Queries is like Workload for queries. If it is nil, operations serve as queries.
	Queries func(d *Draw, v *state.View) []byte
	// Invariant returns an error if a state is wrong. It is called after each operation, deadline and migration, so
	// also between two deadlines that are due together, and between the steps of a migration.
	Invariant func(v *state.View) error
	// Transition is like Invariant, and also gets the state before, and the function that has run: "Apply", "Expire" or
	// "Migrate". It is not called for the initial state.
	Transition func(function string, before, after *state.View) error

	// InitialData is the genesis's initial data. From edition 1 on, Migrate also gets empty and altered data, which it may
	// refuse.
	InitialData string
	// Level3 is for a deployed service whose genesis has feature level 3 or lower. Its state begins in edition 0. By default
	// it begins in edition 3, as in a new cluster (docs/editions.md).
	Level3 bool
	// Runs is the number of runs, each of which begins with an empty state. The default is 40. Rules with Expire and
	// a new version get half as many short runs in addition, in which deadlines are due when that version begins.
	Runs int
	// Steps is the number of operations and pauses in each run. The default is 80.
	Steps int

	// LateOperations also executes operations after a deadline has passed on all clocks but before it expires, and with
	// an old View.Now. A faulty member can cause both, and in edition 2 the scan of an index causes the first.
	// Draw.Now has the true time.
	LateOperations bool

	// RefusalsNotFinal permits a signed operation to be refused and to succeed later.
	RefusalsNotFinal bool
	// LazyDeadlines permits an operation to delete a key and to leave its deadline, which then expires without effect,
	// or acts on the absence of that key.
	LazyDeadlines bool
	// SmallState permits a Migrate that would exceed state.WritesMax on a large state, and a Query that would read all
	// of a large range.
	SmallState bool
}

func (test Test) genesis() genesis { return genesis{test.InitialData, storeprobe.Level(test.Level3)} }

// Check fails the test with a report of the first mistake that it finds in the rules. Each run mixes the workload's
// operations and queries with damaged copies, replays, pauses and restarts, and passes through all versions. A second
// replica repeats it with another clock, time zone, environment and number of processors. The steps are the same each
// time. After the runs, each JSON field of the workload is left out, and gets every JSON type and some extreme values, in
// each version. From edition 1 on, envelopes are also postponed, and a replay must be told its first outcome.
//
// Before edition 3, rules that call Tx.RequireSignatures must refuse the payload signed.Withdrawal and keep no write. Check
// fails if the newest version does otherwise, and logs a note for an older one.
//
// Check calls AdmitClient, AdmitWatcher, Expect and Metrics too, but ignores what they return. A panic in Expect is a
// warning, and any other fails the test.
//
// If the rules set ConcurrentQueries, Check repeats some runs with queries beside each other and beside the other functions.
// Use go test -race, which then reports the variables that they share.
//
// Check also fails if no operation succeeds, or if none changes the state. It logs the share of refusals and what it
// has not tested. It changes the zone and the environment of the whole process, and leaves that out in a parallel test.
// The functions run in a bubble of testing/synctest, so they must not use goroutines that were started outside.
//
// The test also fails if:
//
//   - Migrate fails with an error other than state.ErrPastFailure, or writes an initial value again without Tx.AllowReset;
//   - Expire gives up a deadline with an error, or more than 500 deadlines run at one instant;
//   - a deadline is computed from an old View.Now, or outlives its key (see Test.LazyDeadlines);
//   - a call exceeds its limit on reads, or, on an enlarged state, Migrate exceeds a limit or a query reads 20,000 entries;
//   - in the newest version, two tables share a name, a loop over an index meets a record twice, a prefix or bound has
//     the wrong type, or an index is never completed.
//
// Deadlines may wait or be set aside as described for [Store]. Invariant and Transition are not called for those.
//
// Check has these limits:
//
//   - In the environment, it varies only the locale, HOME, HOSTNAME, LOGNAME, USER, and the names that your package
//     passes to os.Getenv or os.LookupEnv as literals.
//   - All replicas share one process, so it misses the texts of the errors of encoding/json/v2, which each process words
//     at random. It does not wait for the clock that C code reads, as adversary.Check does.
//   - It notices a variable that Migrate sets only if that depends on the first 32 values of the initial data.
//     adversary.ForDir finds the other variables, because it starts new processes.
//   - Indexes are built within a few blocks, so a deadline that the new version adds overlaps a build only if it is due
//     immediately.
//   - It misses a migration that only reads too much.
//   - It finds JSON only at the first bracket of a payload, and changes one field at a time.
//   - It misses a deadline that acts despite a deleted key if Expire finds another key that was created together with
//     the deadline or with the deletion.
func Check(t testing.TB, rules state.Config, test Test) {
	t.Helper()
	c := &checker{Test: test, rules: rules}
	c.run(t)
}

// Upgrade is like [Check] for the release next, on states that the release old has begun. In the versions that both
// support, they must have the same results, answers, keys, events and deadlines, and each call must be charged
// the same for its writes, and from edition 2 on for its reads. Only queries that old refuses may differ. The workload
// should draw the new operations in the old versions too.
//
// Where the Apply of old panics from edition 1 on, or its Expire from edition 2 on, that of next must return
// state.ErrPanic at the same place.
//
// If either release calls Tx.AdoptEdition, the test runs with and without Test.Level3. That call does nothing in a new
// cluster, so only an older one shows that it was dropped, added or moved.
func Upgrade(t testing.TB, old, next state.Config, test Test) {
	t.Helper()
	validate(t, old, test.InitialData)
	if next.OldestVersion > old.NewestVersion || next.NewestVersion < old.NewestVersion {
		t.Fatalf("the new release supports versions %d to %d; it must also support version %d, which the cluster uses while any member runs the old one",
			next.OldestVersion, next.NewestVersion, old.NewestVersion)
	}
	if old.Query != nil && next.Query == nil {
		t.Fatal("the old release answers queries, but the new one has no Config.Query; set it")
	}
	if !test.Level3 && (adoptsEdition(old, test.InitialData) || adoptsEdition(next, test.InitialData)) {
		t.Log("The rules call Tx.AdoptEdition, so the first test is for a genesis of level 3, and the second for a new cluster.")
		deployed := &checker{Test: test, rules: next, old: &old}
		deployed.Level3 = true
		deployed.run(t)
	}
	c := &checker{Test: test, rules: next, old: &old}
	c.run(t)
}

func adoptsEdition(rules state.Config, initialData string) bool {
	store, err := rules.Open(statedb.InMemory)
	return err == nil && storeprobe.AdoptsEdition(store, initialData) // checker.run reports the error
}

// checker is one call of Check or Upgrade.
type checker struct {
	Test
	tally

	rules   state.Config
	old     *state.Config // nil in Check
	readers [2]*replica   // lend views of images
	empty   statedb.Image

	variables []string // that the rules may read from the environment
	current   int      // the number of the run
	drawn     map[drawing]*input
	counted   *machine // the first one that has executed an operation in this run
	reported  int      // the length of the last report, in steps

	predictor  *replica // calls Expect
	hookReport string   // of the first panic in AdmitClient or Metrics

	collection *collection
	probe      probe // the current one
}

const (
	defaultRuns  = 40
	defaultSteps = 80

	reduceFor     = 10 * time.Second
	failuresTried = 3 // reduction finds a local minimum, so the shortest of several failures is reported
	shortEnough   = 4 // steps
)

// first returns the rules with which a run begins.
func (c *checker) first() *state.Config { return cmp.Or(c.old, &c.rules) }

func (c *checker) run(t testing.TB) {
	t.Helper()
	if storeprobe.InChild() { // the process is on its way to a later call of adversary.Check
		return
	}
	validate(t, c.rules, c.InitialData)
	if c.Workload == nil || c.Runs < 0 || c.Steps < 0 {
		t.Fatal("statetest: Test.Workload must be set, and Test.Runs and Test.Steps must not be negative")
	}
	c.prepare()
	c.collectMetrics()
	tester := &solo.Tester{Test: t, Open: c.open, ShrinkFor: reduceFor}
	if wrapper, ok := t.(interface{ Unwrap() *testing.T }); ok { // only a *testing.T can start a simulated clock
		tester.Test = wrapper.Unwrap()
	}
	if f := c.search(tester); f != nil {
		t.Fatalf("%s\n\n%s", f.What, f.Text)
	}
	work := c.results.Summary(c.changed)
	if warning := work.Warning(); warning != "" {
		t.Fatalf("%s\n%v\n\nwhere to look\n%s%s", warning, work, c.locate("Workload"), c.locate("Apply"))
	}
	_, c.gaps = tester.Summary()
	if f := c.searchFields(tester); f != nil {
		t.Fatalf("%s\n\n%s", f.What, f.Text)
	}
	if report := cmp.Or(c.checkHooks(), c.checkGrowth(), c.checkScans(), c.checkRemembered(), c.checkWithdrawals()); report != "" {
		t.Fatal(report)
	}
	summary := c.summary(work)
	c.runConcurrently()
	t.Log(summary)
}

func (c *checker) prepare() {
	c.Runs = cmp.Or(c.Runs, defaultRuns)
	c.Steps = cmp.Or(c.Steps, defaultSteps)
	for i := range c.readers {
		c.readers[i] = newReplica(c.rules, c.genesis(), expiriesInCheck)
	}
	predicting := c.rules
	predicting.Expect = c.expect
	c.predictor = newReplica(predicting, c.genesis(), expiriesInCheck)
	c.empty = c.readers[0].image()
	c.variables = variablesOf(c.rules)
	c.tally = tally{calls: make(map[string]int), succeeded: make(map[uint32]bool), migrations: make(map[uint32]*migration)}
	c.collection = newCollection()
	c.scans = make(map[string]*scan)
	c.replayRefusals = make(map[string]bool)
	c.withdrawals = make(map[uint32]*withdrawals)
	c.traceless = make(map[string]bool)
}

func (c *checker) open(string) (pbft.Application, error) { return c.newMachine(), nil }

func (c *checker) newMachine() *machine {
	r := &replica{genesis: c.genesis(), expiriesMax: expiriesInCheck, clock: storeprobe.Start, logging: true, released: c.old != nil}
	r.start(*c.first())
	return &machine{checker: c, main: r}
}

// search returns the fault with the fewest steps among the first ones of the same cause, or nil.
func (c *checker) search(tester *solo.Tester) (best *solo.Fault) {
	fewest, failures := 0, 0
	for c.current = range c.Runs + c.meetings() {
		c.drawn, c.counted = make(map[drawing]*input), nil
		f := tester.Find(c.script(c.current), reduceFor)
		if f == nil {
			c.countCalls()
			c.collectMetrics()
			continue
		}
		if best == nil || c.reported < fewest && f.Cause == best.Cause {
			best, fewest = f, c.reported
		}
		failures++
		// After nondeterminism, package variables may have spoilt the later runs.
		if best.Cause != solo.Misuse || fewest <= shortEnough || failures == failuresTried {
			break
		}
	}
	return best
}
