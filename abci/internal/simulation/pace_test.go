package simulation

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// steady starts a cluster on links of 20 ms, in which the last founder is never the primary.
func (c *cluster) steady(s settings) {
	s.initialHeight, s.persistEvery, s.rules, s.latency = 1, 1, fromGenesis, 20*time.Millisecond
	c.settings, c.genesis.Interval = s, 128
	c.finishUpgrade()
	c.settle()
	for _, m := range c.machines[:founders] {
		if err := m.serving.Load().replica.SetAvoid(founders - 1); err != nil {
			c.fail("%v", err)
		}
	}
}

// shares supplies the first validators with transactions for a time. It returns how many heights each founder has
// proposed meanwhile, and their sum.
func (c *cluster) shares(loaded int, d time.Duration) (counts []int, sum int) {
	n := c.machines[0].serving.Load().node
	before := n.Status().Height
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		for _, m := range c.machines[:loaded] {
			c.send(m, c.newTx(txPut, 0, 0))
		}
	}
	counts = make([]int, founders)
	for height := n.Status().Height; height > before; height-- {
		h, err := n.Height(height)
		if err != nil {
			c.fail("%v", err)
			break
		}
		proposed := func(m *machine) bool { return bytes.Equal(chain.Address(m.key.Public()), h.Request.ProposerAddress) }
		counts[slices.IndexFunc(c.machines, proposed)]++
		sum++
	}
	return counts, sum
}

// In a long run, the interval exceeds the timeout of a turn, and -v prints the heights of four equal validators:
//
//	TWOTHIRDS_LONG=1 go test -C abci ./internal/simulation -run Pace -v
func TestPace(t *testing.T) {
	interval := longtest.Pick(time.Second, 5*time.Second)
	intervals := longtest.Pick(10, 36)
	for _, row := range []struct {
		name, attack string
		loaded       int
		unpaced      int
		most         int // heights in 100 intervals
		quick        bool
	}{
		{name: "idle", most: 100},
		{name: "loaded", loaded: founders, most: 100, quick: true},
		{name: "one unpaced", loaded: founders, unpaced: 1, most: 134},
		{name: "idle and rushing", attack: rushing, most: 134, quick: true},
		{name: "one loaded and rushing", attack: rushing, loaded: 1, most: 134},
		{name: "loaded and rushing", attack: rushing, loaded: faulty, most: 134},
		{name: "idle and sneaking", attack: sneaking, most: 134},
		{name: "loaded and sneaking", attack: sneaking, loaded: faulty, most: 134},
		{name: "loaded and lying", attack: lying, loaded: faulty, most: 100},
	} {
		t.Run(row.name, func(t *testing.T) {
			if !row.quick {
				longtest.Only(t)
			}
			longtest.Slow(t)
			run(t, seeds(1), func(c *cluster) {
				c.steady(settings{minInterval: interval, unpaced: row.unpaced, emptyInterval: time.Second, attack: row.attack, attackPause: 20 * time.Millisecond})
				defer c.beginAttack()()
				counts, sum := c.shares(row.loaded, time.Duration(intervals)*interval)
				t.Logf("%d heights in %d intervals, by validator %v", sum, intervals, counts)
				if sum < intervals*2/3 || sum > intervals*row.most/100+1 {
					c.fail("%d heights in %d intervals", sum, intervals)
				}
				if row.loaded > 0 && slices.Min(counts[:row.loaded]) < sum/founders-1 {
					c.fail("the shares are %v", counts)
				}
				c.expect(reachExpired, 0, 0)
			})
		})
	}
}

// During a rolling change of the setting, f+1 voters may count steps while the holder's interval still runs.
func TestLongerIntervalCostsNoTurn(t *testing.T) {
	longtest.Slow(t)
	run(t, seeds(1), func(c *cluster) {
		c.steady(settings{minInterval: time.Minute, unpaced: 2})
		c.expect(reachExpired, 0, 0)
	})
}

// After each of these heights the agreed time lags, and the primary is the first to see it advance.
func TestAvoidedValidatorSharesSlowHeights(t *testing.T) {
	longtest.Slow(t)
	run(t, seeds(1), func(c *cluster) {
		c.steady(settings{})
		c.slowdown.Store(int64(8 * time.Second))
		counts, sum := c.shares(founders, 110*time.Second)
		time.Sleep(time.Duration(c.slowdown.Swap(0)))
		if slices.Min(counts) < max(sum/founders-1, 2) {
			c.fail("the shares are %v", counts)
		}
	})
}

// Halfway through a rolling change, the paced validators follow the others. They must not answer each other's early
// heights with further ones.
func TestMixedIntervalsLetAChainRest(t *testing.T) {
	longtest.Slow(t)
	run(t, seeds(1), func(c *cluster) {
		c.steady(settings{minInterval: 5 * time.Second, unpaced: 2})
		c.shares(1, time.Second)
		time.Sleep(3 * time.Second)
		if counts, sum := c.shares(0, 10*time.Second); sum > 0 {
			c.fail("an idle chain has made the heights %v", counts)
		}
	})
}
