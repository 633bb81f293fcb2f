package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/score"
	"github.com/twothirds-bft/twothirds/internal/bug"
	"github.com/twothirds-bft/twothirds/internal/bug/search"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// scoring holds the options of the score command.
type scoring struct {
	bugs, strategies []string
	class            string
	budget           score.Budget
	seed             uint64
	workers          int
	quick, asJSON    bool
	firstKill        bool
	add, doc, cases  string
	table            score.Table  // the results of this command
	earlier          []score.Cell // the content of the --add file
}

func scoreCommand() *cobra.Command {
	var s scoring
	cmd := &cobra.Command{
		Use:   "score",
		Short: "Measure which seeded bugs the simulator finds",
		Long: `Measure which seeded bugs the simulator finds (mutation testing).

The command runs the scenarios of 'twothirds simulate', beginning at --seed, until each bug has made
one fail or has spent its budget. It tests bugs in groups to save time, but only a failure with a
single bug counts. For a missed bug, it prints how many runs reached its code and how many traces it
changed. Each scenario also runs without a bug, where a failure is a false alarm.

Classes M and D have a lower goal if the search stops before their limit of 2,000 runs or ten
minutes. That goal is meant for --cpu 30s.

This command needs a binary that contains the seeded bugs. In a source checkout, run:

  go run ./internal/bug/overlay run ./cmd/twothirds score --quick

Exit status: 0 if each class of bugs meets its goal, 1 if too many bugs were missed or there was a
false alarm, 2 for a usage error, 130 if it was interrupted.`,
		Example: "  twothirds score --quick\n  twothirds score --seed 100001 --cpu 30s\n  twothirds score --bugs M63 --cases found/",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !bug.Built {
				return &cli.ExitError{Code: cli.ExitUsage, Text: "this binary was built without the seeded bugs; to build one that has them, run this in a source checkout:\n" +
					"  go run ./internal/bug/overlay build -o twothirds-faults ./cmd/twothirds"}
			}
			return s.run(cmd)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&s.quick, "quick", false, "measure all easy bugs and a sample of the others, each until one strategy finds it")
	cli.List(cmd, &s.bugs, "bugs", nil, "bugs to measure, such as M01,M63; none is the unmodified engine (default all bugs and none)")
	f.StringVar(&s.class, "class", "", "measure only this class of bugs: E (easy), M (medium) or D (needs a directed search)")
	cli.List(cmd, &s.strategies, "strategies", nil, "strategies to measure, in this order (default swarm):\n"+strategyList())
	cli.Number(cmd, &s.seed, "seed", 1, 0, math.MaxInt64, "first seed of the search; 0 chooses one at random")
	cli.Number(cmd, &s.budget.Worlds, "worlds", 2000, 0, math.MaxUint64, "maximum number of simulation runs per strategy and bug")
	cli.Number(cmd, &s.budget.CPU, "cpu", time.Minute, 0, cli.Forever, "maximum CPU time per strategy and bug")
	cli.Number(cmd, &s.budget.Shrink, "shrink", 0, 0, cli.Forever, "CPU time to spend on minimizing each failing scenario (default no minimizing)")
	cli.Number(cmd, &s.workers, "workers", runtime.GOMAXPROCS(0), 0, 1<<10, "number of runs to execute in parallel")
	f.BoolVar(&s.firstKill, "first-kill", false, "give each strategy only the bugs that the strategies before it missed")
	f.StringVar(&s.add, "add", "", "JSON results file to create or update; its earlier results do not count in the report")
	f.StringVar(&s.doc, "doc", "", "Markdown file in which to write a summary, between its 'score: begin' and 'score: end' markers")
	f.StringVar(&s.cases, "cases", "", "directory in which to save failing scenarios; replay them with TWOTHIRDS_BUG set")
	f.BoolVar(&s.asJSON, "json", false, "print the result as JSON")
	cmd.AddCommand(scoreCellCommand(), scoreWorkerCommand(), scoreFiguresCommand())
	return cmd
}

func strategyList() string {
	var b strings.Builder
	for _, s := range score.Strategies() {
		fmt.Fprintf(&b, "  %-13s %s\n", s.Name, s.About)
	}
	return b.String()
}

