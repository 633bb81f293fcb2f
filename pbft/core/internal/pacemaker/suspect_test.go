package pacemaker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
)

// Spec R4, V1: a learner signs no SUSPECT, and so counts none.
func TestLearnerCountsNoSuspicion(t *testing.T) {
	c := newTimedBackup(t)
	cfg := kernel.Config{Self: c.ID, Members: c.Members, Root: c.Root, Interval: c.Interval, Window: 64, WindowBytes: 64 << 20, Learner: true}
	learner, err := kernel.New(cfg, kernel.Assemble(nil, c.Root), parttest.Silent{})
	require.NoError(t, err)
	c.Handles = learner.Handles()

	c.suspect()

	require.Empty(t, learner.Drain().Sign)
	require.Zero(t, c.Stats.Suspects)
	require.Zero(t, c.timing.suspectedAt)
}
