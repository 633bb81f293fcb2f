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
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
)

// scenario returns the scenario that arg names: a seed, a scenario file or a known attack.
func scenario(arg string, o sim.Options) (sim.Scenario, error) {
	if err := o.Validate(); err != nil {
		return sim.Scenario{}, &cli.ExitError{Code: cli.ExitUsage, Text: err.Error()}
	}
	if seed, err := strconv.ParseUint(arg, 10, 63); err == nil {
		return sim.Generate(sim.Seed(seed), o), nil
	}
	b, err := configfile.Open(arg)
	if errors.Is(err, fs.ErrNotExist) {
		if known, e := fs.ReadFile(attack.Files(), arg+".toml"); e == nil { // a name from 'list attacks'
			b, err = known, nil
		}
	}
	if err != nil {
		return sim.Scenario{}, &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("%q is not a seed, a readable scenario file or a name from 'twothirds list attacks': %v", arg, err)}
	}
	sc, warnings, err := sim.ReadScenario(arg, b)
	for _, w := range warnings {
		fmt.Fprintln(os.Stderr, "twothirds: warning:", w)
	}
	if test := testOf(arg, b, &sc); err == nil && test != "" {
		err = fmt.Errorf("%s was saved by a test whose application or invariants are not part of this program; replay it with that test:\n  %s", arg, test)
	}
	return sc, cli.Usage(err)
}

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
		return fmt.Sprintf("go test -run '^%s$'", test)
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
		Use:   "replay SEED|FILE",
		Short: "Execute one simulation run and print its events",
		Long: `Execute one simulation run and print its events. The argument is a seed, a scenario file or a name
from 'twothirds list attacks'. The flags that choose replicas, decisions and faults apply only to a seed.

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
