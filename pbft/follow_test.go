package pbft_test

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// drain reads an iterator from Results to its end.
func drain(results iter.Seq2[*pbft.ExecutedBlock, error]) (blocks []*pbft.ExecutedBlock, end error) {
	for b, err := range results {
		end = err
		if err == nil {
			blocks = append(blocks, b)
		}
	}
	return blocks, end
}

// rogueAt has replica 1 pass the results of each block through execute.
func rogueAt(execute func(*pbft.Block, [][]byte) [][]byte) func(*pbft.Config) {
	return func(cfg *pbft.Config) {
		if cfg.Self == 1 {
			cfg.Application = &rogue{execute: execute}
		}
	}
}

// Each reader gets its own copy of every block from its call on, with the operations as they were sent, and then the
// reason why the replica stopped.
func TestResults(t *testing.T) {
	overwrite := rogueAt(func(b *pbft.Block, results [][]byte) [][]byte {
		for _, op := range b.Ops {
			clear(op.Data)
		}
		return results
	})
	inBubble(t, 4, overwrite, func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(1, "before")
		c.rest()
		r := c.reps[1]
		seq, live, late := r.Status().Executed, r.Results(t.Context()), r.Results(t.Context())
		seen := 0
		go func() {
			for b, err := range live {
				for i := 0; err == nil && i < len(b.Ops); i++ {
					clear(b.Ops[i].Data)
					clear(b.Results[i])
					seen++
				}
			}
		}()
		c.load(2, 100)
		c.rest()
		require.Equal(t, 100, seen)
		require.NoError(t, r.Close())

		blocks, err := drain(late)
		require.ErrorIs(t, err, pbft.ErrClosed)
		sum, ops := uint64(len("before")), map[string]bool{}
		for _, b := range blocks {
			seq++
			require.Equal(t, seq, b.Seq)
			require.Len(t, b.Results, len(b.Ops))
			for i, op := range b.Ops {
				sum, ops[string(op.Data)] = sum+uint64(len(op.Data)), true
				require.Equal(t, number(sum), b.Results[i])
				require.Equal(t, c.keys[2].Public(), op.Client)
			}
		}
		require.Len(t, ops, 100)
		_, err = drain(late)
		require.ErrorContains(t, err, "only once")
		_, err = drain(r.Results(t.Context()))
		require.ErrorIs(t, err, pbft.ErrClosed)
	})
}

// A reader that does not read is dropped at the limit. The replica and a reader that keeps up are not affected.
func TestResultsSlowReader(t *testing.T) {
	longtest.Slow(t)
	large := make([]byte, 16<<20)
	inflate := func(cfg *pbft.Config) {
		cfg.Application = &rogue{execute: func(b *pbft.Block, results [][]byte) [][]byte {
			for i, op := range b.Ops {
				if string(op.Data) == "large" {
					results[i] = large
				}
			}
			return results
		}}
	}
	inBubble(t, 1, inflate, func(t *testing.T, c *cluster) {
		c.startAll()
		r := c.reps[0]
		slow, fast := r.Results(t.Context()), r.Results(t.Context())
		var end error
		go func() {
			for _, err := range fast {
				end = err
			}
		}()
		for range 4 {
			require.Equal(t, 2, pbft.Followers(r))
			_, _ = r.Submit(t.Context(), []byte("large")) // only the readers need the result
			synctest.Wait()
		}
		c.submit(0, "one more")
		require.Equal(t, 1, pbft.Followers(r))
		blocks, err := drain(slow)
		require.Empty(t, blocks)
		require.ErrorIs(t, err, pbft.ErrSlowReader)
		require.ErrorContains(t, err, "(64 MiB)")
		require.NoError(t, r.Close())
		synctest.Wait()
		require.ErrorIs(t, end, pbft.ErrClosed)
	})
}

// A reader is released when it leaves the loop, and when its context ends, whether or not it is in the loop.
func TestResultsReleased(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		r := c.reps[0]
		ctx, cancel := context.WithCancel(t.Context())
		left, unused, waiting := r.Results(t.Context()), r.Results(ctx), r.Results(ctx)
		var end error
		go func() { _, end = drain(waiting) }()
		c.submit(0, "one")
		for _, err := range left {
			require.NoError(t, err)
			break
		}
		c.rest()
		require.Equal(t, 2, pbft.Followers(r))
		cancel()
		synctest.Wait()
		require.Zero(t, pbft.Followers(r))
		require.ErrorIs(t, end, context.Canceled)
		_, err := drain(unused)
		require.ErrorIs(t, err, context.Canceled)
	})
}

// An application that iterates over its own replica's results gets an error instead of a deadlock.
func TestResultsReentrant(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		var end error
		c.tune = rogueAt(func(b *pbft.Block, results [][]byte) [][]byte {
			if len(b.Ops) > 0 {
				_, end = drain(c.reps[1].Results(t.Context()))
			}
			return results
		})
		c.startAll()
		c.submit(1, "one")
		require.ErrorIs(t, end, pbft.ErrReentrant)
		require.Zero(t, pbft.Followers(c.reps[1]))
	})
}

// A block with the wrong number of results stops the replica and does not reach a reader.
func TestResultsOfBrokenApplication(t *testing.T) {
	inBubble(t, 4, rogueAt(func(*pbft.Block, [][]byte) [][]byte { return nil }), func(t *testing.T, c *cluster) {
		c.startAll()
		results := c.reps[1].Results(t.Context())
		c.submit(0, "one")
		blocks, err := drain(results)
		require.ErrorIs(t, err, pbft.ErrApplication)
		for _, b := range blocks {
			require.Empty(t, b.Ops)
		}
	})
}

// A state transfer ends the iteration. The next replica continues after the snapshot, which shows as a gap in Seq.
func TestResultsAcrossStateTransfer(t *testing.T) {
	longtest.Slow(t)
	keeping(t, 4, 4<<10, func(t *testing.T, c *cluster, _ []*snapshotting) {
		c.startAll()
		c.blocks(0, 20)
		require.NoError(t, c.reps[3].Close())
		for i := range 3 {
			c.ended(i, 40)
		}
		c.restart(0)
		c.start(3, false)
		_, err := drain(c.reps[3].Results(t.Context()))
		require.ErrorIs(t, err, pbft.ErrStateFetched)
		<-c.reps[3].Done()
		last := c.reps[3].Status().Executed

		c.start(3, false)
		results := c.reps[3].Results(t.Context())
		c.submit(0, "one")
		for b, err := range results {
			require.NoError(t, err)
			require.Greater(t, b.Seq, last+1)
			break
		}
	})
}
