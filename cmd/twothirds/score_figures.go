package main

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/score"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
)

// figures holds the options of the figures command.
type figures struct {
	budget  time.Duration
	results string
	hunts   []string
	ci, doc string
}

func scoreFiguresCommand() *cobra.Command {
	var f figures
	cmd := &cobra.Command{
		Use:   "figures",
		Short: "Print a table of the simulator's speed and bug detection rates",
		Long: `Print a table of the simulator's speed and bug detection rates.

Speeds are measured on one core, in interleaved rounds, so that temporary load affects all of them
alike. Detection rates are read from the results of 'twothirds score', and false alarms from the
results of 'twothirds simulate'.`,
		Example: "  twothirds score figures\n  twothirds simulate --seeds 1..1000000 --out results && twothirds score figures --hunts results/hunt.json",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	cmd.Flags().DurationVar(&f.budget, "for", 2*time.Minute, "total CPU time for the speed measurements")
	cmd.Flags().StringVar(&f.results, "results", "docs/score.json", "results file written by 'score --add'")
	cli.List(cmd, &f.hunts, "hunts", nil, "results files of 'simulate --out', from which the table counts false alarms")
	cmd.Flags().StringVar(&f.ci, "ci", "not measured", "duration of 'make adversary', copied into the table")
	cmd.Flags().StringVar(&f.doc, "doc", "", "Markdown file in which to write the table, between its 'figures: begin' and 'figures: end' markers")
	return cmd
}

func (f *figures) run(cmd *cobra.Command) error {
	interrupt.Immediately()
	b, err := os.ReadFile(f.results)
	if err != nil {
		return &cli.ExitError{Code: cli.ExitUsage, Text: err.Error()}
	}
	table, err := score.ParseTable(b)
	if err != nil {
		return err
	}
	clean, err := f.clean()
	if err != nil {
		return err
	}
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(400) // as in simulate
	list := append(score.Speeds(f.budget), score.Closed())
	list = append(append(list, table.Figures()...), clean, score.Figure{What: "10,000 runs, known attacks, crash sweeps, easy bugs", Goal: "90 s", Measured: f.ci, How: "make adversary"})
	text := score.FigureTable(list)
	if err := insert(f.doc, "figures", text); err != nil {
		return err
	}
	_, err = fmt.Fprint(cmd.OutOrStdout(), text)
	return err
}

// clean summarizes simulation campaigns on the engine without seeded bugs.
func (f *figures) clean() (score.Figure, error) {
	var total sim.Tally
	for _, file := range f.hunts {
		t, err := readTally(file)
		if err != nil {
			return score.Figure{}, err
		}
		total.Merge(&t)
	}
	fig := score.Figure{What: "false alarms of simulate", Goal: "0 in 1,000,000 runs", Measured: "not measured", How: "twothirds simulate --seeds 1..1000000 --out results"}
	if total.Worlds > 0 {
		fig.Measured = fmt.Sprintf("%d in %d runs, %d decisions, %s of virtual time", len(total.Failures), total.Worlds, total.Decisions, total.Virtual.Round(time.Minute))
	}
	return fig, nil
}

// insert replaces the text between two marks in a document. It does nothing if doc is "".
func insert(doc, mark, text string) error {
	if doc == "" {
		return nil
	}
	b, err := os.ReadFile(doc)
	if err != nil {
		return err
	}
	all, err := score.Insert(string(b), mark, text)
	if err != nil {
		return err
	}
	return os.WriteFile(doc, []byte(all), 0o644)
}
