package main

import (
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
		Use:   "explain SEED|FILE",
		Short: "Print the timeline of a simulation run",
		Long: `Run one simulation and print its timeline: which replicas are faulty, what each replica did, and
the final state of each. The argument is a seed, a scenario file, or a name from 'list attacks'.
If an invariant is violated, the timeline shows the events that led to it and the exit status is 1.

--html also writes a self-contained page with a message diagram. In a long run, the page shows
faults, view changes and Byzantine messages, and folds the routine steps between them.`,
		Example:     "  twothirds explain 42 --html run.html\n  twothirds explain scenario.toml",
		Args:        cobra.ExactArgs(1),
		Annotations: map[string]string{},
		RunE: func(cmd *cobra.Command, args []string) error {
			interrupt.Immediately()
			sc, err := scenario(args[0], o)
			if err != nil {
				return err
			}
			if _, err := strconv.ParseUint(args[0], 10, 63); err == nil {
				sc.Name = "Seed " + args[0] // sc.Seed is a different number, derived from this one
			}
			s := story.New(sc)
			for name, write := range map[string]func(io.Writer) error{"html": s.HTML, "jsonl": s.JSONLines, "shiviz": s.ShiViz} {
				if file := *files[name]; file != "" {
					if err := writeTo(file, write); err != nil {
						return err
					}
				}
			}
			if err := s.FullText(cmd.OutOrStdout()); err != nil {
				return err
			}
			if s.Broken() != nil {
				return &cli.ExitError{Code: cli.ExitFailed, Text: ""}
			}
			return nil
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
