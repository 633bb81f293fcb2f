package pbft_test

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

var errDatabase = errors.New("the database is gone")

// aborter aborts the block with the operation "fatal" while it is armed, after it has changed its state.
type aborter struct {
	armed   atomic.Bool
	cause   error
	aborted atomic.Uint64 // the block
}

func (a *aborter) strike(b *pbft.Block, state *counter) {
	if a.armed.Load() && slices.ContainsFunc(b.Ops, func(op pbft.Op) bool { return string(op.Data) == "fatal" }) {
		state.Execute(b)
		a.aborted.Store(uint64(b.Seq))
		b.Abort(a.cause)
	}
}

type abortingSnapshotter struct {
	snapshotting
	*aborter
}

func (a *abortingSnapshotter) Execute(b *pbft.Block) [][]byte {
	a.strike(b, &a.counter)
	return a.snapshotting.Execute(b)
}

type abortingDurable struct {
	*durable
	*aborter
}

func (a abortingDurable) Execute(b *pbft.Block) [][]byte {
	a.strike(b, &a.counter)
	return a.durable.Execute(b)
}

// Abort stops the replica with the application's error, and nobody gets a result from it. The next start executes the
// block again, on a state that has nothing of the aborted attempt (spec X7).
func TestAbort(t *testing.T) {
	longtest.Slow(t)
	for _, kind := range []string{"snapshotter", "durable", "nil"} {
		t.Run(kind, func(t *testing.T) {
			a, disk := &aborter{cause: errDatabase}, &image{}
			if kind == "nil" {
				a.cause = nil
			}
			inBubble(t, 4, func(cfg *pbft.Config) {
				switch {
				case cfg.Self != 3:
				case kind == "durable":
					cfg.Application = abortingDurable{open(disk, 1), a}
				default:
					cfg.Application, cfg.KeepBytes = &abortingSnapshotter{aborter: a}, 1
					cfg.SkipSnapshotTest = true
				}
			}, func(t *testing.T, c *cluster) {
				c.startAll()
				c.blocks(3, 20)
				a.armed.Store(true)
				result, err := c.reps[3].Submit(t.Context(), []byte("fatal"))
				require.Error(t, err)
				require.Nil(t, result)
				<-c.reps[3].Done()
				err = c.reps[3].Err()
				require.ErrorIs(t, err, pbft.ErrApplication)
				want := fmt.Sprintf("%v: block %d was aborted", pbft.ErrApplication, a.aborted.Load())
				if a.cause != nil {
					require.ErrorIs(t, err, a.cause)
					want += ": " + a.cause.Error()
				}
				require.EqualError(t, err, want)
				require.Equal(t, err, c.reps[3].Close())

				a.armed.Store(false)
				c.start(3, false)
				got := c.submit(3, "")
				c.rest()
				sum, _ := c.apps[0].state()
				require.Equal(t, number(sum), got)
				c.pass(3, 48)
				require.NoError(t, c.reps[3].Err())
			})
		})
	}
}

// A start whose replay is aborted fails with the application's error, and a later one succeeds (spec X7).
func TestAbortDuringReplay(t *testing.T) {
	longtest.Slow(t)
	for _, kind := range []string{"volatile", "durable"} {
		t.Run(kind, func(t *testing.T) {
			a := &aborter{cause: errDatabase}
			inBubble(t, 4, func(cfg *pbft.Config) {
				if cfg.Self == 3 {
					cfg.Application = (abortingDurable{open(&image{}, 1000), a})
					if kind == "volatile" {
						cfg.Application = struct{ pbft.Application }{cfg.Application}
					}
				}
			}, func(t *testing.T, c *cluster) {
				c.startAll()
				c.submit(3, "fatal")
				c.pass(3, 16)
				require.NoError(t, c.reps[3].Close())
				a.armed.Store(true)
				_, err := pbft.Start(c.config(3, false))
				require.ErrorIs(t, err, pbft.ErrApplication)
				require.ErrorIs(t, err, errDatabase)
				a.armed.Store(false)
				c.start(3, false)
				c.pass(3, 48)
				require.NoError(t, c.reps[3].Err())
			})
		})
	}
}
