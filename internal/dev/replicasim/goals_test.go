package replicasim

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
)

var (
	goalsFlag = flag.Bool("goals", false, "TestSeeds generates schedules in which a Byzantine member pursues a goal")
	goalFlag  = flag.String("goal", "", "with -goals, only the goals whose names contain this text")
)

// goal is something that a Byzantine member tries to achieve. The checks of its actions require that it fails, and that
// the attacked task finishes in bounded time.
type goal struct {
	name string
	// draw completes the configuration, and returns the actions.
	draw func(*generator) []action
}

var goals = []goal{
	{goalKeepSeat, drawSeat},
	{goalStarve, drawLatecomer},
	{goalPreventBackup, drawSabotage},
	{goalForgeBackup, drawSabotage},
	{goalLockOut, drawLockOut},
	{goalStall, drawStall},
}

// generateGoal returns the schedule of a seed. Consecutive seeds go through the goals whose names contain a text.
func generateGoal(seed uint64, text string) schedule {
	list := slices.DeleteFunc(slices.Clone(goals), func(g goal) bool { return !strings.Contains(g.name, text) })
	if len(list) == 0 {
		panic("no goal has " + text + " in its name")
	}
	g, chosen := &generator{Rand: rand.New(rand.NewPCG(seed, 2))}, list[seed%uint64(len(list))]
	g.drawCluster(seed)
	g.config.Goal, g.config.Replicas, g.config.Devices = chosen.name, 4, false
	actions := chosen.draw(g)
	return schedule{g.config, actions}
}

// pursuesGoal is kind.needs for the actions that only the schedules of goals contain.
func pursuesGoal(c *config) bool { return c.Goal != "" }
