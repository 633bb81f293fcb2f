//go:build twothirds_bug

package search

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/score"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

func TestGroupsAgreeWithSeparateSearches(t *testing.T) {
	defer bug.Set()
	logs, err := score.Find("logs")
	require.NoError(t, err)
	var table score.Table
	var mu sync.Mutex
	s := Search{Strategy: logs, Seed: 1, Report: table.Put}
	s.Play = func(_ context.Context, r Request) (Outcome, error) {
		mu.Lock()
		defer mu.Unlock()
		return perform(r, logs, logs.Start()), nil
	}
	var jobs []score.Job
	for _, id := range []string{"M122", "M33", "M34", "M35", "M39"} {
		jobs = append(jobs, score.Job{Bug: id, Budget: score.Budget{Worlds: 30}})
	}

	require.NoError(t, s.Run(t.Context(), jobs))

	for _, j := range jobs {
		alone := score.Play(j.Bug, logs, j.Budget)
		require.Equal(t, alone.Worlds, table.Get(j.Bug, "logs").Worlds, j.Bug)
		require.Equal(t, alone.What, table.Get(j.Bug, "logs").What, j.Bug)
	}
	require.True(t, table.Get("M33", "logs").Killed)
	require.Zero(t, table.Get("M122", "logs").Reached, "the simulator does not run that code")
}
