package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
)

func possible(kindInfo) string { return "" }

func firstRounds(seed uint64, named []Kind, replicas, spares int) (rounds []Round) {
	enabled, _, _ := choose(named, possible)
	for round := range schedule(seed, enabled, replicas, spares) {
		if rounds = append(rounds, round); len(rounds) == 300 {
			break
		}
	}
	return rounds
}

func TestScheduleCoversEveryCrash(t *testing.T) {
	named := []Kind{Crash, Power, Break}
	rounds := firstRounds(7, named, 4, 0)
	require.Equal(t, rounds, firstRounds(7, named, 4, 0))
	require.NotEqual(t, rounds, firstRounds(8, named, 4, 0))
	combinations := make(map[string]bool)
	for _, f := range slices.Concat(rounds...) {
		require.Contains(t, named, f.Kind)
		combinations[fmt.Sprint(f.Kind, f.Power, f.Startup > 0, len(f.Victims) == 1, len(f.Victims) == 4)] = true
	}
	require.Len(t, combinations, 2*3*3, "kill or power; under load, in startup or in a transfer; one, several or all")
}

func TestScheduleKeepsTheBudget(t *testing.T) {
	for seed := range 20 {
		spares, seen := 3+seed, make(map[Kind]bool)
		for _, round := range firstRounds(uint64(seed), nil, 4+seed%4, spares) {
			for i, f := range round {
				seen[f.Kind] = true
				if f.replaces() {
					spares--
				}
				if f.Kind != Liar && f.Kind != Amnesia {
					continue
				}
				require.Equal(t, []int{0, 1}, []int{i, len(f.Victims)}, "one faulty member")
				last := round[len(round)-1]
				require.LessOrEqual(t, last.At+last.For, f.At+f.For, "nothing hinders its replacement")
			}
		}
		require.Zero(t, spares)
		require.Len(t, seen, len(kinds))
	}
	require.Len(t, firstRounds(1, []Kind{Members, Amnesia}, 4, 3), 3)
}

func TestNamesAreTheSimulators(t *testing.T) {
	for _, k := range kinds {
		require.True(t, slices.ContainsFunc(sim.Faults(), func(f sim.Fault) bool { return f.Name == string(k.Kind) }), k.Kind)
	}
	for _, name := range slices.Concat(healable, forging) {
		require.NotNil(t, liar.Find(name), name)
	}
}

func TestImpossibleFaults(t *testing.T) {
	obstacle := func(k kindInfo) string { return map[Kind]string{Power: "no root"}[k.Kind] }
	chosen, leftOut, err := choose(nil, obstacle)
	require.NoError(t, err)
	require.Len(t, chosen, len(kinds)-1)
	require.Equal(t, []string{"power: no root"}, leftOut)
	_, _, err = choose([]Kind{Crash, Power}, obstacle)
	require.EqualError(t, err, "the fault power is impossible: no root")
	_, _, err = choose([]Kind{"kill"}, obstacle)
	require.ErrorContains(t, err, `unknown fault "kill"`)
}

func TestScenario(t *testing.T) {
	const s = time.Second
	sc := sim.Scenario{
		Heal: 4 * s, Clocks: []sim.Clock{{}}, Byzantine: []sim.Liar{{Replica: 2, Behaviour: "storm"}},
		Crashes: []sim.Crash{{All: true, At: s, Down: s, Effect: 3}}, Disks: []sim.Disk{{Fault: sim.Rot}},
		Cuts: []sim.Cut{{Side: []int{1, 5}, From: s, To: 9 * s}, {Side: []int{1}, Others: []int{5}, To: s}},
	}
	script, err := FromScenario(&sc)
	require.NoError(t, err)
	require.Equal(t, Round{
		{Kind: Liar, For: 6 * s, Victims: []int{2}, Behaviour: "storm"},
		{Kind: Power, At: s, For: s, Victims: upTo(4)},
		{Kind: Partition, At: s, For: 3 * s, Victims: []int{1}},
	}, script.Round)
	require.Regexp(t, `^\[clocks: .* crashes\[0].effect: .* disks\[0]: .* rot cuts\[0]: .* cuts\[1]: [^:]*$`, fmt.Sprint(script.LeftOut))

	sc.Crashes = []sim.Crash{{Amnesia: true}}
	_, err = FromScenario(&sc)
	require.ErrorContains(t, err, "more than f")
}
