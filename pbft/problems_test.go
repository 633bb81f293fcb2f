package pbft_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

func (c *cluster) problemKinds(i int) (kinds []string) {
	for _, p := range c.reps[i].Status().Problems {
		kinds = append(kinds, p.Kind)
	}
	return kinds
}

// The override is a problem only once no version waits for it (spec S6).
func TestLeftoverOverrideIsAProblem(t *testing.T) {
	upgrading(t, 4, func(t *testing.T, u *upgrader) {
		u.tune = func(cfg *pbft.Config) { cfg.UpgradeWithoutOthers = cfg.Self == 0 }
		u.startAll()
		later(2 * time.Second)
		require.Equal(t, []string{"override"}, u.problemKinds(0))
		require.Empty(t, u.problemKinds(2))

		u.to(0, second)
		later(2 * time.Second)
		require.Empty(t, u.problemKinds(0), "a version waits")
	})
}

// Only replica 0 makes snapshots, so none is certified until another one does too (spec S6).
func TestBlockedCompactionIsAProblem(t *testing.T) {
	longtest.Slow(t)
	able := 1
	tune := func(cfg *pbft.Config) {
		if int(cfg.Self) < able {
			cfg.Application, cfg.KeepBytes = new(snapshotting), 64<<10
			cfg.SkipSnapshotTest = true
		}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.startAll()
		for range 300 {
			c.submit(0, strings.Repeat("x", 64<<10))
		}
		require.Empty(t, c.problemKinds(0))
		later(3 * time.Minute)
		require.Equal(t, []string{"compaction"}, c.problemKinds(0))
		require.Empty(t, c.problemKinds(1))

		able = 2
		c.restart(1)
		later(3 * time.Minute)
		require.Empty(t, c.problemKinds(0))
		require.Empty(t, c.problemKinds(1))
	})
}

// In a rolling increase of Again, each restarted replica becomes ready. The one that a quorum has left behind is not, even
// after a restart (spec C6).
func TestHealthWhileAgainRises(t *testing.T) {
	var again [4]uint64
	inBubble(t, 4, func(cfg *pbft.Config) { cfg.Again = again[cfg.Self] }, func(t *testing.T, c *cluster) {
		raise := func(i int) {
			again[i] = 1
			c.restart(i)
			c.awaitReady(i)
		}
		c.startAll()
		raise(0)
		c.blocks(0, 20)
		c.awaitReady(0, 1, 2, 3)

		raise(1)
		raise(2)
		c.blocks(0, 50)
		later(time.Second)
		require.ErrorContains(t, c.reps[3].Health().Voting, "set again = 1")
		c.restart(3)
		require.ErrorContains(t, c.reps[3].Health().Voting, "set again = 1")

		raise(3)
	})
}
