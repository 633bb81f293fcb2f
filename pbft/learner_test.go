package pbft_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
)

// learn starts replica i as a learner, on the log that it has.
func (c *cluster) learn(i int) error {
	cfg := c.config(i, true)
	cfg.Bootstrap, cfg.Learn = false, true
	r, err := pbft.Start(cfg)
	if err == nil {
		c.reps[i] = r
		c.t.Cleanup(func() { _ = r.Close() })
	}
	return err
}

// votes counts what a replica signs as a member.
func votes(id message.ReplicaID) (*recorder, func(*pbft.Config), *int) {
	wire, n := newRecorder(), 0
	wire.hear = func(l sentMessage) bool {
		if m, ok := l.msg.(message.Signed); ok {
			if signer, _ := m.Author(); signer == id && m.Kind() != message.KindNewView { // an old one may be passed on
				n++
			}
		}
		return true
	}
	return wire, wire.on(id), &n
}

// A learner follows, executes and serves, and never votes, even after a restart (spec R4). Whichever replica lost its
// log, under load, and whether it was started as a new one before or not. The others go on in one view, unless the
// learner was their primary.
func TestLearner(t *testing.T) {
	longtest.Slow(t)
	for lost := range 4 {
		for _, misled := range []bool{false, true} {
			t.Run(fmt.Sprintf("replica %d, started as new before %v", lost, misled), func(t *testing.T) {
				inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
					c.startAll()
					c.load(lost, 40)
					c.rest()
					require.NoError(t, c.reps[lost].Close())
					c.logs[lost] = memlog.New()
					if misled {
						c.start(lost, true)
						<-c.reps[lost].Done()
						require.ErrorAs(t, c.reps[lost].Err(), new(*core.ForgottenError))
						c.logs[lost] = c.nextLog(lost)
					}
					wire, tune, signed := votes(message.ReplicaID(lost))
					c.tune = tune

					require.NoError(t, c.learn(lost))
					other := (lost + 1) % 4
					var busy sync.WaitGroup
					busy.Go(func() { c.load(other, 400) })
					synctest.Wait()
					c.submit(lost, "served")
					busy.Wait()
					c.settle()
					require.Contains(t, c.reps[lost].Status().Learner, "none of the others may fail")
					require.Empty(t, c.reps[other].Status().Learner)

					c.restart(lost)
					c.submit(lost, "served again")
					c.load(other, 100)
					c.settle()
					view := c.reps[other].Status().View
					for range 60 {
						c.rest()
					}
					require.Equal(t, view, c.reps[other].Status().View, "nobody resigns for a learner")
					require.Equal(t, view, c.reps[lost].Status().View)
					require.NotZero(t, wire.count())
					require.Zero(t, *signed)
				})
			})
		}
	}
}

// A replica becomes a learner only where it must not vote anyway, since it stays one: never on a log that knows its
// votes, whether there are any yet or not. And a learner's log is never a new one.
func TestWhoMayLearn(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		require.NoError(t, pbft.Format(c.logs[3], c.genesis, 3))
		require.ErrorIs(t, c.learn(3), pbft.ErrHasVotes)
		c.logs[3] = memlog.New()
		c.startAll()
		c.submit(3, "one")
		require.NoError(t, c.reps[3].Close())
		c.logs[3] = c.nextLog(3)
		require.ErrorIs(t, c.learn(3), pbft.ErrHasVotes)
		c.start(3, false)
		c.submit(3, "two")
		require.Empty(t, c.reps[3].Status().Learner)

		require.NoError(t, c.reps[3].Close())
		c.logs[3] = memlog.New()
		require.NoError(t, c.learn(3))
		for _, again := range []func() error{
			func() error { c.logs[3] = c.nextLog(3); return c.learn(3) }, // a unit file may go on saying so
			func() error { c.start(3, false); return nil },
		} {
			require.NoError(t, c.reps[3].Close())
			require.NoError(t, again())
			require.NotEmpty(t, c.reps[3].Status().Learner)
		}
		require.NoError(t, c.reps[3].Close())
		err := c.refuses(3, withBootstrap)
		require.ErrorIs(t, err, pbft.ErrBootstrapped)

		c.logs[3] = memlog.New()
		cfg := c.config(3, true)
		cfg.Learn = true
		_, err = pbft.Start(cfg)
		require.ErrorIs(t, err, pbft.ErrConfig)
	})
}

// Timeouts follow the round trips of voters only (spec R4, T2). Here quorums need all others, one of them far away. A
// learner that is near hides that from nobody, so the far one keeps the view that it leads.
func TestLearnerMeasuresNobody(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.tune = slow(func(from message.ReplicaID, to transport.Peer, _ transport.Frame) time.Duration {
			if from == 2 || to == c.keys[2].Public() {
				return 50 * time.Millisecond
			}
			return time.Millisecond
		})
		c.startAll()
		c.submit(1, "one")
		require.NoError(t, c.reps[3].Close())
		c.logs[3] = memlog.New()
		require.NoError(t, c.learn(3))
		for i := range 2 { // each resigns
			c.submit(1, "two")
			c.restart(i)
			c.rest()
		}
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
			c.load(1, 3)
		}
		require.Equal(t, message.View(2), c.reps[1].Status().View)
	})
}

// A learner whose others have cut their logs fetches a state, and follows from there (spec C7, R7).
func TestLearnerFetchesAState(t *testing.T) {
	longtest.Slow(t)
	keeping(t, 4, 4<<10, func(t *testing.T, c *cluster, apps []*snapshotting) {
		c.startAll()
		for i := range 4 {
			c.ended(i, 40)
		}
		require.NoError(t, c.reps[3].Close())
		c.logs[3] = memlog.New()
		require.NoError(t, c.learn(3))
		<-c.reps[3].Done()
		require.ErrorIs(t, c.reps[3].Err(), pbft.ErrStateFetched)
		c.start(3, false)
		require.NotEmpty(t, c.reps[3].Status().Learner)
		c.ended(3, message.Seq(c.logs[0].Last())+40) // its own log is cut too, by the votes of others
		c.rest()
		sum, digest := apps[1].state()
		got, same := apps[3].state()
		require.Equal(t, sum, got)
		require.Equal(t, digest, same)
		require.Zero(t, c.reps[3].Status().Stats.Prepares)
	})
}
