package pbft_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/base/signing/signingtest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

func (c *cluster) awaitReady(ids ...int) {
	c.t.Helper()
	for _, i := range ids {
		c.await(fmt.Sprint("replica ", i, " is ready"), func() bool { return c.reps[i].Health() == pbft.Health{} })
	}
}

// stayReady lets time pass, and fails if one of the replicas is not ready at any moment.
func (c *cluster) stayReady(d time.Duration, ids ...int) {
	c.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(25 * time.Millisecond) {
		synctest.Wait()
		for _, i := range ids {
			require.Zero(c.t, c.reps[i].Health(), "replica %d", i)
		}
	}
}

// keepBusy submits operations at a replica until the function that it returns is called.
func (c *cluster) keepBusy(i int) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			wg.Go(func() { _, _ = c.reps[i].Submit(ctx, []byte("load")) })
			time.Sleep(100 * time.Millisecond)
		}
	})
	return func() { cancel(); wg.Wait() }
}

func requireLive(t *testing.T, h pbft.Health) {
	t.Helper()
	require.Zero(t, pbft.Health{Running: h.Running, Loop: h.Loop, Log: h.Log})
}

// A replica that is cut off is not ready after three seconds and stays live. The others stay ready, even during the
// view change that replaces it.
func TestHealthOfIsolatedReplica(t *testing.T) {
	longtest.Slow(t)
	for _, state := range []string{"idle", "busy"} {
		t.Run(state, func(t *testing.T) {
			inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
				c.startAll()
				c.awaitReady(0, 1, 2, 3)
				if state == "busy" {
					defer c.keepBusy(1)()
				}
				c.cut(0)
				c.stayReady(3*time.Second, 1, 2, 3)
				require.ErrorContains(t, c.reps[0].Health().Quorum, "replicas [1 2 3] have not answered")
				c.stayReady(5*time.Second, 1, 2, 3)
				requireLive(t, c.reps[0].Health())
				require.Equal(t, state == "busy", c.reps[1].Status().View > 0)
				c.heal(0)
				c.awaitReady(0)
				c.stayReady(time.Second, 0, 1, 2, 3)
			})
		})
	}
}

// delayed is an application that takes its time for each block.
type delayed struct {
	pbft.Application
	wait func()
}

func (d delayed) Execute(b *pbft.Block) [][]byte {
	d.wait()
	return d.Application.Execute(b)
}

// Overload is no reason to take all replicas out of service.
func TestHealthWithSlowApplication(t *testing.T) {
	longtest.Slow(t)
	slow := func(cfg *pbft.Config) {
		cfg.Application = delayed{cfg.Application, func() { time.Sleep(400 * time.Millisecond) }}
	}
	inBubble(t, 4, slow, func(t *testing.T, c *cluster) {
		c.startAll()
		c.awaitReady(0, 1, 2, 3)
		defer c.keepBusy(1)()
		c.stayReady(15*time.Second, 0, 1, 2, 3)
		s := c.reps[0].Status()
		require.Greater(t, s.Decided.Seq, s.Executed+4, "execution does not lag")
	})
}

// A replica whose application hangs is live and not ready. It is not ready either while it works off its backlog.
func TestHealthWithHangingApplication(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		resume := make(chan struct{})
		c.tune = func(cfg *pbft.Config) {
			if cfg.Self == 3 {
				cfg.Application = delayed{cfg.Application, func() { <-resume; time.Sleep(100 * time.Millisecond) }}
			}
		}
		c.startAll()
		c.awaitReady(0, 1, 2, 3)
		c.blocks(0, 60)
		c.stayReady(7*time.Second, 0, 1, 2)
		time.Sleep(time.Minute)
		h := c.reps[3].Health()
		close(resume)
		requireLive(t, h)
		require.ErrorContains(t, h.Progress, "waiting for the execution of block 1")
		require.ErrorContains(t, h.CaughtUp, "has executed block 0, and block")
		c.awaitReady(3)
		require.GreaterOrEqual(t, int(c.reps[3].Status().Executed), 60)
	})
}

