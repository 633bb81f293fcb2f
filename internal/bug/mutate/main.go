// Command mutate removes the conditions of the protocol one at a time, and reports those whose removal no test and no
// simulation run detects. Run it in the root of the module:
//
//	go run ./internal/bug/mutate                          # every condition of a safety rule
//	go run ./internal/bug/mutate -match certifiedAmong -v # the conditions of one function, and what finds each
//	go run ./internal/bug/mutate -rules all -match '^pbft/core ' -sample 50 -seed 7
//
// # Mutations
//
// A mutation still evaluates its condition, but replaces the value by a constant:
//
//   - An operand of && becomes true, and an operand of || becomes false.
//   - The condition of an if statement becomes false if the statement's block ends with return, break, continue, goto or
//     panic, so that the early exit is never taken. Otherwise it becomes true, so that the block always runs.
//
// Other conditions, such as that of a case or of a loop, are mutated only through their operands.
//
// An expression a && b is never replaced by true, nor a || b by false, because that would remove two conditions. The
// name of a mutation consists of the package, the function and the text of the condition. If a function has the same
// text again, the names continue with #2, #3 and so on.
//
// A condition is part of a safety rule if its function cites one of the rules N, V, R, C1 or G5 to G9 of
// docs/protocol/spec.md, or if it cites no rule and these rules are most of the citations in its file.
//
// # Checks
//
// All mutations are compiled in at once, behind a switch. A check is a test of a mutated package, an attack of the
// catalogue, or 20 seeds of "twothirds simulate". Each check first runs without a mutation, and records the conditions
// that differed from their constants. No other mutation could change its course, so it runs only for those. A mutation
// is found if a check fails, crashes, or takes five times its usual processor time and another second. The check must
// do so twice, and pass without the mutation.
//
// Results are saved in the directory .mutate. The next run repeats the check that has found a mutation, and tries a
// survivor only with tests that are new or have changed. To try the survivors again after any other change, such as one
// of a test helper or of the simulator, remove the directory.
//
// The command fails if the mutation of a safety rule survives and survivors.txt gives no reason for it.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
)

// packages are those that implement the safety rules.
var packages = []string{
	"pbft/core", "pbft/message", "pbft/quorum", "pbft/session", "pbft/verify", "pbft/transfer",
	"internal/store/recovery", "internal/protocol/node", "internal/protocol/exec",
	"storage", "storage/wal", "internal/store/logstore",
	"pbft", "pbft/internal/boot", "pbft/internal/engine", "pbft/internal/statesync",
}

type options struct {
	rules, match, dir string
	tests             string
	sample, seeds     int
	seed              uint64
	budget            time.Duration
	list, verbose     bool
	args              []string // those that are not flags
}

func main() {
	var o options
	flag.StringVar(&o.rules, "rules", "safety", "which conditions to remove: safety, other or all")
	flag.StringVar(&o.match, "match", "", "remove only conditions whose names match this regular expression")
	flag.StringVar(&o.tests, "tests", "", "run only the tests whose names match this regular expression, to try new ones quickly")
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
	}
	text, err := os.ReadFile(reasonsPath)
	if err != nil {
		return fmt.Errorf("%w; run this command in the root of the module", err)
	}
	c := &campaign{budget: o.budget}
	if c.root, err = os.Getwd(); err != nil {
		return err
	}
	if c.dir, err = filepath.Abs(o.dir); err != nil {
		return err
	}
	all, err := mutations(c.root, packages)
	if err != nil {
		return err
	}
	reasons, err := parseReasons(string(text), all)
	if err != nil {
		return err
	}
	chosen, err := choose(all, o)
	if err != nil {
		return err
	}
	if o.list {
		for _, m := range chosen {
			fmt.Println(m.name)
		}
		return nil
	}
	suites, err := chooseSuites(c.root, o)
	if err != nil {
		return err
	}
	if err := c.start(ctx, all, suites); err != nil {
		return err
	}
	return errors.Join(c.report(ctx, os.Stdout, chosen, reasons, o.verbose), c.save())
}

// chooseSuites returns the checks that the options select.
func chooseSuites(root string, o options) (suites []*suite, err error) {
	match, err := regexp.Compile(o.tests)
	if err != nil {
		return nil, fmt.Errorf("-tests: %w", err)
	}
	for _, pkg := range packages {
		s, err := packageTests(root, pkg)
		if err != nil {
			return nil, err
		}
		s.checks = slices.DeleteFunc(s.checks, func(k *check) bool { return !match.MatchString(k.name) })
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
		slices.SortStableFunc(chosen, func(a, b *mutation) int { return cmp.Compare(digest(o.seed, a.name), digest(o.seed, b.name)) })
		chosen = chosen[:o.sample]
		slices.SortFunc(chosen, func(a, b *mutation) int { return a.number - b.number })
	}
	return chosen, nil
}

// report tries each mutation and prints the survivors and a summary. It fails if a mutation of a safety rule survives
// without a reason.
func (c *campaign) report(ctx context.Context, w io.Writer, chosen []*mutation, reasons map[string]string, verbose bool) error {
	var byTests, bySimulator, explained, unexplained, unsafe int
	for i, m := range chosen {
		v, err := c.try(ctx, m)
		if err == nil && i%100 == 99 { // an interrupt saves too, but a killed process cannot
			err = c.save()
		}
		if err != nil {
			return err
		}
		line, notable := fmt.Sprintf("survived %d of %d relevant checks", v.passed, v.relevant), reasons[m.name] != ""
		switch {
		case v.foundBy != nil:
			line = fmt.Sprint("found by ", v.foundBy.suite.pkg, " ", v.foundBy.name)
			if notable {
				line += ", so its reason is obsolete"
			}
			if v.foundBy.suite.simulator {
				bySimulator++
			} else {
				byTests++
			}
		case reasons[m.name] != "":
			line, notable = line+", with a reason", false
			explained++
		default:
			notable = true
			unexplained++
			if m.safety {
				unsafe++
			}
		}
		if notable || verbose {
			fmt.Fprintf(w, "%s\n\t-> %t: %s\n", m.name, m.constant, line)
		}
	}
	fmt.Fprintf(w, "%d mutations: tests found %d, the simulator found %d more, %d survived with a reason and %d without\n",
		len(chosen), byTests, bySimulator, explained, unexplained)
	fmt.Fprintln(w, "Not checked: other packages, whole conditions of cases and loops, other kinds of mutation, the long campaigns, and whether the reasons are true.")
	if unsafe > 0 {
		return fmt.Errorf("%d mutations of safety rules survived; add a test for each, or a reason to %s", unsafe, reasonsPath)
	}
	return nil
}
