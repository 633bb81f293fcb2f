package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/core"
)

// Recovery from an outage takes longest if the only client opens each session at an unavailable replica.
func TestSessionsAfterAnOutage(t *testing.T) {
	for _, name := range []string{"sessions-after-an-outage-1", "sessions-after-an-outage-2"} {
		r := sim.Play(saved(t, name))
		require.Nil(t, r.Failure, name)
		require.Greater(t, r.Elapsed-r.Scenario.Heal, 5*clock.Second)
	}
}

// The time limit after an outage assumes that timeouts are capped. Without the cap, the others would wait for the
// unavailable primary, here that of view 7, for as long as the outage lasted. Such a run must fail, whatever its other
// settings are.
func TestOutagesDoNotLast(t *testing.T) {
	uncapped := sim.WithConfig(func(c *core.Config) { c.TimeoutCap = 64 * clock.Second })
	for seed, played := uint64(1), 0; played < longtest.Pick(1, 6); seed++ {
		sc := sim.Generate(sim.Seed(seed), sim.Options{Replicas: 4, Only: []string{"outage"}})
		if sc.Lost[0] != 3 {
			continue
		}
		played++
		require.Nil(t, sim.Play(sc).Failure, "seed %d", seed)
		r := sim.Play(sc, uncapped)
		require.NotNil(t, r.Failure, "seed %d", seed)
		require.Equal(t, "I13", r.Failure.Oracle, "seed %d", seed)
	}
}
