package state_test

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

const oldBookings = 5000

// booking returns rules that book each operation in a deadline. Version 1 adopts edition 2 and adds a unique index, and
// version 2 fixes a panic. waits counts the calls that meet the scan.
func booking(first int, newest uint32, waits *atomic.Int64) state.Config {
	booked := table.New("booked", func(name string) string { return name })
	unique := table.NewUnique(booked, "name", func(name string) string { return name }).Since(1)
	return state.Config{
		NewestVersion: newest,
		Indexes:       []state.Index{unique},
		Migrate: func(tx *state.Tx) (err error) {
			if tx.Version() > 0 {
				return adopting(2)(tx)
			}
			tx.AdoptEdition(first)
			for i := 0; i < oldBookings && err == nil; i++ {
				err = booked.Put(tx, fmt.Sprint("old ", i))
			}
			return err
		},
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			tx.SetDeadlineAfter(string(op.Data), 0)
			return nil, nil
		},
		Expire: func(tx *state.Tx, name string) error {
			if name == "odd" && tx.Version() < 2 {
				panic("odd")
			}
			if tx.Version() > 0 && !unique.Ready(tx) {
				waits.Add(1)
			}
			return booked.Put(tx, name)
		},
		Query: func(v *state.View, _ pbft.Query) ([]byte, error) {
			return fmt.Append(nil, len(slices.Collect(booked.All(v)))-oldBookings), nil
		},
	}
}

func (c *virtualCluster) rollOut(rules state.Config) {
	c.rules = rules
	for _, id := range allFour {
		c.stop(id)
		c.start(id)
		time.Sleep(3 * time.Second)
	}
}

func TestRollingAdoptionOfEdition2LosesNoDeadline(t *testing.T) {
	longtest.Slow(t)
	for first := range 2 {
		var waits, accepted atomic.Int64
		inVirtualCluster(t, booking(first, 0, &waits), func(c *virtualCluster) {
			c.delay = 10 * time.Millisecond
			c.start(allFour...)
			var load sync.WaitGroup
			for i := range 200 {
				load.Go(func() {
					time.Sleep(time.Duration(i) * 100 * time.Millisecond)
					if c.do(strconv.Itoa(i)) == "+" {
						accepted.Add(1)
					}
				})
			}

			c.rollOut(booking(first, 1, &waits))
			load.Wait()
			require.Equal(c.t, "+", c.do("odd"))
			synctest.Sleep(time.Minute)

			require.Positive(c.t, waits.Load())
			require.EqualValues(c.t, 200, accepted.Load())
			require.Equal(c.t, "200", c.read("booked"))
			require.Contains(c.t, c.problemOf(0, "panic"), "was set aside, because Expire panicked")
			c.rollOut(c.rules)
			require.Contains(c.t, c.problemOf(0, "deadline"), `"odd" (state: the application panicked)`)

			c.rollOut(booking(first, 2, &waits))

			require.Empty(c.t, c.problemOf(0, "deadline"))
			require.Equal(c.t, "201", c.read("booked"))
		})
	}
}
