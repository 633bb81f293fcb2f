package score

import (
	"github.com/twothirds-bft/twothirds/adversary/explore"
	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// smallWorlds are the models to explore, quickest first. They differ in which view the Byzantine replica leads, if any.
// Slots 2, 0, 0 means two blocks in view 0 and two views that inherit them.
var smallWorlds = []explore.World{
	{Byzantine: 0},
	{Byzantine: 3},
	{Byzantine: 1},
	{Byzantine: 3, Slots: []int{2, 0, 0}},
	{Byzantine: 3, Crashes: 1},
	{Byzantine: 0, Crashes: 1},
	{Byzantine: 3, Slots: []int{2, 0}},
	{Byzantine: 0, Slots: []int{2, 1}},
	{Byzantine: 1, Slots: []int{2, 1}},
	{Byzantine: 0, Slots: []int{1, 1, 1}},
	{Byzantine: 2, Slots: []int{1, 1, 1}},
}

// statesMost limits each exploration. Violations beyond it are not found.
const statesMost = 400_000

// exhaustive explores one small model after another. Each counts as one run.
func exhaustive() Search {
	return func(i uint64) *sim.Result {
		if i >= uint64(len(smallWorlds)) {
			return nil
		}
		r, err := explore.Run(smallWorlds[i], explore.Options{States: statesMost})
		must(err)
		out := &sim.Result{Events: r.Transitions, Hash: r.Transitions}
		if v := r.Violation; v != nil {
			out.Failure = &sim.Failure{Oracle: v.Oracle, What: v.What}
		}
		return out
	}
}
