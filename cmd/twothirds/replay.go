package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/attack"
	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
)

// scenario returns the scenario that arg names: a seed, a scenario file or a name from 'twothirds list'.
func scenario(arg string, o sim.Options) (sim.Scenario, error) {
	if err := o.Validate(); err != nil {
		return sim.Scenario{}, &cli.ExitError{Code: cli.ExitUsage, Text: err.Error()}
	}
	if seed, err := strconv.ParseUint(arg, 10, 63); err == nil {
		return sim.Generate(sim.Seed(seed), o), nil
	}
	b, err := configfile.Open(arg, configfile.Small)
	if errors.Is(err, fs.ErrNotExist) {
		if selectsRun(arg) {
			o.Only = append(slices.Clip(o.Only), arg)
			return namedRun(arg, o)
		}
		if known, e := fs.ReadFile(attack.Files(), catalogueFile(arg)); e == nil {
			b, err = known, nil
		} else if about := definition(arg); about != "" {
			return sim.Scenario{}, &runlessError{about}
		}
	}
	if err != nil {
		return sim.Scenario{}, &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("%q is not a seed, a readable scenario file or a name from 'twothirds list': %v", arg, err)}
	}
	sc, warnings, err := sim.ReadScenario(arg, b)
	for _, w := range warnings {
		fmt.Fprintln(os.Stderr, "twothirds: warning:", quote.Lines(fmt.Sprint(w)))
	}
	if test := testOf(arg, b, &sc); err == nil && test != "" {
		err = fmt.Errorf("%s was saved by a test whose application or invariants are not part of this program; replay it with that test:\n  %s", arg, test)
	}
	return sc, cli.Usage(err)
}

// selectsRun reports whether name is that of a fault, a group of faults or a Byzantine behaviour.
func selectsRun(name string) bool {
	o := sim.Options{Only: []string{name}}
	return o.Validate() == nil
}

// seedsTried limits the search of namedRun.
const seedsTried = 100

// namedRun returns the scenario of seed 1, for options that have a fault or behaviour added by name. A behaviour of a
// primary would do nothing on a backup, so it gets the first seed in which replica 0, the first primary, has it.
func namedRun(name string, o sim.Options) (sim.Scenario, error) {
	if err := o.Validate(); err != nil {
		return sim.Scenario{}, cli.Usage(err)
	}
	b := liar.Find(name)
	mustLead := b != nil && strings.HasPrefix(b.About, "as primary")
	for seed := uint64(1); ; seed++ {
		sc := sim.Generate(sim.Seed(seed), o)
		leads := slices.ContainsFunc(sc.Byzantine, func(l sim.Liar) bool { return l.Replica == 0 })
		if !mustLead || leads || seed == seedsTried {
			sc.Name = fmt.Sprintf("Seed %d with %s", seed, name)
			return sc, nil
		}
	}
}

// catalogueFile returns the file for the name of an attack's scenario. The ID of an attack stands for its first one.
func catalogueFile(name string) string {
	if a := attack.Find(name); a != nil && len(a.Worlds) > 0 {
		name = a.Worlds[0].File
	}
	return name + ".toml"
}

// definition returns what 'twothirds list' says about a name, or "".
func definition(name string) string {
	for _, l := range lists {
		for _, i := range l.items() {
			if strings.EqualFold(i.Name, name) {
				return fmt.Sprintf("%s is one of the %s, and has no run of its own: %s", i.Name, l.name, i.About)
			}
		}
	}
	return ""
}

// runlessError is the usage error for a name without a scenario, such as that of an invariant.
type runlessError struct{ definition string }

func (e *runlessError) Error() string { return e.definition }
func (e *runlessError) Unwrap() error { return &cli.ExitError{Code: cli.ExitUsage, Text: e.definition} }

// testOf returns the go test command that replays a saved failure, if the failure depends on the test's own
// application, clients or invariants. Otherwise it returns "". Files from release 0.1 do not record the command. For
// those, the directory gives the test's name and the first line gives the violated invariant.
func testOf(file string, b []byte, sc *sim.Scenario) string {
	dir, test := filepath.Split(filepath.Dir(file))
	failed := failedFirst.FindSubmatch(b)
	if sc.Test != "" || failed == nil || !strings.HasSuffix(filepath.ToSlash(dir), "testdata/adversary/") {
		return sc.Test
	}
	switch id := string(failed[1]); {
	case id == "app" || id == "I2" || id == "I9", !slices.ContainsFunc(sim.Oracles(), func(o sim.Oracle) bool { return o.ID == id }):
		return "go test -run " + quote.Shell("^"+test+"$")
	}
	return ""
}

var failedFirst = regexp.MustCompile(`^# (.+?) at [0-9.]+[a-zµ]+[^:]*: `)

func replayCommand() *cobra.Command {
	var (
		o     sim.Options
		quiet bool
		dump  bool
	)
	cmd := &cobra.Command{
		Use:   "replay SEED|FILE|NAME",
		Short: "Execute one simulation run and print its events",
		Long: `Execute one simulation run and print its events. The argument is a seed, a scenario file or the name
of an attack, a fault or a behaviour, as for 'twothirds explain'. The flags that choose replicas, decisions and
faults do not apply to a file or an attack.

With --scenario, the command prints the run's scenario as TOML instead. You can edit that file and replay it.`,
		Example: "  twothirds replay 42 --replicas 7\n  twothirds replay 42 --scenario > scenario.toml\n  twothirds replay scenario.toml\n  twothirds replay a04-thin",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			interrupt.Immediately()
			sc, err := scenario(args[0], o)
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if dump {
				_, err := out.Write(sc.TOML())
				return err
			}
			var opts []sim.Option
			if !quiet {
				opts = append(opts, sim.WithTrace(func(e sim.Event) {
					if e.Kind != sim.EventDeliver {
						fmt.Fprintln(out, e)
					}
				}))
			}
			r := sim.Play(sc, opts...)
			fmt.Fprintf(out, "%d blocks decided, view %d, %d events, %d requests, %d proofs of misbehaviour, %v simulated, trace hash %016x\n",
				r.Decisions, r.Views, r.Events, r.Requests, r.Evidence, r.Elapsed.Round(time.Millisecond), r.Hash)
			if r.Failure != nil {
				return &cli.ExitError{Code: cli.ExitFailed, Text: r.Failure.Error()}
			}
			return nil
		},
	}
	worldFlags(cmd, &o)
	cmd.Flags().BoolVar(&quiet, "quiet", false, "print only the summary")
	cmd.Flags().BoolVar(&dump, "scenario", false, "print the scenario as TOML instead of running it")
	return cmd
}
