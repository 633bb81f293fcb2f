package score

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/attack"
	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// entry is one scenario of the catalogue.
type entry struct {
	world    *attack.World
	scenario *sim.Scenario
	round    int // its index among the scenarios of its file
}

func catalogue() (list []entry) {
	for _, a := range attack.All() {
		for i := range a.Worlds {
			for round, sc := range a.Worlds[i].Scenarios() {
				list = append(list, entry{&a.Worlds[i], &sc, round})
			}
		}
	}
	return list
}

// attacks runs the catalogue in rounds: the first scenario of each file, then the second of each file that has one, and
// so on. In each round, the files that measure throughput come last, because they need long runs and a baseline.
func attacks() Search {
	list := catalogue()
	slices.SortStableFunc(list, func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.round, b.round), cmp.Compare(a.world.Want.Share, b.world.Want.Share))
	})
	return func(i uint64) *sim.Result {
		if i >= uint64(len(list)) {
			return nil
		}
		return list[i].world.Play(*list[i].scenario)
	}
}

// withWant returns a Player that also checks the scenario's Want from the catalogue.
func withWant(r *sim.Result) Player {
	for _, e := range catalogue() {
		if e.scenario.Name == r.Scenario.Name {
			return e.world.Play
		}
	}
	return sim.Play
}
