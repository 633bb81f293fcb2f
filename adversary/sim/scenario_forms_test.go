package sim_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/base/configfile/configtest"
)

func TestScenarioWrittenAgain(t *testing.T) {
	const text = `name = "again"
seed = 7
replicas = 7
decisions = 40
burst = true
heal = "1.5s"

[links]
delay_max = "2ms"
loss_percent = 20

[[byzantine]]
replica = 2
behaviour = "equivocate"

[[cuts]]
side = [3]
from = "10ms"
to = "90ms"

[[clocks]]
replica = 1
late = "20ms"
`
	configtest.TOML(t, text, func(text []byte) (any, error) {
		sc, warnings, err := sim.ReadScenario("s.toml", text)
		return []any{sc, len(warnings)}, err
	})
}
