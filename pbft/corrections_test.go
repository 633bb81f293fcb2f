package pbft_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// Two replicas on each of two versions stop at a checkpoint. The error says how to go on, and all do, on either version
// (spec C6). Each lists what its clients were told wrongly.
func TestAllGoOnFromTwoVersions(t *testing.T) {
	longtest.Slow(t)
	for _, versions := range []string{"1111", "2222"} {
		t.Run("as "+versions, func(t *testing.T) {
			inBubble(t, 4, sell("2211"), func(t *testing.T, c *cluster) {
				c.startAll()
				for c.reps[0].Err() == nil {
					_, _ = c.reps[0].Submit(t.Context(), []byte("raise"))
				}
				for _, r := range c.reps {
					<-r.Done()
					require.ErrorContains(t, r.Err(), "again = 1")
				}

				c.tune = sell(versions)
				err := c.refuses(map[string]int{"1111": 0, "2222": 3}[versions])
				require.ErrorContains(t, err, "with again = 1")

				lists := make([]strings.Builder, 4)
				c.tune = func(cfg *pbft.Config) {
					sell(versions)(cfg)
					cfg.Again, cfg.Corrections = 1, &lists[cfg.Self]
				}
				for i := range c.reps {
					c.start(i, false)
				}
				want := map[string]string{"1111": "price 0", "2222": `price (1[5-9]|2\d|3[01])$`}[versions] // up to a window may be ordered before all stop
				require.Regexp(t, want, string(c.submit(0, "read")))
				c.blocks(1, 40)
				c.await("a checkpoint of all", func() bool { return c.reps[3].Status().Stable.Seq >= 32 })
				for i := range lists {
					lines := strings.Count(lists[i].String(), "\n")
					if wrong := versions[i] != "2211"[i]; wrong {
						require.GreaterOrEqual(t, lines, 15, lists[i].String())
						require.Contains(t, lists[i].String(), `block 2, operation 1 ("raise"): clients were told `)
					} else {
						require.Zero(t, lines)
					}
				}
			})
		})
	}
}

// One replica that was wrong alone stops at a checkpoint, and is back once it runs the right program (spec C6), though
// that says something else than this replica told clients (spec X9), and though a snapshot of the wrong state is in its
// log.
func TestOneGoesOnMended(t *testing.T) {
	longtest.Slow(t)
	for name, tune := range map[string]func(string) func(*pbft.Config){"from the start": sell, "from a snapshot": sellWithSnapshots} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 4, tune("2221"), func(t *testing.T, c *cluster) {
				c.startAll()
				for c.reps[3].Err() == nil {
					c.submit(0, "raise")
					c.rest() // nobody waits for it, and it may have to ask for what it lacks
				}
				<-c.reps[3].Done()
				var diverged *core.DivergedError
				require.ErrorAs(t, c.reps[3].Err(), &diverged)
				c.blocks(0, 20)
				c.tune = tune("2222")
				c.start(3, false)
				c.blocks(0, 40)
				c.await("its checkpoints", func() bool { return c.reps[3].Status().Stable.Seq >= 32 })
				c.restart(3)
				c.blocks(0, 50)
				c.await("its checkpoints", func() bool { return c.reps[3].Status().Stable.Seq >= 48 })
				require.NoError(t, c.reps[3].Err())
			})
		})
	}
}

func sellWithSnapshots(versions string) func(*pbft.Config) {
	return func(cfg *pbft.Config) {
		sell(versions)(cfg)
		cfg.Application, cfg.SnapshotEvery = &snapshotShop{*cfg.Application.(*shop)}, 1
	}
}

// An application that was wrong everywhere, and agreed on, is mended on one replica after the other while the others go
// on. No snapshot of the wrong state comes back, not in later starts either (spec C6).
func TestAllGoOnFromSnapshots(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, sellWithSnapshots("1111"), func(t *testing.T, c *cluster) {
		c.startAll()
		require.Equal(t, "refused", string(c.submit(0, "raise")))
		c.blocks(0, 40)
		c.await("a checkpoint", func() bool { return c.reps[0].Status().Stable.Seq >= 32 })
		c.closeAll()
		c.tune = func(cfg *pbft.Config) { sellWithSnapshots("2222")(cfg); cfg.Again = 1 }
		for range 2 {
			for i := range c.reps {
				c.start(i, false)
			}
			require.Equal(t, "price 1", string(c.submit(0, "read")))
			c.blocks(0, 80)
			c.await("a checkpoint", func() bool { return c.reps[0].Status().Stable.Seq >= 64 })
			c.closeAll()
			c.tune = sellWithSnapshots("2222") // the log knows the number
		}
	})
}

