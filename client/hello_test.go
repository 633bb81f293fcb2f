package client_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// A client whose genesis differs in any field fails at once, and recovers when the replicas have the same genesis.
func TestOtherGenesis(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		set := func(interval message.Seq, nodes ...int) {
			c.do(func() { c.genesis.Interval = interval; c.identify(ring.Verifier()) })
			for _, i := range nodes {
				c.nodes[i].kill()
				c.nodes[i].start()
			}
			synctest.Wait()
		}
		set(64, 3)
		require.EqualValues(t, 0, c.executed())
		require.ErrorIs(t, cl.Status().Replicas[3].Wrong, client.ErrOtherGenesis)
		require.NoError(t, cl.Status().Replicas[2].Wrong)
		set(64, 2)
		for range 2 {
			require.Zero(t, elapsed(func() {
				_, err := cl.Do(t.Context(), []byte("op"))
				require.ErrorIs(t, err, client.ErrOtherGenesis)
				require.NotErrorAs(t, err, new(*client.UnknownOutcomeError))
				_, errs := cl.DoAll(t.Context(), [][]byte{nil, nil})
				require.ErrorIs(t, errs[1], client.ErrOtherGenesis)
			}))
		}
		set(128, 0, 1, 2, 3)
		require.EqualValues(t, 1, do(t, cl, "op"))
		require.True(t, cl.Status().Replicas[3].Connected)
	})
}

// A client never adopts a level, because an abandoned cluster may have the same name and keys (spec F1).
func TestOtherLevelIsNamed(t *testing.T) {
	var founded uint32
	odd := func(cfg *client.Config) { founded, cfg.Genesis.Level = cfg.Genesis.Level, (cfg.Genesis.Level+1)%4 }
	_, cl := started(t, func() pbft.Application { return new(counter) }, transport.Limits{}, odd)

	_, err := cl.Do(within(t, time.Minute), []byte("op"))

	require.ErrorIs(t, err, client.ErrOtherGenesis)
	require.ErrorContains(t, err, fmt.Sprint("write Level: ", founded))
}

// Real replicas also tell a client that its genesis differs.
func TestOtherGenesisOfReplicas(t *testing.T) {
	odd := func(cfg *client.Config) { cfg.Genesis.Name += "." }
	_, cl := started(t, func() pbft.Application { return new(counter) }, transport.Limits{}, odd)
	_, err := cl.Do(within(t, time.Minute), []byte("op"))
	require.ErrorIs(t, err, client.ErrOtherGenesis)
}

// Replicas of another cluster answer no read, even if they have the same keys (spec Q1).
func TestReadFromOtherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		odd := func(cfg *client.Config) { cfg.Genesis.Name += "." }
		_, cl := started(t, func() pbft.Application { return new(readable) }, transport.Limits{}, odd)
		for range 2 {
			_, err := cl.ReadStale(within(t, time.Minute), nil, client.Stale{})
			require.ErrorIs(t, err, client.ErrOtherGenesis)
		}
	})
}

// The error for an unknown outcome names the replicas that are not connected.
func TestErrorNamesDisconnectedReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		opened(t, c, cl)
		c.do(func() { c.hold = true })
		c.nodes[2].kill()
		synctest.Wait()
		e := unknown(t, cl, time.Second, "op")
		require.ErrorContains(t, e, "; not connected: replica 12: ")
		require.False(t, cl.Status().Replicas[2].Connected)
		require.Error(t, cl.Status().Replicas[2].Wrong)
		c.release(0)
	})
}

// If no replica or too few are reachable, the client logs that once, however many operations fail.
func TestNobodyIsLinked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		c := four(t)
		cl := c.client(t, func(cfg *client.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		c.do(func() { c.hold = true })
		for i, n := range c.nodes {
			n.kill()
			_, err := cl.Do(within(t, time.Second), nil)
			require.Error(t, err)
			require.Equal(t, i > 0, strings.Contains(log.String(), "too few replicas are connected"), i)
		}
		require.Equal(t, 1, strings.Count(log.String(), "\n"))
		log.Reset()
		c.nodes[0].start()
		synctest.Wait()
		c.nodes[0].kill()
		for range 3 {
			_, err := cl.Do(within(t, time.Second), nil)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			_, errs := cl.DoAll(within(t, time.Second), [][]byte{nil})
			require.ErrorIs(t, errs[0], context.DeadlineExceeded)
			require.ErrorContains(t, errs[0], "no quorum is reachable")
		}
		require.Equal(t, 1, strings.Count(log.String(), "no replica is connected"))
		require.Contains(t, log.String(), "replica 13: ")
	})
}
