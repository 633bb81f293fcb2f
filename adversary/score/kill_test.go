//go:build twothirds_bug

package score_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/score"
)

// play runs a few scenarios of a strategy with a bug enabled.
func play(t *testing.T, name, strategy string, b score.Budget) score.Cell {
	s, err := score.Find(strategy)
	require.NoError(t, err)
	c := score.Play(name, s, b)
	require.True(t, c.Killed, "%s by %s", name, strategy)
	return c
}

// These bugs are found at once by any strategy.
func TestKill(t *testing.T) {
	for _, name := range []string{"M01", "M20", "M82"} {
		c := play(t, name, "swarm", score.Budget{Worlds: 2000, Shrink: 200 * time.Millisecond})
		require.NotEmpty(t, c.Scenario)
		require.Positive(t, c.Events)
	}
}

// The default search runs the real log.
func TestKillBugsOfTheLog(t *testing.T) {
	for _, name := range []string{"M33", "M34", "M35", "M39"} {
		require.Equal(t, "R1", play(t, name, "logs", score.Budget{Worlds: 300}).Oracle, name)
	}
}

// Shrinking preserves a strategy's extra checks, such as that an attack costs no view.
func TestSmallCases(t *testing.T) {
	c := play(t, "M111", "attacks", score.Budget{Worlds: 100, Shrink: 300 * time.Millisecond})
	require.Equal(t, "I13", c.Oracle)
	require.Positive(t, c.Shrink)
	require.LessOrEqual(t, c.Events, 5)
}
