package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/score"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

func TestScoreRunsTheScenariosOfSimulate(t *testing.T) {
	var o sim.Options
	plain := &cobra.Command{Run: func(*cobra.Command, []string) {}}
	worldFlags(plain, &o)
	plain.SetArgs([]string{})
	require.NoError(t, plain.Execute())

	used, err := new(scoring).used()

	require.NoError(t, err)
	require.Len(t, used, 1)
	require.Equal(t, sim.Options{Decisions: 20}, o)
	require.Equal(t, sim.Generate(sim.Seed(7), o), used[0].Start()(6).Scenario)
}

func TestScoreCarriesNoFindOver(t *testing.T) {
	s := scoring{bugs: []string{"M01"}, firstKill: true, add: filepath.Join(t.TempDir(), "score.json")}
	other := score.Cell{Bug: "M02", Strategy: "swarm", Killed: true}
	earlier := score.Table{Cells: []score.Cell{{Bug: "M01", Strategy: "swarm", Killed: true}, other}}
	require.NoError(t, os.WriteFile(s.add, earlier.JSON(), 0o600))

	require.NoError(t, s.load())
	require.Len(t, s.jobs(), 1)

	miss := score.Cell{Bug: "M01", Strategy: "swarm"}
	s.table.Put(miss)
	require.NoError(t, s.save(&miss))
	require.ErrorContains(t, s.verdict(), "not found: M01")

	require.NoError(t, s.load())
	require.Equal(t, []score.Cell{miss, other}, s.earlier)
}

func TestScoreIsJudgedByTheTimeSearched(t *testing.T) {
	short := score.Cell{Worlds: 250, CPU: 30 * time.Second}
	long := score.Cell{Worlds: 5000, CPU: 10 * time.Minute}
	verdict := func(class bug.Class, percent int, miss score.Cell) error {
		var s scoring
		bugs := score.Bugs(class)
		for i, x := range bugs {
			c := miss
			if 100*i < percent*len(bugs) {
				c = score.Cell{Killed: true}
			}
			c.Bug, c.Strategy = x.ID, "swarm"
			s.table.Put(c)
		}
		return s.verdict()
	}

	require.NoError(t, verdict(bug.Directed, 70, short))
	require.ErrorContains(t, verdict(bug.Directed, 69, short), "70 % in 30s")
	require.ErrorContains(t, verdict(bug.Directed, 79, long), "80 % in 10m")
	require.NoError(t, verdict(bug.Medium, 95, short))
	require.ErrorContains(t, verdict(bug.Medium, 90, short), "95 % in 2000 runs")
	require.ErrorContains(t, verdict(bug.Easy, 90, short), "100 %")
}
