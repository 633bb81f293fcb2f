//go:build twothirds_bug

package sim_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// Neither missing check needs an exploit to be found.
func TestForgeriesShowMissingChecks(t *testing.T) {
	forger := []sim.Liar{{Replica: 2, Behaviour: "forge"}}
	viewChange := sim.Scenario{Byzantine: forger, Heal: clock.Second, Pauses: []sim.Pause{{Replica: 0, From: 40 * clock.Millisecond, To: 900 * clock.Millisecond}}}
	requireFound(t, viewChange, "M640", "D1")
	requireFound(t, sim.Scenario{Byzantine: forger, Heal: 2 * clock.Second, Levels: sim.Levels{Period: clock.Second}}, "M641", "D1")
}
