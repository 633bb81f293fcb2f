package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// confirmed returns a scenario with long answers and certified reads, in which queries cannot be ordered.
func confirmed(behaviour string) sim.Scenario {
	return sim.Scenario{
		Reads: true, Pages: true, CertifiedReads: true, Burst: true, Decisions: 12, ExecMax: 5 * clock.Millisecond,
		Byzantine: []sim.Liar{{Replica: 1, Behaviour: behaviour}},
	}
}

// Each attack on hashes and proofs fails, whether or not queries can be ordered (spec Q6, Q7, W9).
func TestAttacksOnAnswers(t *testing.T) {
	longtest.Slow(t)
	for _, b := range liar.Confirming {
		for _, levels := range []sim.Levels{{}, {Period: clock.Second, First: 1}} {
			sc := confirmed(b.Name)
			sc.Levels = levels

			r := sim.Play(sc)

			require.Nil(t, r.Failure, b.Name)
			require.Positive(t, r.Marks["long answer confirmed by hash"], b.Name)
			require.Positive(t, r.Marks["answer certified"], b.Name)
		}
	}
}
