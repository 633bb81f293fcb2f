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

// The histories of the real log find its bugs.
func TestKillOf(t *testing.T) {
	for _, x := range []struct{ bug, strategy, oracle string }{
		{"M33", "logs", "R1"}, {"M34", "logs", "R1"}, {"M35", "logs", "R2"}, {"M39", "logs", "R1"},
	} {
		require.Equal(t, x.oracle, play(t, x.bug, x.strategy, score.Budget{Worlds: 2000}).Oracle, "%s by %s", x.bug, x.strategy)
	}
}

// Shrinking preserves a strategy's extra checks, such as that an attack costs no view. A failing history of the log
// shrinks to a few steps.
func TestSmallCases(t *testing.T) {
	for _, x := range []struct {
		bug, strategy, oracle string
		most                  int
	}{{"M111", "attacks", "I13", 5}, {"M33", "logs", "R1", 10}, {"M39", "logs", "R1", 10}} {
		c := play(t, x.bug, x.strategy, score.Budget{Worlds: 100, Shrink: 300 * time.Millisecond})
		require.Equal(t, x.oracle, c.Oracle)
		require.Positive(t, c.Shrink, x.bug)
		require.LessOrEqual(t, c.Events, x.most, x.bug)
	}
}
