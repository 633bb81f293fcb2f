package search

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/score"
	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// model stands in for the engine. By default a run takes a second, reaches all bugs and passes.
type model func(seed uint64, on func(bug string) bool, out *Outcome)

// search returns the results of a search from seed 101, and the number of runs that it needed.
func (m model) search(t *testing.T, b score.Budget, bugs ...string) (*score.Table, int) {
	var runs atomic.Int32
	table := &score.Table{}
	s := Search{Strategy: score.Strategy{Name: "x", Seeded: true}, Seed: 101}
	s.Report = func(c score.Cell) { table.Cells = append(table.Cells, c) }
	s.Play = func(_ context.Context, r Request) (Outcome, error) {
		runs.Add(1)
		out := Outcome{Cell: score.Cell{Worlds: 1, CPU: time.Second}, Reached: bugs}
		m(r.Index+1, func(bug string) bool { return slices.Contains(r.Bugs, bug) }, &out)
		return out, nil
	}
	var jobs []score.Job
	for _, bug := range bugs {
		jobs = append(jobs, score.Job{Bug: bug, Budget: b})
	}
	require.NoError(t, s.Run(t.Context(), jobs))
	return table, int(runs.Load())
}

func TestGroupsFindEachBugInItsFirstFailingRun(t *testing.T) {
	var bugs []string
	for i := range 100 {
		bugs = append(bugs, fmt.Sprint(101+i))
	}
	m := model(func(seed uint64, on func(string) bool, out *Outcome) {
		out.Cell.Killed = on(fmt.Sprint(seed))
	})

	table, runs := m.search(t, score.Budget{Worlds: 100}, bugs...)

	for i, bug := range bugs {
		want := fmt.Sprintf("found in run %d (seed %s, %d.00 s", i+1, bug, i+1)
		require.Contains(t, table.Get(bug, "x").String(), want)
	}
	require.Less(t, runs, 1500, "separate searches need 5,050 runs")
}

func TestOnlyASingleBugCounts(t *testing.T) {
	m := model(func(_ uint64, on func(string) bool, out *Outcome) {
		out.Cell.Killed = on("a") && on("b")
	})

	table, _ := m.search(t, score.Budget{Worlds: 3}, "a", "b")

	require.False(t, table.Get("a", "x").Killed)
	require.False(t, table.Get("b", "x").Killed)
}

func TestABypassedBugIsTestedAgain(t *testing.T) {
	m := model(func(_ uint64, on func(string) bool, out *Outcome) {
		if on("a") {
			out.Reached = []string{"a"}
			return
		}
		out.Cell.Killed = on("b")
	})

	table, _ := m.search(t, score.Budget{Worlds: 1}, "a", "b")

	require.True(t, table.Get("b", "x").Killed)
}

func TestMissesCountTracesAndTheirOwnTime(t *testing.T) {
	m := model(func(seed uint64, on func(string) bool, out *Outcome) {
		out.Reached = []string{"slow", "harmless"}
		if on("slow") && seed%2 == 0 {
			out.Hash = 1
			out.Cell.CPU = 4 * time.Second
		}
	})

	table, _ := m.search(t, score.Budget{CPU: 10 * time.Second}, "slow", "harmless", "unreached")

	require.Equal(t, "missed in 4 runs (10.00 s): reached in 4, changed 2 traces", table.Get("slow", "x").String())
	require.Equal(t, "missed in 10 runs (10.00 s): reached in 10, changed 0 traces", table.Get("harmless", "x").String())
	require.Equal(t, "missed in 10 runs (10.00 s): reached in 0, changed 0 traces", table.Get("unreached", "x").String())
}

func TestSearchContinuesAfterFalseAlarms(t *testing.T) {
	m := model(func(seed uint64, on func(string) bool, out *Outcome) {
		out.Cell.Killed = seed == 102 || seed == 104 || seed == 105 && on("a")
	})

	table, _ := m.search(t, score.Budget{Worlds: 9}, "a", score.Clean)

	require.Contains(t, table.Summary(), "False alarms: 2 in 9 runs")
	require.EqualValues(t, 102, table.FalseAlarms()[0].Seed)
	require.EqualValues(t, 104, table.FalseAlarms()[1].Seed)
	require.EqualValues(t, 105, table.Get("a", "x").Seed)
}

func TestSearchEndsWithItsStrategy(t *testing.T) {
	m := model(func(seed uint64, _ func(string) bool, out *Outcome) {
		if seed > 103 {
			*out = Outcome{Cell: score.Cell{Ended: true}}
		}
	})

	table, _ := m.search(t, score.Budget{}, "a")

	require.True(t, table.Get("a", "x").Ended)
	require.EqualValues(t, 3, table.Get("a", "x").Worlds)
}

// The runs of the strategy troubled.
const (
	crashes = iota
	hangs
	passes
)

var troubled = score.Strategy{Start: func() score.Search {
	return func(i uint64) *sim.Result {
		switch i {
		case crashes:
			fmt.Fprintln(os.Stderr, "out of memory")
			os.Exit(2)
		case hangs:
			select {}
		}
		return &sim.Result{Hash: 7}
	}
}}

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "worker") {
		Serve(os.Stdin, os.Stdout, troubled)
		return
	}
	m.Run()
}

func workerCommand() *exec.Cmd { return exec.Command(os.Args[0], "worker") }

func TestPoolSurvivesCrashesAndHangs(t *testing.T) {
	pool := NewPool(1, workerCommand)
	defer pool.Close()
	play := func(index uint64, timeout time.Duration) Outcome {
		out, err := pool.Play(t.Context(), Request{Index: index, Timeout: timeout})
		require.NoError(t, err)
		return out
	}

	crash := score.Cell{Killed: true, Worlds: 1, Oracle: "crash", What: "exit status 2: out of memory"}
	require.Equal(t, crash, play(crashes, hangAfter).Cell)
	require.EqualValues(t, 7, play(passes, hangAfter).Hash)
	require.Equal(t, "hang", play(hangs, time.Millisecond).Cell.Oracle)
	require.EqualValues(t, 7, play(passes, hangAfter).Hash)
}

func TestAnInterruptIsNoFailure(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	pool := NewPool(1, func() *exec.Cmd {
		interrupt()
		return workerCommand()
	})
	defer pool.Close()
	s := Search{Play: pool.Play, Report: func(c score.Cell) { t.Errorf("reported %+v", c) }}

	require.ErrorIs(t, s.Run(ctx, []score.Job{{Bug: "a"}}), context.Canceled)
}

func TestAHangingWorkerEndsWithItsInput(t *testing.T) {
	cmd := workerCommand()
	cmd.Stdin = strings.NewReader(fmt.Sprintf(`{"Index": %d}`, hangs))

	require.NoError(t, cmd.Run())
}