// scoreCellCommand is the hidden command for a score.Runner. It searches for one bug without groups.
func scoreCellCommand() *cobra.Command {
	var b score.Budget
	cmd := &cobra.Command{
		Use: "cell BUG STRATEGY", Short: "Measure one strategy against one bug in this process", Hidden: true, Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			st, err := score.Find(args[1])
			if err != nil {
				return &cli.ExitError{Code: cli.ExitUsage, Text: err.Error()}
			}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(score.Play(args[0], st, b))
		},
	}
	cmd.Flags().Uint64Var(&b.Worlds, "worlds", 0, "")
	cmd.Flags().DurationVar(&b.CPU, "cpu", 0, "")
	cmd.Flags().DurationVar(&b.Shrink, "shrink", 0, "")
	return cmd
}

// scoreWorkerCommand is the hidden command that score runs in separate processes.
func scoreWorkerCommand() *cobra.Command {
	return &cobra.Command{
		Use: "worker STRATEGY", Short: "Perform the runs that standard input asks for", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			st, err := score.Find(args[0])
			if err != nil {
				return &cli.ExitError{Code: cli.ExitUsage, Text: err.Error()}
			}
			search.Serve(cmd.InOrStdin(), cmd.OutOrStdout(), st)
			return nil
		},
	}
}

func (s *scoring) run(cmd *cobra.Command) error {
	strategies, err := s.used()
	if err != nil {
		return err
	}
	if len(s.chosen()) == 0 {
		return &cli.ExitError{Code: cli.ExitUsage, Text: "no such bugs: nothing that score can measure matches --bugs and --class; see 'twothirds list bugs'"}
	}
	if err := s.load(); err != nil {
		return err
	}
	if s.seed == 0 {
		s.seed = 1 + rand.Uint64N(1e9)
	}
	fmt.Fprint(os.Stderr, s.heading())
	for _, st := range strategies {
		err := s.measure(cmd.Context(), st)
		if cmd.Context().Err() != nil {
			if err := s.print(cmd); err != nil {
				return err
			}
			return &cli.ExitError{Code: cli.ExitInterrupted, Text: "interrupted"}
		}
		if err != nil {
			return err
		}
	}
	if err := insert(s.doc, "score", s.heading()+s.table.Summary()); err != nil {
		return err
	}
	return errors.Join(s.print(cmd), s.verdict())
}

// heading returns the settings that a reader needs to repeat the search.
func (s *scoring) heading() string {
	if s.quick || s.budget.CPU == 0 {
		return fmt.Sprintf("The first seed is %d.\n\n", s.seed)
	}
	return fmt.Sprintf("The first seed is %d, and each strategy has %v of CPU time for each bug.\n\n", s.seed, s.budget.CPU)
}

func (s *scoring) print(cmd *cobra.Command) (err error) {
	if s.asJSON {
		_, err = cmd.OutOrStdout().Write(s.table.JSON())
	} else {
		_, err = fmt.Fprint(cmd.OutOrStdout(), s.table.Markdown())
	}
	return err
}

// measure adds the results of one strategy to the table.
func (s *scoring) measure(ctx context.Context, st score.Strategy) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	pool := search.NewPool(max(s.workers, 1), func() *exec.Cmd {
		c := exec.Command(self, "score", "worker", st.Name)
		c.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400", "TWOTHIRDS_BUG=") // simulate has the same GOGC
		return c
	})
	defer pool.Close()
	var unsaved error
	report := func(c score.Cell) {
		s.table.Cells = append(s.table.Cells, c)
		fmt.Fprintln(os.Stderr, cellLine(&c))
		unsaved = cmp.Or(unsaved, s.save(&c))
	}
	grouped := search.Search{Strategy: st, Seed: s.seed, Play: pool.Play, Report: report}
	err = grouped.Run(ctx, s.jobs())
	return errors.Join(err, unsaved)
}

// cellLine describes one result.
func cellLine(c *score.Cell) string {
	switch {
	case c.Bug != score.Clean || !c.Killed:
		return fmt.Sprintf("%s %s: %v", c.Bug, c.Strategy, c)
	case c.Seed != 0:
		return fmt.Sprintf("false alarm: seed %d of strategy %s failed without a seeded bug: %s %s", c.Seed, c.Strategy, c.Oracle, c.What)
	}
	return fmt.Sprintf("false alarm: strategy %s failed without a seeded bug: %s %s", c.Strategy, c.Oracle, c.What)
}

