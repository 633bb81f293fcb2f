package share

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

func at(milliseconds int) clock.Instant {
	return clock.At(int64(clock.Second)).Add(clock.Duration(milliseconds) * clock.Millisecond)
}

func accountsOf(work ...Work) *Accounts[int] {
	a := new(Accounts[int])
	a.Age(at(0))
	for k, w := range work {
		a.Add(k, w)
	}
	return a
}

func TestOver(t *testing.T) {
	for name, c := range map[string]struct {
		work []Work
		over bool
	}{
		"alone":                  {[]Work{900_000}, false},
		"twice the mean":         {[]Work{200_000, 100_000, 100_000}, false},
		"more than that":         {[]Work{200_001, 100_000, 100_000}, true},
		"beside many idle keys":  {[]Work{190_000, 100_000, 1, 1, 1, 1}, false},
		"beside another like it": {[]Work{400_000, 400_000, 50_000, 50_000}, true},
		"a brief pause":          {[]Work{50_000, 10}, false},
		"an hour":                {[]Work{3600e6, 10}, true},
	} {
		require.Equal(t, c.over, accountsOf(c.work...).Over(0), name)
	}
}

func TestAnyDebtFadesInSixSeconds(t *testing.T) {
	a := accountsOf(3600e6)

	for ms := 0; ms <= 6000; ms += 100 {
		a.Age(at(ms))
	}
	a.Add(1, 1)

	require.False(t, a.Over(0))
	require.Positive(t, a.Of(0))
}

func TestInflatedEstimateErasesNoDebt(t *testing.T) {
	a := accountsOf(80_000)
	a.Reserve(0, 5_000_000)
	a.Age(at(125))
	require.EqualValues(t, 5_070_000, a.Of(0))

	a.Settle(0, 5_000_000, 1)

	require.EqualValues(t, 70_001, a.Of(0))
}

func TestManyKeysHideNoGreedyOne(t *testing.T) {
	a := accountsOf(500_000)

	for k := range 5 * accountsMax {
		a.Add(1+k, 3)
	}

	require.LessOrEqual(t, len(a.of), accountsMax)
	require.True(t, a.Over(0))
}

func TestLeastSourceIsNeverOver(t *testing.T) {
	rnd, a := rand.New(rand.NewPCG(1, 2)), accountsOf()
	for ms := 0; ms < 100_000; ms += rnd.IntN(50) {
		a.Age(at(ms))
		least := rnd.IntN(4)
		a.Add(least, 1+rnd.Int64N(1<<rnd.IntN(26)))

		var sum Work
		for k := range 4 {
			sum += a.Of(k)
			if a.Of(k) > 0 && a.Of(k) < a.Of(least) {
				least = k
			}
		}
		require.Equal(t, sum, a.Sum())
		require.False(t, a.Over(least))
	}
}

func TestEstimate(t *testing.T) {
	var p Prices[string]
	require.Zero(t, p.Estimate("new", 5))

	p.Add("dear", 1, 9000)
	p.Add("cheap", 8, 1000)
	p.Add("free", 1, 0)

	require.EqualValues(t, 18_000, p.Estimate("dear", 2))
	require.EqualValues(t, 250, p.Estimate("cheap", 2))
	require.EqualValues(t, 2000, p.Estimate("new", 2))
	require.Zero(t, p.Estimate("free", 2))
}

// The stage first needs a millisecond for each Pass, and then four.
func TestGateFindsTheQueueThatTakesItsTarget(t *testing.T) {
	var (
		g     Gate
		queue []Pass
		ms    int
	)
	for _, each := range []int{1, 4} {
		for range 500 {
			for g.Spare(at(ms)) {
				p := Pass{Work: 1000}
				g.Enter(at(ms), &p)
				queue = append(queue, p)
			}
			ms += each
			g.Leave(at(ms), queue[0], 40*clock.Millisecond)
			queue = queue[1:]
		}
		require.InDelta(t, 40/each, len(queue), 1)
	}
}

func TestLightWorkLingers(t *testing.T) {
	var g Gate
	p := Pass{Work: 1000, Light: 1000}
	g.Enter(at(0), &p)

	g.Leave(at(10), p, 0)

	require.False(t, g.Spare(at(14)))
	require.True(t, g.Spare(at(18)))
}

func TestContested(t *testing.T) {
	require.False(t, accountsOf().Contested())
	require.False(t, accountsOf(900_000, 20_000, 20_000).Contested())
	require.True(t, accountsOf(900_000, 30_000, 30_000).Contested())
}

func TestDominated(t *testing.T) {
	require.True(t, accountsOf(800, 100, 100).Dominated())
	require.False(t, accountsOf(600, 200, 200).Dominated())
}
