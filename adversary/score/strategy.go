package score

import (
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/novel"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/twins"
)

// Strategy is a way of generating scenarios.
type Strategy struct {
	Name  string
	About string
	Start func() Search
	// Player, if not nil, returns a function that reruns a failing scenario with the strategy's additional checks.
	Player func(*sim.Result) Player
	// Small, if not nil, shrinks run i and returns its steps. It is for strategies whose runs are not scenarios.
	Small func(i uint64) (steps []string)
}

// Player runs a scenario.
type Player func(sim.Scenario, ...sim.Option) *sim.Result

// Search performs run i of a strategy. One goroutine calls it with 0, 1, 2 and so on, and it may use earlier results.
// It returns nil when there are no more runs.
type Search func(i uint64) *sim.Result

// Strategies returns all strategies in the order of the table.
func Strategies() []Strategy {
	return []Strategy{
		{Name: "random", About: "random scenarios with all kinds of faults", Start: generated(random), Player: differing},
		{Name: "swarm", About: "the scenarios of 'simulate': each has a random half of the kinds of faults (Groce et al., ISSTA 2012)", Start: generated(sim.Generate), Player: differing},
		{Name: "medley", About: "swarm, with Byzantine replicas that combine several behaviours", Start: generated(medley), Player: differing},
		{Name: "mutate", About: "swarm, with Byzantine replicas that mutate and re-sign their messages (Winter et al., OOPSLA 2023)", Start: generated(mutated), Player: differing},
		{Name: "floods", About: "swarm, with a first primary that floods the other replicas", Start: flooding},
		{Name: "edges", About: "swarm, with parameters that are very small or very large", Start: generated(edges), Player: differing},
		{Name: "states", About: "swarm, with log compaction and state transfer", Start: generated(states), Player: differing},
		{Name: "programs", About: "swarm, with replicas that restart with an upgraded or fixed application", Start: generated(programs), Player: differing},
		{Name: "reads", About: "swarm, with clients that read, and with changes of members in half of the runs", Start: generated(reading), Player: differing},
		{Name: "features", About: "swarm, with feature levels, floods of sessions, chosen repliers or changes of members", Start: generated(features), Player: differing},
		{Name: "levels", About: "short runs with attacks on feature levels, session periods and the results in checkpoints", Start: generated(levels), Player: differing},
		{Name: "clients", About: "swarm, with clients that collect proofs of results or follow changing primaries", Start: generated(clients), Player: differing},
		{Name: "homes", About: "swarm, with clients that trust one replica while they read or the members change", Start: generated(homes), Player: differing},
		{Name: "watches", About: "swarm, with clients that watch events", Start: generated(watches), Player: differing},
		{Name: "plans", About: "swarm, with a Byzantine member that has every signed plan for a change of members", Start: generated(plans), Player: differing},
		{Name: "dispersal", About: "short runs in which Byzantine replicas attack the pieces of blocks", Start: generated(dispersal), Player: differing},
		{Name: "budgets", About: "operations that use up the budgets of blocks, with lost replies, power failures or Byzantine replicas", Start: generated(budgets), Player: differing},
		{Name: "goals", About: "a Byzantine replica that pursues one goal, such as a longer term or a false snapshot", Start: generated(goals), Player: differing},
		{Name: "novelty", About: "swarm, with coverage measured by package novel", Start: novelty},
		{Name: "twins", About: "a sample of the partitions of four replicas and one twin over 8 phases (Bano et al., OPODIS 2021)", Start: twinned(twins.Shape{})},
		{Name: "twins-shared", About: "twins over 5 phases, with crashes, where both processes of a twin may reach the same replicas", Start: twinned(twins.Shape{Phases: 5, Shared: true, Crashes: true})},
		{Name: "sweep", About: "short runs in which one process or all of them crash after a write, a sync or a send", Start: swept},
		{Name: "logs", About: "the real log on a disk that loses unsynced data, fails syncs and corrupts records", Start: logs, Small: smallLog},
		{Name: "attacks", About: "the catalogue of known attacks, first with their own seeds and then with others", Start: attacks, Player: withWant},
		{Name: "exhaustive", About: "every reachable state of small models with one or two blocks and two or three views", Start: exhaustive},
	}
}

// Find returns the strategy with this name.
func Find(name string) (Strategy, error) {
	var names []string
	for _, s := range Strategies() {
		if s.Name == name {
			return s, nil
		}
		names = append(names, s.Name)
	}
	return Strategy{}, fmt.Errorf("score: unknown strategy %q; choose one of %s", name, strings.Join(names, ", "))
}

func novelty() Search {
	s := novel.New(1, sim.Options{})
	return func(uint64) *sim.Result { return s.Next() }
}

func twinned(shape twins.Shape) func() Search {
	return func() Search {
		space, err := twins.New(shape)
		if err != nil {
			panic(err) // the shapes above are valid
		}
		return func(i uint64) *sim.Result {
			if i >= space.Size() {
				return nil
			}
			return sim.Play(space.Pick(1, i))
		}
	}
}