const (
	quickSample = 5   // --quick measures every fifth bug that is not easy
	quickRuns   = 100 // its budget for these bugs, and for the unmodified engine
)

// jobs returns the bugs for the next strategy, with their budgets.
func (s *scoring) jobs() (list []score.Job) {
	for _, x := range s.chosen() {
		j := score.Job{Bug: x.ID, Budget: s.budget}
		switch {
		case (s.quick || s.firstKill) && s.table.Killed(x):
			continue
		case s.quick && x.Class == bug.Easy:
			j.Budget = score.Goals[0].Within
		case s.quick:
			j.Budget = score.Budget{Worlds: quickRuns}
		}
		list = append(list, j)
	}
	return list
}

// used returns the strategies to measure.
func (s *scoring) used() (list []score.Strategy, err error) {
	if len(s.strategies) == 0 {
		return score.Strategies()[:1], nil
	}
	for _, name := range s.strategies {
		st, err := score.Find(name)
		if err != nil {
			return nil, &cli.ExitError{Code: cli.ExitUsage, Text: err.Error()}
		}
		list = append(list, st)
	}
	return list, nil
}

// chosen returns the bugs to measure. The ID Clean stands for the engine without a bug.
func (s *scoring) chosen() (list []bug.Bug) {
	all, others := append([]bug.Bug{{ID: score.Clean}}, score.Bugs(0)...), 0
	for _, x := range all {
		switch {
		case len(s.bugs) > 0 && !slices.Contains(s.bugs, x.ID):
		case s.class != "" && x.Class.String() != s.class:
		case s.quick && x.ID != score.Clean && x.Class != bug.Easy:
			others++
			if others%quickSample == 0 {
				list = append(list, x)
			}
		default:
			list = append(list, x)
		}
	}
	return list
}

// load reads earlier results.
func (s *scoring) load() error {
	if s.add == "" {
		return nil
	}
	b, err := os.ReadFile(s.add)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	table, err := score.ParseTable(b)
	if err != nil {
		return err
	}
	s.earlier = table.Cells
	return nil
}

// save writes all results after each new cell.
func (s *scoring) save(c *score.Cell) error {
	if s.add != "" {
		s.earlier = slices.DeleteFunc(s.earlier, func(old score.Cell) bool { return old.Bug == c.Bug && old.Strategy == c.Strategy })
		all := score.Table{Cells: slices.Concat(s.earlier, s.table.Cells)}
		if err := os.WriteFile(s.add, all.JSON(), 0o644); err != nil {
			return err
		}
	}
	if s.cases == "" || c.Scenario == "" {
		return nil
	}
	if err := os.MkdirAll(s.cases, 0o755); err != nil {
		return err
	}
	name := c.Bug + "-" + c.Strategy
	if c.Bug == score.Clean && len(s.table.FalseAlarms()) > 1 {
		name += fmt.Sprint("-", len(s.table.FalseAlarms()))
	}
	return os.WriteFile(filepath.Join(s.cases, name+".toml"), []byte(c.Scenario), 0o644)
}

// verdict returns an error if the measured bugs miss their goals. A quick run checks only the goal for easy ones.
func (s *scoring) verdict() error {
	var bad []string
	for _, c := range s.table.FalseAlarms() {
		bad = append(bad, cellLine(&c))
	}
	for _, g := range s.table.Goals() {
		if s.quick && g.Class != bug.Easy {
			continue
		}
		survivors := slices.DeleteFunc(s.table.Survivors(g), func(id string) bool {
			return !slices.ContainsFunc(s.table.Cells, func(c score.Cell) bool { return c.Bug == id })
		})
		if 100*len(survivors) > (100-g.Percent)*len(score.Bugs(g.Class)) {
			bad = append(bad, fmt.Sprintf("class %s missed its goal (%v); not found: %s", g.Class, g, strings.Join(survivors, " ")))
		}
	}
	if len(bad) > 0 {
		return &cli.ExitError{Code: cli.ExitFailed, Text: strings.Join(bad, "\n")}
	}
	return nil
}