// Logs that were cut are executed again from where they begin (spec C6).
func TestAllGoOnFromCutLogs(t *testing.T) {
	longtest.Slow(t)
	keeping := func(versions string) func(*pbft.Config) {
		return func(cfg *pbft.Config) {
			sell(versions)(cfg)
			cfg.Application, cfg.KeepBytes = &snapshotShop{*cfg.Application.(*shop)}, 4<<10
			cfg.SkipSnapshotTest = true
		}
	}
	inBubble(t, 4, keeping("2211"), func(t *testing.T, c *cluster) {
		c.startAll()
		for i := range c.reps {
			c.ended(i, 40)
		}
		for c.reps[0].Err() == nil {
			_, _ = c.reps[0].Submit(t.Context(), []byte("raise")) // on which the versions differ
		}
		for _, r := range c.reps {
			<-r.Done()
			require.ErrorContains(t, r.Err(), "again = 1")
		}
		c.tune = func(cfg *pbft.Config) { keeping("2222")(cfg); cfg.Again = 1 }
		for i := range c.reps {
			c.start(i, false)
		}
		require.Regexp(t, `price [1-9]`, string(c.submit(0, "read")))
		next := c.reps[0].Status().Executed + 40
		c.blocks(0, next)
		c.await("a checkpoint of all", func() bool { return c.reps[3].Status().Stable.Seq+16 >= next })
	})
}

// A replica that was not told of the others' number says so, once in each life (spec C6).
func TestWarnsOfTheOthersNumber(t *testing.T) {
	longtest.Slow(t)
	var lines bytes.Buffer
	tune := func(cfg *pbft.Config) {
		cfg.Again = 1
		if cfg.Self == 3 {
			cfg.Again, cfg.Logger = 0, slog.New(slog.NewTextHandler(&lines, nil))
		}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.startAll()
		c.blocks(0, 50)
		c.await("its checkpoints", func() bool { return c.reps[3].Status().Stable.Seq >= 32 })
		c.restart(3)
		c.blocks(0, 70)
		c.await("its checkpoints", func() bool { return c.reps[3].Status().Stable.Seq >= 64 })
		c.closeAll()
		require.Equal(t, 2, strings.Count(lines.String(), "are in a later recovery generation"), lines.String())
		require.Contains(t, lines.String(), "again=1")
	})
}

// The wrong snapshot may be of a checkpoint whose certificate never came to its replica, while the next one came before
// that had executed as far. The mended replica goes on all the same (spec C6).
func TestOneGoesOnMendedFromAnUnprovenSnapshot(t *testing.T) {
	tune := func(versions string) func(*pbft.Config) {
		return func(cfg *pbft.Config) {
			sellWithSnapshots(versions)(cfg)
			cfg.SnapshotEvery = 32
			if cfg.Self == 3 {
				cfg.Connect = withoutCheckpoint(cfg.Connect, 16)
			}
		}
	}
	inBubble(t, 4, tune("2221"), func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(0, "raise")
		c.blocks(0, 20)
		c.rest()
		c.cut(3)
		c.blocks(0, 40)
		c.heal(3)
		<-c.reps[3].Done()
		var diverged *core.DivergedError
		require.ErrorAs(t, c.reps[3].Err(), &diverged)
		require.EqualValues(t, 32, diverged.Seq)

		c.tune = tune("2222")
		c.start(3, false)
		c.blocks(0, 60)
		c.await("its checkpoints", func() bool { return c.reps[3].Status().Stable.Seq >= 48 })
	})
}

// withoutCheckpoint keeps from a replica what shows that the checkpoint of block seq is stable.
func withoutCheckpoint(connect func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error), seq message.Seq,
) func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error) {
	return func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		return connect(func(from transport.Peer, data []byte) {
			switch m, _ := wire.Decode(slices.Clone(data)); m := m.(type) {
			case *message.Checkpoint:
				if m.Seq == seq {
					return
				}
			case *message.Blocks:
				if m.Stable != nil && m.Stable.Seq == seq {
					return
				}
			}
			h(from, data)
		}, up)
	}
}

// charging counts its operations, each of which is charged some bytes.
type charging struct {
	counter

	bytes     int
	postponed atomic.Bool
}

func (c *charging) Execute(b *pbft.Block) [][]byte {
	return b.Each(func(op pbft.Op, budget *pbft.Budget) []byte {
		if !budget.Charge(c.bytes, 0) {
			c.postponed.Store(true)
			return nil
		}
		c.counter.Execute(&pbft.Block{Ops: []pbft.Op{{Data: []byte{1}}}})
		return fmt.Append(nil, c.bytes)
	})
}

// A fix with other charges would execute operations that clients have submitted again. After its refusal, the earlier
// program still starts (spec C6).
func TestFixRepeatsNoOperation(t *testing.T) {
	for _, burst := range []int{8, 60} { // the second passes checkpoints
		inBubble(t, 1, nil, func(t *testing.T, c *cluster) {
			var app *charging
			program := func(bytes int, again uint64) func(*pbft.Config) {
				return func(cfg *pbft.Config) {
					app = &charging{bytes: bytes}
					cfg.Application, cfg.Again = app, again
				}
			}
			c.genesis.Level, c.tune = message.BudgetLevel, program(16<<20, 0)
			c.startAll()
			c.submit(0, "alone in its block")
			operations := 1
			for !app.postponed.Load() { // that needs two operations in one block
				c.load(0, burst)
				operations += burst
			}
			c.closeAll()

			c.tune = program(1, 1)
			err := c.refuses(0)
			require.ErrorAs(t, err, new(*pbft.RewrittenError))
			require.ErrorContains(t, err, "changes which operations are postponed")

			c.tune = program(16<<20, 0)
			c.start(0, false)
			sum, _ := app.state()
			require.EqualValues(t, operations, sum)
		})
	}
}
