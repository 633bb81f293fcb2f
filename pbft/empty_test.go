package pbft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
)

// withApplication makes a start use an instance that exists already.
func withApplication(app pbft.Application) func(*pbft.Config) {
	return func(cfg *pbft.Config) { cfg.Application = app }
}

// Before the first checkpoint, nothing else would show that the replay has repeated operations (spec X7).
func TestVolatileApplicationMustStartEmpty(t *testing.T) {
	for name, open := range map[string]func() pbft.Application{
		"plain":       func() pbft.Application { return new(counter) },
		"snapshotter": newFaithful,
	} {
		t.Run(name, func(t *testing.T) {
			var last pbft.Application
			tune := func(cfg *pbft.Config) {
				last = open()
				cfg.Application = last
			}
			inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
				c.startAll()
				kept := last
				c.submit(3, "pay")
				c.rest()
				require.NoError(t, c.reps[3].Close())
				want := kept.Digest()

				err := c.refuses(3, withApplication(kept))
				require.ErrorIs(t, err, pbft.ErrApplication)
				require.ErrorContains(t, err, "does not start empty")
				require.ErrorContains(t, err, "pbft.Durable")
				require.Equal(t, want, kept.Digest(), "nothing was executed")

				upgraded := func(cfg *pbft.Config) { cfg.Program = "next" }
				require.ErrorContains(t, c.refuses(3, withApplication(kept), upgraded), "does not start empty")

				c.start(3, false)
				c.rest()
				require.Equal(t, want, last.Digest())
			})
		})
	}
}

func TestCheckpointJudgesAKeptState(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		c.pass(3, c.genesis.Interval)
		require.NoError(t, c.reps[3].Close())

		err := c.refuses(3, withApplication(c.apps[3]))
		require.ErrorAs(t, err, new(*core.DivergedError))
		require.ErrorContains(t, err, "must discard its state before each start")
	})
}

// A fix may change the initial state, and its generation is then held to the new one (spec C6).
func TestGenerationHasItsOwnInitialState(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(0, "pay")
		c.rest()
		c.closeAll()
		fixed := func(cfg *pbft.Config) { cfg.Application = &counter{digest: pbft.Digest{1}} }
		require.ErrorContains(t, c.refuses(0, fixed), "again = 1")

		c.tune = func(cfg *pbft.Config) {
			fixed(cfg)
			cfg.Again = 1
		}
		c.start(0, false)
		c.restart(0)
		require.NoError(t, c.reps[0].Close())
		require.ErrorContains(t, c.refuses(0, withApplication(new(counter))), "again = 2")
	})
}
