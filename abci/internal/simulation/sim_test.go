package simulation

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

var (
	firstFlag = flag.Uint64("first", 1, "the first seed")
	seedsFlag = flag.Uint64("seeds", 0, "the number of seeds; 0 runs the default range")
	logsFlag  = flag.Bool("logs", false, "add the replicas' logs to the trace")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // the live heap is small, and each snapshot allocates a whole chunk
	os.Exit(m.Run())
}

// Faults and paths of recovery that a run may reach.
const (
	reachAllCrash       = "crash of all replicas"
	reachSurvivor       = "the application survives its replica"
	reachBelowCommit    = "the application restarts below its last Commit"
	reachDeleted        = "the application's data is deleted"
	reachPartition      = "partition"
	reachListedLate     = "a snapshot is listed late"
	reachFetched        = "state transfer"
	reachRestoreEmpty   = "restore into an empty application"
	reachRestoreLagging = "restore into an application that has a state"
	reachBackfilled     = "heights are fetched from the peers"
	reachForged         = "a peer forges heights"
	reachReset          = "the journal is emptied at the start"
	reachDiscard        = "told to delete the application's data"
	reachDiscardBoth    = "told to delete the application's data and the journal"
	reachUnknown        = "unknown outcome"
	reachDropped        = "dropped transaction"
	reachParams         = "update of parameters"
	reachJoined         = "an observer joins"
	reachVoter          = "an observer becomes a voter"
	reachNoVoter        = "a voter becomes an observer"
	reachMoved          = "a proposal loses its height or time by the old rules"
	reachRestoreParts   = "a restored snapshot has an incomplete proposal"
	reachDiverged       = "told that the replica has diverged"
)

func milestones() []string {
	all := []string{
		reachAllCrash, reachSurvivor, reachBelowCommit, reachDeleted, reachPartition, reachListedLate, reachFetched, reachRestoreEmpty, reachRestoreLagging,
		reachBackfilled, reachReset, reachDiscard, reachDiscardBoth, reachUnknown, reachDropped, reachParams, reachJoined, reachVoter, reachNoVoter,
		fromGenesis, oldRules, upgraded, forced, reachMoved, reachRestoreParts, reachManyParts, reachVotersInTurn, reachExpired,
		reachOutOfTurn, reachLie, reachFaultyUsed, reachFaultyLate, reachFaultyExpired, chain.Malformed.String() + inTurn, chain.TooLarge.String() + inTurn,
	}
	for _, v := range []string{chain.Accepted.String(), chain.Rejected.String()} {
		all = append(all, v+inTurn, "recalled as "+v, "recalled as "+v+inTurn)
	}
	for v := chain.Accepted; v <= chain.Superseded; v++ {
		all = append(all, v.String())
	}
	for _, where := range slices.Concat(points, startPoints, []string{inRestore, inReplay}) {
		all = append(all, "crash: "+where)
	}
	for i, log := range []string{"heights", "blocks", "log"} {
		all = append(all, "failure "+syncPoints[i], "lost records of "+log, "compaction of "+log)
	}
	return all
}

// campaignSeeds is the number of seeds from which on each milestone must be reached.
const campaignSeeds = 200

func TestSeeds(t *testing.T) {
	var mu sync.Mutex
	reached, count := map[string]int{}, seeds(longtest.Pick[uint64](2, 10))
	t.Cleanup(func() {
		table := fmt.Sprintf("of %d runs, so many reached:", count)
		for _, what := range milestones() {
			table += fmt.Sprintf("\n%5d %s", reached[what], what)
			assert.True(t, count < campaignSeeds || reached[what] > 0, "no run has reached: %s", what)
		}
		t.Log(table)
	})
	run(t, count, func(c *cluster) {
		c.arm(c.machines[c.plan.IntN(founders)], pick(c.plan, append(startPoints, "before blocks sync", "before Commit")...), 1)
		c.suffer()
		mu.Lock()
		defer mu.Unlock()
		c.mu.Lock()
		defer c.mu.Unlock()
		for what := range c.reached {
			reached[what]++
		}
	})
}

func seeds(normal uint64) uint64 {
	if *seedsFlag > 0 {
		return *seedsFlag
	}
	return normal
}

// run runs a scenario for each seed. The bubble reports goroutines that outlive it.
func run(t *testing.T, count uint64, scenario func(*cluster)) {
	for seed := *firstFlag; seed < *firstFlag+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			c := newCluster(seed)
			synctest.Test(t, func(t *testing.T) {
				c.open()
				scenario(c)
				c.close()
				if c.failed() {
					t.Errorf("%s\ntrace:\n%s", c.failure, &c.trace)
				}
			})
		})
	}
}

// startPoints are the points that only a new chain or an empty application passes.
var startPoints = []string{"before InitChain", "after InitChain"}

// suffer injects faults under load, lets the cluster recover, and checks it.
func (c *cluster) suffer() {
	stop := make(chan struct{})
	c.workers.Go(func() { c.load(stop) })
	endAttack := c.beginAttack()
	for i := range 12 {
		if i < len(c.machines) {
			c.upgrade(c.machines[i])
		}
		c.pass(c.duration(3 * time.Second))
		if c.changes && i == 1 && !c.machines[joiner].member {
			c.workers.Go(c.addObserver)
		}
		if c.changes {
			c.changeValidators()
		}
		if m := pick(c.plan, c.machines...); m.member {
			pick(c.plan, faults...)(c, m)
		}
	}
	endAttack()
	c.finishUpgrade()
	c.conclude(stop)
	if c.rules != oldRules {
		c.checkProgress(2 * time.Second)
	}
}

// conclude ends the faults and then the load, and checks what clients were told.
func (c *cluster) conclude(stop chan<- struct{}) {
	c.settle() // the last traps may still strike
	close(stop)
	c.mu.Lock()
	fates := maps.Clone(c.fates)
	c.mu.Unlock()
	c.settle()
	c.checkTransactions(fates)
}
