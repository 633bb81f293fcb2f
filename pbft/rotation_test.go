package pbft_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
)

// crashAndRestart stops a replica without a record of that in its log, and starts it again.
func (c *cluster) crashAndRestart(i int) {
	c.logs[i].(*memlog.Log).Crash(0)
	_ = c.reps[i].Close()
	c.start(i, false)
}

// timeouts returns the number of views that a replica has left because a timer fired.
func (c *cluster) timeouts(i int) uint64 {
	causes := &measure.OfReplica(c.reps[i]).ViewChanges
	return causes[core.CauseSilent].Load() + causes[core.CauseAbsent].Load()
}

// A listed member proposes nothing until the lists are cleared, and its turns cost no timeout (spec V10).
func TestAvoidedMemberDoesNotLead(t *testing.T) {
	longtest.Slow(t)
	tune := func(cfg *pbft.Config) { cfg.Term, cfg.Avoid = shortTerm, []message.ReplicaID{1} }
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.startAll()
		defer c.keepBusy(3)()
		under := measure.OfReplica(c.reps[3]).Under

		synctest.Sleep(7 * shortTerm)
		require.Equal(t, []message.ReplicaID{1}, c.reps[3].Status().Avoided)
		require.Zero(t, under(1).Operations.Load())
		require.InEpsilon(t, 10*2*shortTerm.Seconds(), under(2).Operations.Load(), 0.1, "ten operations a second in two terms")
		require.InEpsilon(t, 2*shortTerm, under(2).Led.Load(), 0.1)
		require.Zero(t, c.timeouts(3))

		for _, r := range c.reps {
			require.NoError(t, r.SetAvoid())
		}
		synctest.Sleep(4 * shortTerm)
		require.Positive(t, under(1).Operations.Load())
	})
}

// Spec V10.
func TestAvoidOfMoreThanFIsRefused(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		cfg := c.config(0, true)
		cfg.Avoid = []message.ReplicaID{1, 2}
		require.ErrorIs(t, cfg.Validate(), pbft.ErrConfig)

		c.startAll()
		require.NoError(t, c.reps[0].SetAvoid(3))
		require.ErrorIs(t, c.reps[0].SetAvoid(1, 2), pbft.ErrConfig)
		time.Sleep(time.Second)
		require.Equal(t, []message.ReplicaID{3}, c.reps[0].Status().Avoided)
	})
}

// A wait counts for the primary that has caused it, and not for its successor.
func TestWaitIsChargedToItsPrimary(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(2, "first")
		c.cut(0)

		c.submit(2, "second")

		under := measure.OfReplica(c.reps[2]).Under
		require.GreaterOrEqual(t, time.Duration(under(0).LongestWait.Load()), 500*time.Millisecond)
		require.Less(t, time.Duration(under(1).LongestWait.Load()), 100*time.Millisecond)
	})
}

// Crashed backups become ready within a term, even if no view of the cluster has ever decided anything (spec R2).
func TestMuteReplicaOfAnIdleClusterBecomesReady(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, func(cfg *pbft.Config) { cfg.Term = shortTerm }, func(t *testing.T, c *cluster) {
		c.startAll()
		c.awaitReady(0, 1, 2, 3)
		for range 3 {
			c.crashAndRestart(3)
			time.Sleep(shortTerm / 2)
			h := c.reps[3].Health()
			require.ErrorContains(t, h.Voting, "votes fully from the next view on")
			require.Equal(t, pbft.Health{Voting: h.Voting}, h)

			time.Sleep(shortTerm)
			require.Zero(t, c.reps[3].Health())
		}
	})
}

// Backups that crash one after another, each once all are ready, cause no timeout (spec R2).
func TestRestartsThatWaitForReadinessCauseNoTimeout(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, func(cfg *pbft.Config) { cfg.Term = shortTerm }, func(t *testing.T, c *cluster) {
		c.startAll()
		defer c.keepBusy(0)()
		for range 8 {
			c.awaitReady(0, 1, 2, 3)
			victim := 1 + int(c.reps[0].Status().Primary)%3
			c.logs[victim].(*memlog.Log).Crash(0)
			_ = c.reps[victim].Close()
			time.Sleep(time.Second)
			c.start(victim, false)
		}
		require.Zero(t, c.timeouts(0))
	})
}

// A conviction survives a state transfer (spec V10).
func TestConvictionSurvivesStateTransfer(t *testing.T) {
	keeping(t, 4, 4<<10, func(t *testing.T, c *cluster, _ []*snapshotting) {
		c.startAll()
		c.blocks(0, 20)
		require.NoError(t, c.reps[3].Close())
		c.commitTwice(3)
		require.Equal(t, []message.ReplicaID{3}, c.reps[1].Status().Avoided)
		require.NoError(t, c.reps[1].Close())
		c.start(3, false)
		for _, i := range []int{0, 2, 3} {
			c.ended(i, 40)
		}
		c.restart(0)
		c.start(1, false)
		require.ErrorIs(t, c.stopped(1), pbft.ErrStateFetched)

		c.start(1, false)

		require.Equal(t, []message.ReplicaID{3}, c.reps[1].Status().Avoided)
	})
}
