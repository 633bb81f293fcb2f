package engine

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// serve has the server give member 1 some answers at one instant, and stops the engine.
func (q *quartet) serve(t *testing.T, answers ...answer) {
	s := q.syncer.server
	go func() {
		for _, a := range answers {
			s.put(1, a)
			synctest.Wait()
		}
		q.Stop(nil)
	}()
	require.NoError(t, s.run())
}

// A member that keeps pulling old blocks uses up its ration, if the log knows its size. Copies of recent ones are free
// before and after that (spec N9).
func TestRationOfAnswers(t *testing.T) {
	const pulls = 300
	counted := func(count *int, free bool) []answer {
		return slices.Repeat([]answer{{free: free, blocks: func() (*message.Blocks, error) {
			*count++
			return &message.Blocks{Links: make([]message.Digest, 8)}, nil
		}}}, pulls)
	}
	for log, limited := range map[storage.Log]bool{memory.New(): true, &gatedLog{Log: memory.New()}: false} {
		synctest.Test(t, func(t *testing.T) {
			q := newQuartet(t, func(cfg *Config) { cfg.Store = openStore(t, log) })
			_, err := q.Store.Write([]core.Output{accepted()}, nil, false)
			require.NoError(t, err)
			var old, recent int

			q.serve(t, slices.Concat(counted(&recent, true), counted(&old, false), counted(&recent, true))...)

			require.Equal(t, 2*pulls, recent)
			require.Greater(t, old, pulls/2)
			require.Equal(t, limited, old < pulls)
		})
	}
}

// Copies never fill a member's queue, so only they have a rate (spec D2).
func TestOnlyCopiesHaveARate(t *testing.T) {
	const pulls = copyRate/4/answerBytes + 2
	long := &message.Blocks{Blocks: []message.BlockData{{Header: message.Header{Seq: 1}, Raw: make([]byte, answerBytes)}}}
	for _, isCopy := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			q := newQuartet(t, nil)
			a := answer{blocks: func() (*message.Blocks, error) { return long, nil }, copy: isCopy}

			q.serve(t, slices.Repeat([]answer{a}, pulls)...)

			require.Equal(t, isCopy, q.sent.Load() < pulls)
		})
	}
}

// Blocks that cannot be read get no answer. Any member can ask for compacted ones, so those cause no warning (spec C7).
func TestUnreadableBlocksGetNoAnswer(t *testing.T) {
	for cause, warns := range map[error]bool{logstore.ErrTruncated: false, errDisk: true} {
		synctest.Test(t, func(t *testing.T) {
			q := newQuartet(t, nil)
			var warnings strings.Builder
			q.Log = slog.New(slog.NewTextHandler(&warnings, nil))

			q.serve(t, answer{blocks: func() (*message.Blocks, error) { return nil, cause }})

			require.Zero(t, q.sent.Load())
			require.Equal(t, warns, warnings.Len() > 0, cause)
		})
	}
}

// The server keeps as many pulls of a member as that may have outstanding (spec N9).
func TestWaitingPullsAreLimited(t *testing.T) {
	for interval, want := range map[message.Seq]int{1: 32, 2: 32, 4: 16, 8: 8} {
		synctest.Test(t, func(t *testing.T) {
			s := newQuartet(t, nil).syncer.server
			s.cfg.Core.Interval = interval

			for range 100 {
				s.put(1, answer{})
			}

			require.Len(t, s.waiting[1], want)
		})
	}
}
