package main

import (
	"encoding/json"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/explore"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

func exhaustCommand() *cobra.Command {
	var (
		w      explore.World
		o      explore.Options
		asJSON bool
	)
	cmd := &cobra.Command{
		Use:   "exhaust",
		Short: "Model-check a small cluster exhaustively",
		Long: `Model-check the real protocol core in a cluster of four replicas, one of them Byzantine.

The search tries every message order and every message from a fixed set that the Byzantine replica
can send, until it finds no new state. If an invariant is violated, it prints a short sequence of
steps that leads there. If it is interrupted, it reports how far it got.

Exit status: 0 if the search completed without a violation, 1 if it found a violation or reached a
limit, 2 for a usage error, 130 if interrupted.`,
		Example: "  twothirds exhaust\n  twothirds exhaust --slots 2,1 --byzantine 1 --for 10m",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Stop = cmd.Context().Done()
			r, err := explore.Run(w, o)
			if err != nil {
				return &cli.ExitError{Code: cli.ExitUsage, Text: err.Error()}
			}
			if asJSON {
				enc := json.NewEncoder(cmd.OutOrStdout())
				enc.SetIndent("", "  ")
				if err := enc.Encode(r); err != nil {
					return err
				}
			} else {
				fmt.Fprintln(cmd.OutOrStdout(), r)
			}
			switch {
			case r.Violation != nil:
				return &cli.ExitError{Code: cli.ExitFailed, Text: "an invariant was violated"}
			case !r.Closed && cmd.Context().Err() != nil:
				return &cli.ExitError{Code: cli.ExitInterrupted, Text: "interrupted before the search was complete"}
			case !r.Closed:
				return &cli.ExitError{Code: cli.ExitFailed, Text: "the search reached a limit before it was complete; raise --for or --states, or lower --slots or --crashes"}
			}
			return nil
		},
	}
	f := cmd.Flags()
	cli.Number(cmd, &w.Byzantine, "byzantine", 0, 0, 3, "ID of the Byzantine replica; replica i is the primary of view i")
	cli.List(cmd, &w.Slots, "slots", []int{1, 1}, "highest sequence number that the primary proposes, one value per view")
	cli.Number(cmd, &w.Choices, "choices", 2, 0, math.MaxInt, "number of conflicting blocks that a Byzantine primary can propose per sequence number")
	cli.Number(cmd, &w.Crashes, "crashes", 0, 0, math.MaxInt, "total number of crashes of correct replicas")
	cli.Number(cmd, &o.States, "states", 0, 0, math.MaxInt, "stop after this many states (default 1 billion)")
	cli.Number(cmd, &o.Time, "for", 10*time.Minute, 0, cli.Forever, "stop after this long")
	f.BoolVar(&asJSON, "json", false, "print the result as JSON")
	return cmd
}
