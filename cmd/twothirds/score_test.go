package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/score"
	"github.com/twothirds-bft/twothirds/adversary/sim"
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
