package state_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// This file tests repairs under a release that has dropped the rules of an ended version (spec C5, C7).

// founded returns rules with two versions, of which the first stores a text that every operation and query returns.
func founded(text string, oldest uint32) state.Config {
	return state.Config{
		OldestVersion: oldest, NewestVersion: 1,
		Migrate: func(tx *state.Tx) error {
			if tx.Version() == 0 {
				tx.Set("text", []byte(text))
			}
			return nil
		},
		Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) { return tx.Get("text"), nil },
		Query: func(v *state.View, _ pbft.Query) ([]byte, error) { return v.Get("text"), nil },
	}
}

// inYoungCluster calls f with a stopped cluster in version 1. Its logs begin at block 1, and it has never had a snapshot.
func inYoungCluster(t *testing.T, f func(*virtualCluster)) {
	inVirtualCluster(t, founded("first", 0), func(c *virtualCluster) {
		c.start(allFour...)
		for range c.genesis.Interval {
			c.do("")
		}
		time.Sleep(time.Second)
		c.stop(allFour...)
		c.keep = 1 << 30
		f(c)
	})
}

func TestDiskThatCannotRebuildIsAProblem(t *testing.T) {
	longtest.Slow(t)
	inYoungCluster(t, func(c *virtualCluster) {
		c.rules = founded("", 1)
		c.start(0)
		time.Sleep(time.Second)
		require.Contains(c.t, fmt.Sprint(c.hosts[0].replica.Status().Problems), "could not rebuild")

		c.start(1, 2, 3)
		time.Sleep(10 * time.Second)
		require.Empty(c.t, c.hosts[0].replica.Status().Problems)

		c.stop(0)
		c.hosts[0].dir = c.t.TempDir()
		c.start(0)
		c.requireFirstText(0)
	})
}

func TestEmptyReplicaDownloadsInPlaceOfBlock1(t *testing.T) {
	longtest.Slow(t)
	for name, hasLog := range map[string]bool{"without a log": false, "with its log": true} {
		t.Run(name, func(t *testing.T) {
			inYoungCluster(t, func(c *virtualCluster) {
				c.rules = founded("", 1)
				c.start(0, 1, 2)
				time.Sleep(10 * time.Second)
				h := &c.hosts[3]
				h.dir = c.t.TempDir()
				if !hasLog {
					h.log = nil
				}

				c.start(3)
				time.Sleep(5 * time.Second)

				require.ErrorIs(c.t, h.replica.Close(), pbft.ErrStateFetched)
				require.NoError(c.t, h.store.Close())
				c.start(3)
				c.requireFirstText(3)
			})
		})
	}
}

func (c *virtualCluster) requireFirstText(id int) {
	synctest.Sleep(5 * time.Second)
	answer, err := c.hosts[id].replica.Query(c.t.Context(), nil)
	require.NoError(c.t, err)
	require.Equal(c.t, "first", string(answer))
	require.Equal(c.t, c.hosts[1].replica.Status().Executed, c.hosts[id].replica.Status().Executed)
}
