package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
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
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// scoring holds the options of the score command.
type scoring struct {
	bugs, strategies []string
	class            string
	budget           score.Budget
	runner           score.Runner
	quick, asJSON    bool
	firstKill        bool
	missing          bool
	add, doc, cases  string
	table            *score.Table
}

func scoreCommand() *cobra.Command {
	var s scoring
	cmd := &cobra.Command{
		Use:   "score",
		Short: "Measure which seeded bugs each testing strategy finds",
		Long: `Measure which seeded bugs each testing strategy finds (mutation testing).

Each seeded bug is enabled on its own, in a separate process. Each strategy then runs simulations
until one fails, which kills the bug, or until its budget is spent. The strategies also run against
the unmodified engine (--bugs none), where any failure is a false alarm.

This command needs a binary that contains the seeded bugs. In a source checkout, run:

  go run ./internal/bug/overlay run ./cmd/twothirds score --quick

Exit status: 0 if each class of bugs meets its goal, 1 if too many bugs were missed or there was a
false alarm, 2 for a usage error.`,
		Example: "  twothirds score --quick\n  twothirds score --class D --strategies twins --cpu 10m\n  twothirds score --bugs M63 --cases found/",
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
	cli.List(cmd, &s.strategies, "strategies", nil, "strategies to measure (default all):\n"+strategyList())
	cli.Number(cmd, &s.budget.Worlds, "worlds", 2000, 0, math.MaxUint64, "maximum number of simulation runs per strategy and bug")
	cli.Number(cmd, &s.budget.CPU, "cpu", time.Minute, 0, cli.Forever, "maximum CPU time per strategy and bug")
	cli.Number(cmd, &s.budget.Shrink, "shrink", 0, 0, cli.Forever, "CPU time to spend on minimizing each failing scenario (default no minimizing)")
	cli.Number(cmd, &s.runner.Workers, "workers", runtime.GOMAXPROCS(0), 0, 1<<10, "number of measurements to run in parallel")
	f.BoolVar(&s.firstKill, "first-kill", false, "stop at the first strategy that finds a bug, allow easy bugs 20 runs, and skip the unmodified engine")
	f.BoolVar(&s.missing, "missing", false, "skip measurements that the --add file already has; with --first-kill, also skip bugs already found")
	f.StringVar(&s.add, "add", "", "JSON results file to create or update")
	f.StringVar(&s.doc, "doc", "", "Markdown file in which to write a summary, between its 'score: begin' and 'score: end' markers")
	f.StringVar(&s.cases, "cases", "", "directory in which to save failing scenarios; replay them with TWOTHIRDS_BUG set")
	f.BoolVar(&s.asJSON, "json", false, "print the result as JSON")
	cmd.AddCommand(scoreCellCommand(), scoreFiguresCommand())
	return cmd
}

func strategyList() string {
	var b strings.Builder
	for _, s := range score.Strategies() {
		fmt.Fprintf(&b, "  %-13s %s\n", s.Name, s.About)
	}
	return b.String()
}

// scoreCellCommand is the hidden command that score runs in separate processes.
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

func (s *scoring) run(cmd *cobra.Command) error {
	if err := s.load(); err != nil {
		return err
	}
	s.runner.FirstKill = s.quick || s.firstKill
	rows, err := s.rows()
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	s.runner.Command = func(ctx context.Context, j score.Job) *exec.Cmd {
		c := exec.CommandContext(ctx, self, "score", "cell", j.Bug, j.Strategy,
			"--worlds", fmt.Sprint(j.Budget.Worlds), "--cpu", j.Budget.CPU.String(), "--shrink", j.Budget.Shrink.String())
		c.Env = append(os.Environ(), "GOMAXPROCS=1", "TWOTHIRDS_BUG=")
		return c
	}
	var failed error
	s.runner.Run(cmd.Context(), rows, func(c score.Cell) {
		s.table.Put(c)
		fmt.Fprintf(os.Stderr, "%s %s: %v\n", c.Bug, c.Strategy, &c)
		failed = errors.Join(failed, s.save(&c))
	})
	if err := errors.Join(failed, insert(s.doc, "score", s.table.Summary())); err != nil {
		return err
	}
	if s.asJSON {
		_, err = cmd.OutOrStdout().Write(s.table.JSON())
	} else {
		_, err = fmt.Fprint(cmd.OutOrStdout(), s.table.Markdown())
	}
	return errors.Join(err, s.verdict())
}

// Budgets of --quick for one strategy and one bug.
var (
	quickClean = score.Budget{Worlds: 200, CPU: time.Second} // simulate tests the unmodified engine more thoroughly
	quickEasy  = score.Budget{Worlds: 20, CPU: 2 * time.Second}
	quickMore  = score.Budget{Worlds: 40, CPU: time.Second / 2}
)

const quickSample = 5 // --quick measures every fifth bug that is not easy

// quickStrategies find most bugs in few runs. The quickest come first.
var quickStrategies = []string{"random", "floods", "medley", "logs", "attacks", "twins", "exhaustive"}

// rows returns the jobs to run. If one kill per bug is enough, each bug has one row.
func (s *scoring) rows() (rows [][]score.Job, err error) {
	strategies, err := s.used()
	if err != nil {
		return nil, err
	}
	chosen := s.chosen()
	if len(chosen) == 0 {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Text: "no such bugs: nothing that score can measure matches --bugs and --class; see 'twothirds list bugs'"}
	}
	for _, x := range chosen {
		if s.firstKill && (x.ID == score.Clean || s.missing && s.table.Killed(x)) {
			continue
		}
		var row []score.Job
		for _, st := range strategies {
			j := score.Job{Bug: x.ID, Strategy: st.Name, Budget: s.allowed(x)}
			switch {
			case s.missing && s.table.Has(j):
			case s.runner.FirstKill:
				row = append(row, j)
			default:
				rows = append(rows, []score.Job{j}) // a row of its own, so that any worker can run it
			}
		}
		if len(row) > 0 {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// allowed returns a strategy's budget for a bug.
func (s *scoring) allowed(x bug.Bug) score.Budget {
	b := s.budget
	switch {
	case s.quick && x.ID == score.Clean:
		return quickClean
	case s.quick && x.Class == bug.Easy:
		return quickEasy
	case s.quick:
		return quickMore
	case s.firstKill && x.Class == bug.Easy:
		b.Worlds = min(b.Worlds, quickEasy.Worlds)
	}
	return b
}

// used returns the strategies to measure.
func (s *scoring) used() (list []score.Strategy, err error) {
	names := s.strategies
	switch {
	case len(names) > 0:
	case s.quick:
		names = quickStrategies
	default:
		return score.Strategies(), nil
	}
	for _, name := range names {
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
func (s *scoring) load() (err error) {
	s.table = &score.Table{}
	if s.add == "" {
		return nil
	}
	b, err := os.ReadFile(s.add)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		s.table, err = score.ParseTable(b)
	}
	return err
}

// save writes all results after each new cell.
func (s *scoring) save(c *score.Cell) error {
	if s.add != "" {
		if err := os.WriteFile(s.add, s.table.JSON(), 0o644); err != nil {
			return err
		}
	}
	if s.cases == "" || c.Scenario == "" {
		return nil
	}
	if err := os.MkdirAll(s.cases, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(s.cases, c.Bug+"-"+c.Strategy+".toml"), []byte(c.Scenario), 0o644)
}

// verdict returns an error if the measured bugs miss their goals. A quick run checks only the goal for easy ones.
func (s *scoring) verdict() error {
	var bad []string
	for _, c := range s.table.FalseAlarms() {
		bad = append(bad, fmt.Sprintf("false alarm: strategy %s failed without a seeded bug: %s %s", c.Strategy, c.Oracle, c.What))
	}
	for _, g := range score.Goals {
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
