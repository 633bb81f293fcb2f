package replicasim

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// In these schedules, bursts of operations exceed the budgets of blocks (spec X14, X15).

const (
	heavyBytes = exec.SharedBytes * 2 / 3 // a client gets one such operation into a block, and all clients two
	longBytes  = 1000                     // exceeds the allowance of an operation without padding
	ampleCache = 1 << 20                  // keeps all results that clients await
)

// Each of these milestones is an outcome of an operation that was postponed.
const (
	reachDo        = "(postponed, and Do has the result)"
	reachDoAll     = "(postponed, and DoAll has the result)"
	reachResolve   = "(postponed, and Resolve has the result)"
	reachProof     = "(postponed, and DoCertified has the proof)"
	reachSubmit    = "(postponed, and Submit has the result)"
	reachKey       = "(postponed, and an idempotency key has the result)"
	reachUnproven  = "(postponed, and DoCertified has only the result)"
	reachWithdrawn = "(postponed, and never executed)"
	reachForgotten = "(postponed, executed and forgotten)"
)

const (
	reachSplitBundle = "(partly executed bundle)"
	reachRaised      = "(postponement after a rolling restart)"
	reachOldBlock    = "(postponement in the block of a backup)"
)

var (
	pathMilestones  = []string{reachDo, reachDoAll, reachResolve, reachProof, reachSubmit, reachKey, reachSplitBundle}
	burstMilestones = []string{
		reachUnproven, reachWithdrawn, reachForgotten, reachRaised, reachOldBlock,
		reachStateTransfer, reachCrashInStart, reachByzantine, reachAgain, reachRemoved, reachRestoreState,
	}
)

func (e entry) written() int {
	if e.Mark == opHeavy {
		return heavyBytes
	}
	return 0
}

// notePostponed counts the postponed operations of a block, and marks their calls.
func (a *app) notePostponed(b *pbft.Block) {
	c := a.cluster
	for i, op := range b.Ops {
		if !b.Postponed(i) {
			continue
		}
		a.postponed.Add(1)
		if b.Level < message.BudgetLevel {
			c.fail("level", "block %d has postponed an operation at level %d", b.Seq, b.Level)
		}
		if op.Index > 0 && !b.Postponed(i-1) {
			c.reach(reachSplitBundle)
		}
		switch {
		case c.ancestry == nil && c.config.Level < message.BudgetLevel:
			c.reach(reachRaised)
		case c.ancestry != nil && b.Seq <= c.genesis.Origin.Block:
			c.reach(reachOldBlock)
		}
		if c.clients.inBurst(op) {
			c.clients.mu.Lock()
			c.clients.calls[binary.BigEndian.Uint32(op.Data)-1].postponed = true
			c.clients.mu.Unlock()
		}
	}
}

// compact submits operations until the running replicas have compacted all blocks that they have executed so far.
func compact(c *cluster, _ action) bool {
	if c.config.Keep == 0 {
		return false
	}
	var executed message.Seq
	for _, n := range c.nodes {
		if p := n.running(); p != nil {
			executed = max(executed, p.replica.Status().Executed)
		}
	}
	keeps := func(n *node) bool { return n.running() != nil && n.firstBlock() <= executed }
	for i := 0; i < 100 && c.count(keeps) > 0; i++ {
		load(c, action{N: c.config.Interval})
	}
	return c.count(keeps) == 0
}

// rollingUpgrade has all founders hold the level, and returns the actions that upgrade them under load.
func rollingUpgrade(c *config) (actions []action) {
	for i := range c.Replicas {
		c.Hold = append(c.Hold, i)
		actions = append(actions, action{Do: "burst", N: 1}, action{Do: "hold-level", On: []int{i}})
	}
	return append(actions, action{Do: "wait", Ms: 4000}) // a second for each level
}

