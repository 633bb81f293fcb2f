package liar_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// away is a scenario in which replica 2 returns after the others have compacted their logs. Replica 0, which it asks
// first, is a Byzantine source of snapshots.
func away(behaviour string) sim.Scenario {
	return sim.Scenario{
		Keep: 4, Interval: 2, Window: 2, Until: 200, Burst: true, Heal: 3 * clock.Second, Limit: 120 * clock.Second,
		Byzantine: []sim.Liar{{Replica: 0, Behaviour: behaviour}},
		Crashes:   []sim.Crash{{Replica: 2, At: 50 * clock.Millisecond, Down: 2900 * clock.Millisecond}},
	}
}

// State transfer to a lagging replica succeeds whatever a Byzantine source does (spec C7).
func TestSources(t *testing.T) {
	longtest.Slow(t)
	for _, b := range longtest.Pick(liar.Sources[:2], liar.Sources) {
		t.Run(b.Name, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, b.About, "breaks")
			r := sim.Play(away(b.Name))
			require.Nil(t, r.Failure)
			require.Positive(t, r.Marks["state of others installed"])
		})
	}
}

// RandomSource returns only texts that Parse accepts, and produces every behaviour in Sources.
func TestRandomSource(t *testing.T) {
	src, seen := sim.Seed(1), map[string]bool{}
	for range 500 {
		text := liar.RandomSource(src.Draw)
		require.NotEqual(t, "compose(fetch-all,fetch-all)", text, "it would flood an accomplice that answers without a limit")
		_, err := liar.Parse(text)
		require.NoError(t, err, text)
		seen[text] = true
	}
	for _, b := range liar.Sources {
		require.True(t, seen[b.Name], b.Name)
	}
}
