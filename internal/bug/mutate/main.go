// Command mutate removes conditions one at a time, and reports those whose removal no test and no simulation run
// detects. Run it in the root of the module:
//
//	go run ./internal/bug/mutate                          # every condition of the set
//	go run ./internal/bug/mutate -match certifiedAmong: -v # the conditions of one function, and what finds each
//	go run ./internal/bug/mutate -rules other -sample 100 -seed 7 # a sample of the conditions outside the set
//
// # The set
//
// The set has the functions that protect against a faulty replica or client, or that keep a replica from contradicting
// itself. The files in the directory set name them by package, file or function, and the most specific entry decides.
// An entry that begins with "except" takes code out. A function of these packages that no entry selects is in the set
// if it cites one of the rules N, V, R, C1 or G5 to G9 of docs/protocol/spec.md.
//
// The command fails if a mutation of the set survives, and no file in the directory survivors gives a reason for it.
// It also fails if a mutation with a reason is found, because that reason could later hide the loss of the test.
//
// # Mutations
//
// A mutation still evaluates its condition, but replaces the value by a constant:
//
//   - An operand of && becomes true, and an operand of || becomes false.
//   - The condition of an if statement becomes false if the statement's block ends with return, break, continue, goto or
//     panic, so that the early exit is never taken. Otherwise it becomes true, so that the block always runs.
//
// Other conditions, such as that of a case or of a loop, are mutated only through their operands. A block without an
// early exit is never skipped, so a check that only changes a variable is not removed.
//
// An expression a && b is never replaced by true, nor a || b by false, because that would remove two conditions. The
// name of a mutation consists of the package, the function and the text of the condition. If a function has the same
// text again, the names continue with #2, #3 and so on.
//
// # Checks
//
// All mutations are compiled in at once, behind a switch. A check is a test of one of the set's packages, an attack of the
// catalogue, or 20 seeds of "twothirds simulate". Each check first runs without a mutation, and records the conditions
// that differed from their constants. No other mutation could change its course, so it runs only for those. A mutation
// is found if a check fails, crashes, or takes five times its usual processor time and another second. The check must
// do so twice, and pass without the mutation. The packages that have no chosen mutation, and the simulator, are built
// only if a mutation without a reason survives the others.
//
// Results are saved in the directory .mutate. The next run repeats the check that has found a mutation, and tries a
// survivor only with tests that are new or have changed. To try the survivors again after any other change, such as one
// of a test helper or of the simulator, remove the directory.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
)

type options struct {
	rules, match, dir string
	tests, part       string
	sample, seeds     int
	workers           int
	seed              uint64
	budget            time.Duration
	list, verbose     bool
	args              []string // those that are not flags
}

func main() {
	var o options
	flag.StringVar(&o.rules, "rules", "safety", "which conditions to remove: safety (those of the set), other or all")
	flag.StringVar(&o.match, "match", "", "remove only conditions whose names match this regular expression")
	flag.StringVar(&o.tests, "tests", "", "run only the tests whose package and name, as in \"pbft/core TestTraces\", match this regular expression")
	flag.StringVar(&o.part, "part", "1/1", "divide the conditions into parts, and remove only those of one, such as 2/3")
	flag.IntVar(&o.workers, "workers", runtime.GOMAXPROCS(0), "the number of checks that run at the same time")
	flag.IntVar(&o.sample, "sample", 0, "remove only this many of them, drawn at random; 0 means all")
	flag.Uint64Var(&o.seed, "seed", 1, "the seed of -sample")
	flag.IntVar(&o.seeds, "runs", 600, "the number of simulation runs; 0 also leaves out the attacks")
	flag.DurationVar(&o.budget, "budget", 90*time.Second, "the processor time for the checks of one mutation")
	flag.StringVar(&o.dir, "dir", ".mutate", "the directory for programs and results")
	flag.BoolVar(&o.list, "list", false, "print the names of the mutations and run nothing")
	flag.BoolVar(&o.verbose, "v", false, "also print the mutations that are found or have a reason")
	flag.Parse()
	o.args = flag.Args()
	_, err := interrupt.Run(context.Background(), func(ctx context.Context) error { return run(ctx, o) })
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	switch {
	case len(o.args) > 0:
		return fmt.Errorf("unexpected argument %q; use -match to select conditions", o.args[0])
	case o.seeds < 0:
		return fmt.Errorf("-runs is %d; want 0 or more", o.seeds)
	case o.budget <= 0:
		return fmt.Errorf("-budget is %v; want a positive duration", o.budget)
	case o.workers < 1:
		return fmt.Errorf("-workers is %d; want 1 or more", o.workers)
	case filepath.Clean(o.dir) == ".":
		return fmt.Errorf("-dir is %q; want a directory of its own, because it gets Go files and programs", o.dir)
	}
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	p, err := load(root)
	if err != nil {
		return err
	}
	chosen, err := choose(p.mutations, o)
	if err != nil {
		return err
	}
	if o.list {
		for _, m := range chosen {
			fmt.Println(m.name)
		}
		return nil
	}
	suites, err := chooseSuites(root, p.set.packages(), o)
	if err != nil {
		return err
	}
	c := &campaign{root: root, budget: o.budget, workers: o.workers}
	if c.dir, err = filepath.Abs(o.dir); err != nil {
		return err
	}
	if err := c.mutate(ctx, p.mutations, chosen, suites); err != nil {
		return err
	}
	return report(os.Stdout, chosen, o.verbose)
}