// generateBursts adds bursts to an ordinary schedule. The replies to half of them are lost during the next actions.
func generateBursts(seed uint64) schedule {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 3))}
	s := generate(seed, seed%5 == 0)
	c := &s.config
	c.Bursts = true
	c.Level = pick[uint32](g, 0, message.BudgetLevel-1, message.BudgetLevel, message.BudgetLevel)
	c.Replies = pick(g, longBytes, 4*longBytes, 4*longBytes, 16*longBytes, ampleCache, ampleCache) // the smallest keeps no long result
	c.Hold, c.Sessions, c.Crowd = nil, 0, 0
	if c.App == appDurableSnapshotter && g.percent(50) {
		c.useStore()
		c.Holds = true
	}

	s.actions = slices.DeleteFunc(s.actions, func(a action) bool { return a.Do == "flood" || a.Do == "hold-level" })
	for range 3 {
		at := g.IntN(len(s.actions) + 1)
		s.actions = slices.Insert(s.actions, at, action{Do: "burst", N: 2 + g.IntN(3), Ms: g.IntN(10)})
		if g.percent(50) {
			s.actions = slices.Insert(s.actions, at+g.IntN(2), action{Do: "lose-replies"})
			s.actions = slices.Insert(s.actions, min(at+3+g.IntN(5), len(s.actions)), action{Do: "deliver-replies"})
		}
	}
	first := []action{{Do: "burst", N: 1, Ms: 100}} // opens the sessions
	if c.Level < message.BudgetLevel {
		first = rollingUpgrade(c)
	}
	if !c.Lossy && g.percent(40) {
		c.Restores = []int{len(first) + len(s.actions)*2/3}
	}
	s.actions = append(first, s.actions...)
	return s
}

// TestBursts runs generated schedules with bursts.
func TestBursts(t *testing.T) {
	longtest.Slow(t)
	runSeeds(t, cmp.Or(*seedsFlag, longtest.Pick[uint64](1, 10)), &totals{bursts: true})
}

// Operations are postponed on every path. Twice the clients learn of that only from replicas that have restarted: from
// their logs or metas, and then from snapshots or saved session tables.
func TestPostponementsThroughTheLifeOfACluster(t *testing.T) {
	longtest.Slow(t)
	for _, cfg := range []config{
		{App: appStore, Keep: 1 << 10, Level: message.BudgetLevel, Replies: 4 * longBytes},
		{App: appSnapshotter, Keep: 1 << 10, Level: message.BudgetLevel - 1, Replies: longBytes},
		{App: appDurable, Flush: 1, Level: message.BudgetLevel - 1, Replies: 4 * longBytes},
	} {
		t.Run(string(cfg.App), func(t *testing.T) {
			if cfg.App != appDurable {
				longtest.Only(t)
			}
			t.Parallel()
			cfg.Seed, cfg.Replicas, cfg.Interval, cfg.Segment = 1, 4, 4, 4<<10
			burst, settle := action{Do: "burst", N: 4, Ms: 500}, action{Do: "settle"}
			actions := slices.Concat(rollingUpgrade(&cfg), slices.Repeat([]action{burst}, 8), []action{
				settle,
				{Do: "lose-replies"}, burst, {Do: "kill", On: everyone}, settle,
				{Do: "stop", On: []int{3}}, {Do: "lose-replies"}, burst, {Do: "compact"}, {Do: "load", N: 12},
				{Do: "power-failure", On: everyone}, burst,
			})
			cfg.Padding = 3000
			cfg.Bursts = true
			cfg.Restores = []int{len(actions) - 1}
			s := schedule{cfg, actions}

			r := run(t, s)

			require.True(t, passed(t, s, r))
			for _, what := range pathMilestones {
				if what == reachProof && cfg.Replies <= longBytes { // replicas sign only cached results (spec X3)
					what = reachUnproven
				}
				assert.Positive(t, r.reached[what], what)
			}
			assert.Equal(t, cfg.App.snapshots(), r.reached[reachStateTransfer] > 0, reachStateTransfer)
			assert.Equal(t, cfg.Level < message.BudgetLevel, r.reached[reachRaised] > 0, reachRaised)
		})
	}
}
