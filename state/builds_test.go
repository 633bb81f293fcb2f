package state_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

// seating returns rules with the seats 0 to 100, whose operations delete one. Version 1 adds a unique index, in which the
// first and the last collide.
func seating(newest uint32) state.Config {
	seats := table.New("seats", func(n int) int { return n })
	byPlace := table.NewUnique(seats, "place", func(n int) int { return n % 100 }).Since(1)
	return state.Config{
		NewestVersion: newest,
		Indexes:       []state.Index{byPlace},
		Migrate: func(tx *state.Tx) (err error) {
			tx.AdoptEdition(1)
			for n := 0; n <= 100 && tx.Version() == 0 && err == nil; n++ {
				err = seats.Put(tx, n)
			}
			return err
		},
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			n, err := strconv.Atoi(string(op.Data))
			seats.Delete(tx, n)
			return nil, err
		},
		Query: func(v *state.View, _ pbft.Query) ([]byte, error) {
			return fmt.Append(nil, v.Version(), byPlace.Ready(v)), nil
		},
	}
}

// problemOf waits, and returns a replica's problem of one kind, or "".
func (c *virtualCluster) problemOf(id int, kind string) string {
	synctest.Sleep(3 * time.Second)
	for _, p := range c.hosts[id].replica.Status().Problems {
		if p.Kind == kind {
			return p.Text
		}
	}
	return ""
}

// labelling is seating with an index that is not unique, and in which the last seat has a key that is too long.
func labelling(newest uint32) state.Config {
	seats := table.New("seats", func(n int) int { return n })
	label := func(n int) string { return strings.Repeat("x", n/100*state.KeyMax) }
	rules := seating(newest)
	rules.Indexes = []state.Index{table.NewIndex(seats, "label", label).Since(1)}
	rules.Query = nil
	return rules
}

func TestFirstUpgradedReplicaNamesAKeyThatIsTooLong(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, labelling(0), func(c *virtualCluster) {
		c.start(allFour...)
		_, err := c.client.Do(c.t.Context(), []byte("1"))
		require.NoError(c.t, err)
		synctest.Wait()

		c.rules = labelling(1)
		c.stop(0)
		c.start(0)
		require.Regexp(c.t, `seats.label will fail in version 1.*seats\(100\) has a key that is too long`, c.problemOf(0, "index"))
		require.Empty(c.t, c.problemOf(0, "migration"))

		_, err = c.client.Do(c.t.Context(), []byte("100"))
		require.NoError(c.t, err)
		require.Empty(c.t, c.problemOf(0, "index"))
	})
}

func TestIdleClusterBuildsAnIndexWithoutClocks(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, seating(0), func(c *virtualCluster) {
		for i := range c.hosts {
			c.hosts[i].unsynchronized.Store(true)
		}
		c.start(allFour...)
		require.Equal(c.t, "+", c.do("5"))
		c.rules = seating(1)
		c.stop(allFour...)
		c.start(allFour...)
		time.Sleep(30 * time.Second)
		require.Equal(c.t, "+", c.do("6")) // a version begins with a block
		require.Contains(c.t, c.problemOf(0, "index"), "seats(100) has the key of seats(0)")

		c.stop(allFour...)
		c.start(allFour...)
		require.Contains(c.t, c.problemOf(1, "index"), "the index seats.place is not ready")

		require.Equal(c.t, "+", c.do("0"))
		require.Empty(c.t, c.problemOf(1, "index"))
		require.Equal(c.t, "1 true", c.read("ready"))
	})
}

func TestOfferIsWithdrawnForAnUnlistedIndex(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, seating(0), func(c *virtualCluster) {
		c.start(allFour...)
		require.Equal(c.t, "+", c.do("5"))
		c.rules = seating(1)
		c.rules.Indexes = nil

		for _, id := range allFour {
			c.stop(id)
			c.start(id)
			require.Equal(c.t, "+", c.do("6"))
			require.Contains(c.t, c.problemOf(id, "migration"), "seats.place would never be built")
		}

		require.Equal(c.t, "+", c.do("7"))
		require.Equal(c.t, "0 false", c.read("ready"))
	})
}
