package pbft_test

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The tests in this file check how replicas replace lost snapshots (spec C8).

// The state survives a graceful restart of all replicas after all their snapshots were deleted, whether or not they had
// time to notice the loss (spec C8).
func TestGracefulRestartAfterAllSnapshotsAreDeleted(t *testing.T) {
	longtest.Slow(t)
	for _, pause := range []time.Duration{0, 15 * time.Second} {
		t.Run(fmt.Sprintf("after %v", pause), func(t *testing.T) {
			c := &compacting{newApp: newFaithful, scratch: true}
			c.run(t, func(t *testing.T) {
				c.compact(1)
				for range 2 { // the second round loses the snapshots that replaced the first ones
					c.submit(0, "one more")
					before := c.commonState()
					for i := range c.reps {
						c.deleteFiles(i, "")
					}
					later(pause)
					c.restartFetchers()

					c.closeAll()
					for i := range c.reps {
						c.start(i, false)
					}
					require.Equal(t, before, c.commonState())
				}
				c.blocks(0, c.reps[0].Status().Executed+3*c.genesis.Interval)
				c.commonState()
			})
		})
	}
}

// An idle cluster orders filler blocks until a lost snapshot is replaced, and is idle again afterwards (spec C8).
func TestIdleClusterReplacesLostSnapshot(t *testing.T) {
	longtest.Slow(t)
	for name, loser := range map[string]int{"primary": 0, "backup": 3} {
		t.Run(name, func(t *testing.T) {
			c := &compacting{newApp: newFaithful, scratch: true}
			c.run(t, func(t *testing.T) {
				c.compact(1)
				before, idleAt := c.commonState(), c.reps[0].Status().Executed
				certified := c.files(loser, "certificate-")
				require.NotEmpty(t, certified)
				c.deleteFiles(loser, strings.Replace(slices.Max(certified), "certificate-", "snapshot-", 1))

				later(time.Minute) // the first request for a snapshot may have to be repeated
				require.Greater(t, slices.Max(c.files(loser, "certificate-")), slices.Max(certified))
				filledTo := c.reps[0].Status().Executed
				require.Greater(t, filledTo, idleAt)

				later(30 * time.Second)
				require.Equal(t, filledTo, c.reps[0].Status().Executed)
				require.Equal(t, before, c.commonState())
				require.Len(t, c.output[loser].about("a snapshot is missing or damaged"), 1)
			})
		})
	}
}

// A replica that stops because it does not support the next block's version still has a sound state. It saves that if
// its snapshots are lost (spec C8, X8).
func TestUnsupportedVersionKeepsTheState(t *testing.T) {
	longtest.Slow(t)
	program := first
	c := &compacting{newApp: func() pbft.Application { return newEdition(program) }}
	c.run(t, func(t *testing.T) {
		c.compact(1)
		program = second
		for i := range c.reps {
			c.restart(i)
			c.rest()
		}
		c.closeAll()

		program = first // too late: the next block has version 1
		c.start(0, false)
		c.deleteFiles(0, "")
		program = second
		c.start(1, false)
		c.start(2, false)
		c.start(3, false)
		c.submit(1, "op")
		<-c.reps[0].Done()
		require.ErrorAs(t, c.reps[0].Err(), new(*pbft.VersionError))

		for _, r := range c.reps[1:] { // nobody is left to offer a snapshot
			require.NoError(t, r.Close())
		}
		stopped := c.reps[0].Status().Executed
		c.start(0, false)
		c.rest()
		seq, _, err := c.reps[0].State(t.Context())
		require.NoError(t, err)
		require.Greater(t, seq, stopped)
	})
}

// exitsInAdmit is an application whose AdmitClient ends its goroutine.
type exitsInAdmit struct {
	snapshotting

	exited, savedAfterwards atomic.Bool
}

func (a *exitsInAdmit) AdmitClient(_ message.PublicKey, op []byte) error {
	if string(op) == "exit" {
		a.exited.Store(true)
		runtime.Goexit()
	}
	return nil
}

func (a *exitsInAdmit) Snapshot(w io.Writer) error {
	a.savedAfterwards.Store(a.exited.Load())
	return a.snapshotting.Snapshot(w)
}

// An application whose AdmitClient has not returned may still hold its locks, so it is not asked for a last snapshot
// (spec C8).
func TestNoLastSnapshotAfterAnExitInAdmitClient(t *testing.T) {
	var apps []*exitsInAdmit
	c := &compacting{newApp: func() pbft.Application { apps = append(apps, &exitsInAdmit{}); return apps[len(apps)-1] }}
	c.run(t, func(t *testing.T) {
		c.compact(1)
		client := newRemote(t, c.cluster)
		session := client.open(0)
		c.rest()
		c.deleteFiles(0, "")
		client.send(0, message.Request{Session: session, Number: 1, Awaited: 1, Op: []byte("exit")})
		<-c.reps[0].Done()
		for _, app := range apps {
			require.False(t, app.savedAfterwards.Load())
		}
		require.ErrorIs(t, c.reps[0].Close(), pbft.ErrApplication)
	})
}

// If all snapshots are lost and a new one needs the vote of a lagging member, that member and its peers list a problem.
// It ends when the fourth member returns (spec C8, S6).
func TestLossOfAllSnapshotsIsAProblem(t *testing.T) {
	longtest.Slow(t)
	c := &compacting{newApp: newFaithful, every: 16}
	c.run(t, func(t *testing.T) {
		c.compactWithoutLast()
		require.NoError(t, c.reps[2].Close())
		c.deleteFiles(0, "snapshot-")
		c.deleteFiles(1, "snapshot-")

		c.start(3, false)
		later(time.Minute)
		require.Regexp(t, `^\[{snapshots this replica cannot catch up`, c.reps[3].Status().Problems)
		require.Regexp(t, `^\[{snapshots this replica cannot help`, c.reps[0].Status().Problems)

		c.start(2, false)
		for range 3 {
			later(time.Minute)
			c.restartFetchers()
		}
		for i, r := range c.reps {
			require.Empty(t, r.Status().Problems, "replica %d", i)
		}
	})
}
