package main

import (
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// foundBy returns the command that repeats the run which shrink was given. A seed needs its flags for that.
func foundBy(arg string, o sim.Options) string {
	if seed, err := strconv.ParseUint(arg, 10, 63); err == nil {
		return replayLine(seed, o)
	}
	return "twothirds replay " + quote.Shell(arg)
}

func shrinkCommand() *cobra.Command {
	var (
		o    sim.Options
		s    shrink.Options
		file string
	)
	cmd := &cobra.Command{
		Use:   "shrink SEED|FILE",
		Short: "Reduce a failing simulation run to a minimal scenario",
		Long: `Reduce a failing simulation run to a minimal scenario, and print the scenario as TOML.

The command removes faults, Byzantine behaviours, replicas, clients and individual messages for as long as
the same invariant is still violated. If you interrupt it or the time limit expires, it prints the smallest
scenario found so far. Use 'twothirds explain' to print the timeline of the result.`,
		Example:     "  twothirds shrink 4711 --out scenario.toml\n  twothirds explain scenario.toml",
		Args:        cobra.ExactArgs(1),
		Annotations: map[string]string{"out": cli.StandardOutput},
		RunE: func(cmd *cobra.Command, args []string) error {
			sc, err := scenario(args[0], o)
			if err != nil {
				return err
			}
			s.Found = foundBy(args[0], o)
			line := cli.NewProgress()
			s.Progress = func(phase string, r *shrink.Report) {
				line.Show("%s: %d events left after %d runs", phase, r.Events, r.Plays)
			}
			s.Stop = cmd.Context().Done()
			r := shrink.Run(sc, s)
			line.Clear()
			if r.Failure == nil {
				return &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("%s violates no invariant, so there is nothing to shrink; for a seed, pass the flags that 'twothirds simulate' printed with it", args[0])}
			}
			if file == "" || cli.NamesOutput(file) {
				return writeFile(cli.Dash, r.File("scenario.toml"))
			}
			if err := writeFile(file, r.File(filepath.Base(file))); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%v\nreduced from %d events to %d in %.1f s (%d runs); wrote %s\n", r.Failure, r.Before, r.Events, r.Elapsed.Seconds(), r.Plays, file)
			return nil
		},
	}
	worldFlags(cmd, &o)
	cli.Number(cmd, &s.Time, "for", 30*time.Second, 0, cli.Forever, "stop after this much real time")
	cmd.Flags().StringVar(&file, "out", "", "write the scenario to this file; - means standard output, which is the default")
	return cmd
}
