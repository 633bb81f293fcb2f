package sim_test

import (
	"flag"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

var (
	forkCount = flag.Int("forks", 0, "the number of forks of TestForks; 0 runs the default number")
	forkSeed  = flag.Uint64("fork-seed", 1, "the first seed of TestForks")
)

// collusion draws a scenario in which each colluder runs twice, once on each side of a partition.
type collusion struct {
	*rand.Rand
	sim.Scenario

	correct, twins, sides [2][]int
	begin, meet           clock.Duration // of the partition
}

func drawCollusion(seed uint64) sim.Scenario {
	c := &collusion{Rand: rand.New(rand.NewPCG(seed, 1))}
	c.Scenario = sim.Scenario{
		Seed: seed, Replicas: c.pick(4, 4, 4, 5, 7), Beyond: true, Wide: true, Ahead: 1, OpsBlock: 1, Decisions: 1_000_000,
		Interval: c.pick(4, 8, 32), Keep: c.pick(0, 8), Term: clock.Duration(c.pick(1500, 12000)) * ms,
		Links: sim.Links{DelayMin: 8 * ms, DelayMax: 25 * ms, LossPercent: c.Uint64N(3)}, SyncMax: 5 * ms, Cap: 800 * ms, Load: ms, Limit: ms,
	}
	if c.Replicas > 4 && c.IntN(2) == 0 {
		c.Heavy = c.Perm(c.Replicas)[:2]
	}
	c.begin = c.upTo(2000*ms)*clock.Duration(c.IntN(2)) + 1
	c.changeMembers()
	c.divide()
	c.partition()
	correct := slices.Concat(c.correct[0], c.correct[1])
	for range c.IntN(3) {
		c.Crashes = append(c.Crashes, sim.Crash{Replica: c.pick(correct...), At: c.upTo(c.meet + 2000*ms), Down: 50 * ms, Orderly: c.IntN(2) == 0})
	}
	return c.Scenario
}

func (c *collusion) pick(list ...int) int { return list[c.IntN(len(list))] }

func (c *collusion) upTo(d clock.Duration) clock.Duration { return clock.Duration(c.Int64N(int64(d))) }

// changeMembers may let the last replica join, and become a voter before or during the partition.
func (c *collusion) changeMembers() {
	if c.IntN(4) > 0 {
		return
	}
	all := c.Perm(c.Replicas)
	slices.Sort(all)
	last := len(all) - 1
	c.Joiners = 1
	c.Interval = 4
	c.Changes = []sim.Change{{Voters: all[:last], Observers: all[last:]}, {Voters: all}}
	c.begin += 1500 * ms
}

// divide chooses founders as colluders. They are fewer than a quorum, and form one with either side.
func (c *collusion) divide() {
	for quorum := 2*(c.Replicas+len(c.Heavy))/3 + 1; ; {
		var parts [3][]int
		var power [3]int
		for i := range c.Replicas {
			k := c.IntN(3)
			parts[k] = append(parts[k], i)
			power[k]++
			if slices.Contains(c.Heavy, i) {
				power[k]++
			}
		}
		founders := !slices.Contains(parts[2], c.Replicas-c.Joiners)
		if founders && power[2] < quorum && power[2]+min(power[0], power[1]) >= quorum {
			c.correct, c.Twins = [2][]int{parts[0], parts[1]}, parts[2]
			break
		}
	}
	c.twins[0] = c.Twins
	for i := range c.Twins {
		c.twins[1] = append(c.twins[1], c.Replicas+i)
	}
	for k := range c.sides {
		client := c.Replicas + len(c.Twins) + k
		c.sides[k] = slices.Concat(c.correct[k], c.twins[k], []int{client})
	}
}

// partition separates the sides for some time, and then lets the correct replicas meet for eight seconds.
func (c *collusion) partition() {
	c.meet = c.begin + 700*ms + c.upTo(3000*ms)
	if c.Keep > 0 && c.IntN(2) == 0 {
		c.meet += 6000 * ms // long enough to compact the beginning of the fork
	}
	c.Heal = c.meet + 8000*ms
	c.drop(c.twins[1], nil, 0, c.begin)
	c.cut(c.sides[0], c.sides[1], c.begin, c.meet)
	if c.IntN(2) == 0 { // amnesia: the second side votes only after a view change
		c.drop(c.twins[1], nil, c.begin, c.begin+700*ms, "PREPARE", "COMMIT", "BLOCKS")
	}
	if c.IntN(2) == 0 { // careful colluders confirm only one branch
		c.drop(c.twins[c.IntN(2)], nil, c.begin, 0, "CHECKPOINT")
	}
	switch c.IntN(3) {
	case 0: // the colluders fall silent
		c.cut(slices.Concat(c.twins[0], c.twins[1]), nil, c.meet, 0)
	case 1: // they continue one branch
		c.cut(c.twins[c.IntN(2)], nil, c.meet, 0)
	default:
		c.cut(c.twins[0], c.sides[1], c.meet, 0)
		c.cut(c.twins[1], c.sides[0], c.meet, 0)
	}
}

func (c *collusion) drop(from, to []int, begin, end clock.Duration, kinds ...string) {
	c.Rules = append(c.Rules, sim.Rule{Do: sim.Drop, From: from, To: to, Begin: begin, End: end, Kinds: kinds})
}

func (c *collusion) cut(a, b []int, begin, end clock.Duration) {
	c.drop(a, b, begin, end)
	c.drop(b, a, begin, end)
}

// After a fork, the logs of the correct replicas convict f+1 members, and nothing convicts a correct one (I17). Most
// forks halt a replica, which does not start again (spec V4, E2).
func TestForks(t *testing.T) {
	longtest.Slow(t)
	want := *forkCount
	if want == 0 {
		want = longtest.Pick(20, 200)
	}
	var forks, noticed, remembered, weighted, changed int
	for seed := *forkSeed; forks < want; seed++ {
		require.Less(t, seed-*forkSeed, uint64(2*want+10), "too few runs fork")
		r := sim.Play(drawCollusion(seed))
		require.Nil(t, r.Failure, "go test ./adversary/sim -run TestForks -forks 1 -fork-seed %d", seed)
		if r.Broken == nil || r.Broken.Oracle != "I1" {
			continue
		}
		forks++
		noticed += int(min(r.Marks["fork noticed"], 1))
		remembered += int(min(r.Marks["start refused after a fork"], 1))
		weighted += min(len(r.Scenario.Heavy), 1)
		changed += min(len(r.Scenario.Changes), 1)
	}
	t.Logf("%d forks, %d with weights and %d with changes of members; a correct replica halted in %d", forks, weighted, changed, noticed)
	if want >= 20 {
		require.Positive(t, remembered)
		require.Greater(t, noticed, forks*8/10)
	}
}
