package main

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/story"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
)

func explainCommand() *cobra.Command {
	var (
		o     sim.Options
		files = map[string]*string{}
	)
	cmd := &cobra.Command{
		Use:   "explain SEED|FILE|NAME",
		Short: "Print the timeline of a simulation run",
		Long: `Run one simulation and print its timeline: which faults are injected, which replicas are faulty, what
each replica did, and the final state of each. If an invariant is violated, the timeline shows the
faults and the events that led to it, and the exit status is 1.

The argument is a seed, a scenario file, or a name that 'twothirds list' prints:

  an attack's scenario     runs that scenario
  an attack, such as A13   runs its first scenario
  a fault or behaviour     runs seed 1 with only that one, as --only does; a behaviour of a
                           primary gets the first seed in which replica 0 has it
  an invariant or a bug    has no run, so the command prints its definition

--html also writes a self-contained page with a message diagram. In a long run, the page shows
faults, view changes and Byzantine messages, and folds the routine steps between them.`,
		Example:     "  twothirds explain 42 --html run.html\n  twothirds explain scenario.toml\n  twothirds explain equivocate",
		Args:        cobra.ExactArgs(1),
		Annotations: map[string]string{},
		RunE: func(cmd *cobra.Command, args []string) error {
			interrupt.Immediately()
			return explain(cmd.OutOrStdout(), args[0], o, files)
		},
	}
	worldFlags(cmd, &o)
	for _, x := range [][2]string{
		{"html", "write the timeline as an HTML page to this file"},
		{"jsonl", "write every event as a line of JSON to this file"},
		{"shiviz", "write a log for the ShiViz visualizer to this file"},
	} {
		files[x[0]] = cmd.Flags().String(x[0], "", x[1]+", or - for standard output")
		cmd.Annotations[x[0]] = cli.StandardOutput
	}
	return cmd
}

// explain prints the timeline of the run that arg names. files has the file for each other format, or "".
func explain(w io.Writer, arg string, o sim.Options, files map[string]*string) error {
	sc, err := scenario(arg, o)
	if errors.As(err, new(*runlessError)) && *files["html"]+*files["jsonl"]+*files["shiviz"] == "" {
		fmt.Fprintln(w, err)
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := strconv.ParseUint(arg, 10, 63); err == nil {
		sc.Name = "Seed " + arg // sc.Seed is a different number, derived from this one
	}
	s := story.New(sc)
	for name, write := range map[string]func(io.Writer) error{"html": s.HTML, "jsonl": s.JSONLines, "shiviz": s.ShiViz} {
		if file := *files[name]; file != "" {
			if err := writeTo(file, write); err != nil {
				return err
			}
		}
	}
	if err := s.FullText(w); err != nil {
		return err
	}
	if s.Broken() != nil {
		return &cli.ExitError{Code: cli.ExitFailed, Text: ""}
	}
	return nil
}
