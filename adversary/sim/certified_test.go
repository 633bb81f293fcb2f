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
		for _, levels := range []sim.Levels{{Period: clock.Second}, {}} {
			sc := confirmed(b.Name)
			sc.Levels = levels

			r := sim.Play(sc)

			require.Nil(t, r.Failure, b.Name)
			require.Positive(t, r.Marks["long answer confirmed by hash"], b.Name)
			require.Positive(t, r.Marks["answer certified"], b.Name)
		}
	}
}

// misledVoter returns a scenario in which three founders give up their votes, while the fourth hears only the thief of their keys.
func misledVoter() sim.Scenario {
	return sim.Scenario{
		Replicas: 7, Joiners: 3, Interval: 2, Decisions: 10,
		Changes: []sim.Change{{Voters: []int{0, 1, 2, 3}, Observers: []int{4, 5, 6}}, {Voters: []int{3, 4, 5, 6}, Observers: []int{0, 1, 2}}},
		Misled:  []int{3}, Reads: true, CertifiedReads: true,
	}
}

// Each tactic of the thief misleads the voter, and none gets its signature for a later epoch (spec G16).
func TestMisledVoterProvesNothing(t *testing.T) {
	longtest.Slow(t)
	sc := misledVoter()
	beyond := 0
	const runs = 9
	for seed := range uint64(runs) {
		sc.Seed = seed

		r := sim.Play(sc)

		require.Nil(t, r.Failure, "seed %d", seed)
		require.Positive(t, r.Marks["voter misled by retired keys"], "seed %d", seed)
		beyond += min(int(r.Marks["voter misled beyond the end of its epoch"]), 1)
	}
	require.Positive(t, beyond)
	require.Less(t, beyond, runs)
}
