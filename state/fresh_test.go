package state_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

// This file tests the time of edition 3 with real replicas (spec X14, X19).

func (c *virtualCluster) setSynchronized(synchronized bool, ids ...int) {
	for _, i := range ids {
		c.hosts[i].unsynchronized.Store(!synchronized)
	}
}

func (c *virtualCluster) executed() message.Seq {
	synctest.Wait()
	return c.hosts[1].replica.Status().Executed
}

func TestFirstQuestionGetsAFreshTime(t *testing.T) {
	longtest.Slow(t)
	for _, ahead := range []time.Duration{0, year, -year} {
		inNewCluster(t, plainSeats, func(c *virtualCluster) {
			c.delay = 10 * time.Millisecond
			c.setClocks(ahead, 0)
			c.start(allFour...)

			require.InDelta(c.t, 0, c.age().Seconds(), 3, "the primary's clock is ahead by %v", ahead)

			c.setClocks(0, 0) // otherwise it would let later operations pass (spec X19)
			for range 2 {
				time.Sleep(5 * time.Minute)
				require.InDelta(c.t, 0, c.age().Seconds(), 3)
			}
		})
	}
}

// Two clocks advance the agreed time, but one of them could be a faulty member's.
func TestQuestionWaitsForAQuorumOfClocks(t *testing.T) {
	longtest.Slow(t)
	for _, lacking := range [][]int{allFour, {0, 1}, {1, 2}} {
		inNewCluster(t, plainSeats, func(c *virtualCluster) {
			c.delay = time.Millisecond
			c.setSynchronized(false, lacking...)
			c.start(allFour...)
			require.Equal(c.t, "+", c.do("plain"))
			ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
			defer cancel()

			_, err := c.client.Do(ctx, []byte("now"))

			require.ErrorIs(c.t, err, context.DeadlineExceeded)
			require.Less(c.t, c.executed(), message.Seq(100), "blocks in 20 seconds")
			require.NotEmpty(c.t, c.problemOf(1, "clock"))
			require.Equal(c.t, "+", c.do("plain"))
			time.Sleep(time.Second)
			idle := c.executed()
			time.Sleep(time.Minute)
			require.Equal(c.t, idle, c.executed())

			asked := c.later("now")
			time.Sleep(15 * time.Second)
			c.setSynchronized(true, lacking[1:]...)
			now, err := time.Parse("+"+time.RFC3339, <-asked)
			require.NoError(c.t, err)
			require.WithinDuration(c.t, time.Now(), now, 5*time.Second)
		})
	}
}

func TestRulesThatNeverAskNeedNoClock(t *testing.T) {
	longtest.Slow(t)
	for _, synchronized := range []bool{false, true} {
		inNewCluster(t, plainSeats, func(c *virtualCluster) {
			c.setSynchronized(synchronized, allFour...)
			c.start(allFour...)
			c.do("plain")
			time.Sleep(time.Second)
			before := c.executed()

			for range 5 {
				require.Equal(c.t, "+", c.do("plain"))
				time.Sleep(time.Minute)
			}

			require.Equal(c.t, before+5, c.executed())
			require.Empty(c.t, c.hosts[1].replica.Status().Problems)
		})
	}
}

func TestSignedQueryExpiresBeforeLaterWrites(t *testing.T) {
	longtest.Slow(t)
	notes := state.Config{
		Migrate: func(tx *state.Tx) error {
			tx.RequireSignatures("echo")
			return nil
		},
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			tx.Set(tx.User(), op.Data)
			return nil, nil
		},
		Query: func(v *state.View, _ pbft.Query) ([]byte, error) { return v.Get(v.User()), nil },
	}
	inNewCluster(t, notes, func(c *virtualCluster) {
		c.start(allFour...)
		user := c.newUser()
		copied, err := signed.SignQuery(statetest.Key("alice"), "echo", time.Now().Add(time.Minute), nil)
		require.NoError(c.t, err)
		_, err = user.Do(c.t.Context(), []byte("early"))
		require.NoError(c.t, err)
		time.Sleep(time.Minute)
		idle := c.executed()
		time.Sleep(time.Minute)
		require.Equal(c.t, idle, c.executed())

		_, err = user.Do(c.t.Context(), []byte("secret"))

		require.NoError(c.t, err)
		_, err = c.client.Read(c.t.Context(), copied)
		require.ErrorContains(c.t, err, string(signed.ErrQueryExpired))
	})
}

// throughEditions returns rules whose version n adopts edition n. Each operation leaves a trace of how it was decoded.
func throughEditions(newest uint32) state.Config {
	return state.Config{
		NewestVersion: newest,
		Migrate:       func(tx *state.Tx) error { return adopting(int(tx.Version()))(tx) },
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			var fields struct{ Known int }
			err := tx.Decode(op.Data, &fields)
			tx.Set("trace", fmt.Appendf(tx.Get("trace"), "%d:%v:%d ", tx.Version(), err == nil, tx.Now().Unix()))
			return nil, nil
		},
		Query: func(v *state.View, _ pbft.Query) ([]byte, error) { return v.Get("trace"), nil },
	}
}

func TestNewMemberReplaysAllEditions(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, throughEditions(0), func(c *virtualCluster) {
		c.start(allFour...)
		for version := range uint32(4) {
			c.rollOut(throughEditions(version))
			require.Equal(c.t, "+", c.do(`{"Unknown": 1}`))
		}
		trace := c.read("trace")
		require.Regexp(c.t, `^0:true:0 1:false:\d+ 2:false:\d+ 3:false:\d+ $`, trace)

		c.replaceDisk(3)

		replayed, err := c.hosts[3].store.Query(pbft.Query{})
		require.NoError(c.t, err)
		require.Equal(c.t, trace, string(replayed))
		require.Equal(c.t, c.hosts[0].store.Digest(), c.hosts[3].store.Digest())
		require.Equal(c.t, 3, c.hosts[3].replica.Status().Versions.Edition)
	})
}

// replaceDisk restarts a replica without its log and its state, so that it executes the history from block 1.
func (c *virtualCluster) replaceDisk(id int) {
	c.stop(id)
	c.hosts[id].log = nil
	c.hosts[id].dir = c.t.TempDir()
	c.start(id)
	synctest.Sleep(time.Minute)
}

func TestReplicaNamesADroppedAdoption(t *testing.T) {
	longtest.Slow(t)
	deployed := migrations{adopts(2)}.rules()
	inVirtualCluster(t, deployed, func(c *virtualCluster) {
		c.start(allFour...)
		for range 130 { // past a checkpoint
			c.do("use")
		}
		c.rules.Migrate = nil

		c.stop(2)
		c.start(2)
		require.Contains(c.t, c.problemOf(2, "migration"), "no longer call AdoptEdition(2)")

		c.replaceDisk(3)
		require.ErrorContains(c.t, c.hosts[3].replica.Err(), "restore those calls")
		_ = c.hosts[3].replica.Close() // it returns that error
		require.NoError(c.t, c.hosts[3].store.Close())
		c.hosts[3].replica = nil
	})
}