// chooseSuites returns the checks that the options select.
func chooseSuites(root string, packages []string, o options) (suites []*suite, err error) {
	match, err := regexp.Compile(o.tests)
	if err != nil {
		return nil, fmt.Errorf("-tests: %w", err)
	}
	for _, pkg := range packages {
		s, err := packageTests(root, pkg)
		if err != nil {
			return nil, err
		}
		s.checks = slices.DeleteFunc(s.checks, func(k *check) bool { return !match.MatchString(pkg + " " + k.name) })
		if len(s.checks) > 0 {
			suites = append(suites, s)
		}
	}
	if len(suites) == 0 {
		return nil, fmt.Errorf("no test matches -tests %q", o.tests)
	}
	if o.seeds > 0 {
		suites = append(suites, simulatorSuites(o.seeds)...)
	}
	return suites, nil
}

// choose returns the mutations that the options select. A sample takes those whose names have the lowest digests under
// the seed, so it stays the same when unrelated conditions come and go.
func choose(all []*mutation, o options) ([]*mutation, error) {
	if !slices.Contains([]string{"safety", "other", "all"}, o.rules) {
		return nil, fmt.Errorf("-rules is %q; want safety, other or all", o.rules)
	}
	match, err := regexp.Compile(o.match)
	if err != nil {
		return nil, fmt.Errorf("-match: %w", err)
	}
	var part, parts int
	if _, err := fmt.Sscanf(o.part+"\n", "%d/%d\n", &part, &parts); err != nil || part < 1 || part > parts {
		return nil, fmt.Errorf("-part is %q; want the number of a part and the number of parts, such as 2/3", o.part)
	}
	chosen := slices.DeleteFunc(slices.Clone(all), func(m *mutation) bool {
		return !match.MatchString(m.name) || o.rules != "all" && m.safety != (o.rules == "safety")
	})
	if len(chosen) == 0 {
		return nil, fmt.Errorf("no condition matches -rules %s -match %q", o.rules, o.match)
	}
	if o.sample < 0 || o.sample > len(chosen) {
		return nil, fmt.Errorf("-sample is %d; want 0 to %d, the number of matching conditions", o.sample, len(chosen))
	}
	if o.sample > 0 {
		drawn := slices.SortedStableFunc(slices.Values(chosen), func(a, b *mutation) int {
			return cmp.Compare(digest(o.seed, a.name), digest(o.seed, b.name))
		})
		chosen = slices.DeleteFunc(chosen, func(m *mutation) bool { return !slices.Contains(drawn[:o.sample], m) })
	}
	if parts > len(chosen) {
		return nil, fmt.Errorf("-part is %q; want at most %d parts, the number of chosen conditions", o.part, len(chosen))
	}
	// A part has consecutive conditions, so that it needs the tests of few packages.
	return chosen[len(chosen)*(part-1)/parts : len(chosen)*part/parts], nil
}