// After a restart a replica is ready only with all blocks executed, and it first waits a little for all voters.
func TestHealthAfterRestart(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		require.NoError(t, c.reps[3].Close())
		require.ErrorIs(t, c.reps[3].Health().Running, pbft.ErrClosed)
		c.blocks(0, 10)
		c.tune = func(cfg *pbft.Config) {
			cfg.Application = delayed{cfg.Application, func() { time.Sleep(100 * time.Millisecond) }}
		}
		c.start(3, false)
		c.awaitReady(3)
		require.EqualValues(t, 10, c.reps[3].Status().Executed)

		c.tune = nil
		c.cut(2)
		c.restart(3)
		c.rest()
		require.ErrorContains(t, c.reps[3].Health().Quorum, "for replicas [2] to answer")
		c.awaitReady(3)
	})
}

// A learner counts as failed, so it fails one check and passes the others.
func TestHealthOfLearner(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		c.load(0, 10)
		require.NoError(t, c.reps[3].Close())
		c.logs[3] = memlog.New()
		require.NoError(t, c.learn(3))
		c.awaitReady(0, 1, 2)
		c.stayReady(3*time.Second, 0, 1, 2)
		h := c.reps[3].Health()
		require.Error(t, h.NonLearner)
		require.Equal(t, pbft.Health{NonLearner: h.NonLearner}, h)
		c.cut(2)
		time.Sleep(3 * time.Second)
		require.Error(t, c.reps[0].Health().Quorum, "the learner was counted")
	})
}

// A replica is live while its signer fails or hangs, and also while the signer slowly returns to work.
func TestHealthDuringSignerOutage(t *testing.T) {
	for name, delay := range map[string]time.Duration{"fails": 0, "hangs": time.Minute} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
				var repaired atomic.Bool
				d := new(devices)
				d.install(c, func() signingtest.Fault {
					if repaired.Load() {
						time.Sleep(200 * time.Millisecond)
						return signingtest.None
					}
					select {
					case <-time.After(delay):
					case <-t.Context().Done():
					}
					return signingtest.Fail
				})
				c.startAll()
				c.awaitReady(0, 1, 2, 3)
				d.down[3].Store(true)
				c.submit(0, "one")
				time.Sleep(70 * time.Second)
				require.ErrorContains(t, c.reps[3].Health().Progress, "waiting for its signer")
				require.Negative(t, c.reps[3].Status().Margin)
				repaired.Store(true)
				for end := time.Now().Add(5 * time.Minute); c.reps[3].Health() != (pbft.Health{}); time.Sleep(50 * time.Millisecond) {
					requireLive(t, c.reps[3].Health())
					require.True(t, time.Now().Before(end), "not ready: %+v", c.reps[3].Health())
				}
				d.down[3].Store(false)
			})
		})
	}
}

// frozenDisk is a file system whose syncs call wait first.
type frozenDisk struct {
	wal.FS
	wait func()
}

func (d frozenDisk) Create(name string) (wal.File, error) {
	f, err := d.FS.Create(name)
	return frozenFile{f, d.wait}, err
}

type frozenFile struct {
	wal.File
	wait func()
}

func (f frozenFile) SyncData() error {
	f.wait()
	return f.File.SyncData()
}

// A sync that does not return makes a replica fail its liveness check after a minute.
func TestHealthWithHangingDisk(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		frozen, thawed := make(chan struct{}), make(chan struct{})
		log, err := wal.Create(t.TempDir(), wal.Options{SegmentBytes: small.SegmentBytes, FS: frozenDisk{wal.OS, func() {
			select {
			case <-frozen:
				<-thawed
			default:
			}
		}}})
		require.NoError(t, err)
		c.logs[3] = log
		c.startAll()
		c.awaitReady(0, 1, 2, 3)
		close(frozen)
		c.load(0, 10)
		time.Sleep(10 * time.Second)
		assert.Regexp(t, "^a quorum: a write to this replica's log has not returned", c.reps[3].Status().Waiting)
		time.Sleep(20 * time.Second)
		assert.NoError(t, c.reps[3].Health().Log)
		assert.NotZero(t, c.reps[3].Health())
		assert.GreaterOrEqual(t, measure.DelaysOf(c.reps[3]).Write, 30*time.Second)
		assert.Regexp(t, "^its disk: a write to this replica's log has not returned", c.reps[3].Status().Waiting)
		assert.Regexp(t, "^a write to this replica's log has not returned", c.reps[3].Health().Quorum)
		time.Sleep(40 * time.Second)
		assert.ErrorContains(t, c.reps[3].Health().Log, "a write to the log has not returned")
		close(thawed)
		c.awaitReady(3)
	})
}
