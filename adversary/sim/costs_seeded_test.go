//go:build twothirds_bug

package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/bug"
)

// The simulator finds the seeded bugs of the budget, through the invariants that they break.
func TestSeededBudgets(t *testing.T) {
	requireFound(t, forgetful(), "M582", "I10")
	requireFound(t, forgetful(), "M583", "I10")
	requireFound(t, restarting(), "M584", "I2", "I9", "halt")
	requireFound(t, spent(), "M586", "I13")
}

func TestSeededBacklogs(t *testing.T) {
	t.Cleanup(func() { bug.Set() })
	bug.Set("M587")
	require.True(t, claimedLagMatters(t))

	bug.Set("M629")
	_, backlog := fillWindow()
	require.Greater(t, backlog, bulkBlocksMost)
}
