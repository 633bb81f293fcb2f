package largestate

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

var (
	items      = flag.Int("items", 10_000, "the number of deadlines and of migrated keys, in multiples of 2,000")
	jobVersion = flag.Int("job-version", -1, "makes a replica run jobRules up to this version")
)

const stepItems = 2000

func item(i int) string { return fmt.Sprintf("item/%09d", i) }

func decimal(b []byte) int {
	n, _ := strconv.Atoi(string(b))
	return n
}

// jobRules count the items that a deadline or the migration has visited.
func jobRules(version int) state.Config {
	return state.Config{
		Apply: applyJob, Expire: expireJob, NewestVersion: uint32(version),
		Query: func(v *state.View, q pbft.Query) ([]byte, error) { return v.Get(string(q.Data)), nil },
		Migrate: func(tx *state.Tx) error {
			if tx.Get("obstacle") != nil {
				return errors.New("there is an obstacle")
			}
			if tx.Version() == 1 {
				tx.SetDeadline("step", time.Time{})
			}
			return nil
		},
	}
}

// applyJob executes "set KEY", "delete KEY", "fill FIRST" and "fill FIRST DEADLINE".
func applyJob(tx *state.Tx, op pbft.Op) ([]byte, error) {
	switch words := strings.Fields(string(op.Data)); words[0] {
	case "set":
		tx.Set(words[1], nil)
	case "delete":
		tx.Delete(words[1])
	case "fill":
		for i := range stepItems {
			key := item(decimal([]byte(words[1])) + i)
			tx.Set(key, []byte("old"))
			if len(words) > 2 {
				tx.SetDeadline(key, time.Unix(int64(decimal([]byte(words[2]))), 0))
			}
		}
	}
	return nil, nil
}

func expireJob(tx *state.Tx, name string) error {
	if name != "step" {
		visit(tx, name)
		return nil
	}
	first := decimal(tx.Get("visited"))
	for key := range tx.Range(item(first), item(first+stepItems)) {
		visit(tx, key)
	}
	if tx.Get(item(first+stepItems)) != nil {
		tx.SetDeadline("step", time.Time{})
	}
	return nil
}

// visit stops the replica unless each item comes once, and in order.
func visit(tx *state.Tx, key string) {
	visited := decimal(tx.Get("visited"))
	if key != item(visited) {
		panic(fmt.Sprintf("%s is visited after %d items", key, visited))
	}
	tx.Set(key, []byte("new"))
	tx.Set("visited", fmt.Append(nil, visited+1))
}

// The rules of TestMigrationUnderLoad need several steps to visit all items, here without a cluster.
func TestMigrationInSteps(t *testing.T) {
	s := statetest.Open(t, jobRules(1))
	for step := range 2 {
		_, err := s.Apply(fmt.Append(nil, "fill ", step*stepItems))
		require.NoError(t, err)
	}

	s.NextVersion()

	visited, err := s.Query([]byte("visited"))
	require.NoError(t, err)
	require.Equal(t, strconv.Itoa(2*stepItems), visited)
}

// jobCluster has four processes that run jobRules.
type jobCluster struct {
	*harness.Cluster

	t      *testing.T
	ctx    context.Context
	client *client.Client
}

var everyone = []int{0, 1, 2, 3}

func openJobs(t *testing.T) *jobCluster {
	longtest.Only(t)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	h, err := harness.Open(ctx, harness.Config{Place: harness.Place{Dir: t.TempDir()}, Replicas: 4, Exited: func(id int, why error) {
		t.Error(id, why)
		cancel()
	}})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, h.Close(false)) })
	c := &jobCluster{Cluster: h, t: t, ctx: ctx}
	c.start(0, everyone...)
	c.client, err = twothirds.Dial(h.Genesis(), client.Config{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.client.Close() })
	return c
}

func (c *jobCluster) start(version int, ids ...int) {
	for _, id := range ids {
		require.NoError(c.t, c.Start(id, fmt.Sprint("--job-version=", version)))
	}
}

func (c *jobCluster) restart(version int, ids ...int) {
	require.NoError(c.t, c.Kill(ids...))
	c.start(version, ids...)
}

func (c *jobCluster) do(words ...any) {
	_, err := result.Decode(c.client.Do(c.ctx, fmt.Appendln(nil, words...)))
	assert.NoError(c.t, err)
}

// await waits until so many items are visited, and returns their number.
func (c *jobCluster) await(visited int) int {
	for tick := time.Tick(20 * time.Millisecond); ; <-tick {
		answer, err := c.client.Read(c.ctx, []byte("visited"))
		require.NoError(c.t, err)
		if decimal(answer) >= visited {
			return decimal(answer)
		}
	}
}

// load has four writers submit one operation after the other while f runs, and logs their latency.
func (c *jobCluster) load(f func()) {
	began := time.Now()
	ctx, stop := context.WithCancel(c.ctx)
	var latencies [4][]time.Duration
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for i := range latencies {
		writers.Go(func() {
			for first := true; first || ctx.Err() == nil; first = false {
				sent := time.Now()
				c.do("set", i)
				latencies[i] = append(latencies[i], time.Since(sent))
			}
		})
	}
	f()
	stop()
	writers.Wait()
	all := slices.Sorted(slices.Values(slices.Concat(latencies[:]...)))
	c.t.Logf("%d items in %v, beside %d writes: median %v, longest %v", *items, time.Since(began), len(all), all[len(all)/2], all[len(all)-1])
}

func (c *jobCluster) requireAllVisited() {
	_, err := c.Settle(c.ctx, everyone)
	require.NoError(c.t, err)
	require.Equal(c.t, *items, c.await(0))
}

func TestDeadlinesAtOneInstant(t *testing.T) {
	c := openJobs(t)
	at := time.Now().Unix() + 1 + int64(*items/10_000)
	for first := 0; first < *items; first += stepItems {
		c.do("fill", first, at)
	}
	t.Log("visited while the deadlines were set:", c.await(0))
	c.await(1)

	c.load(func() {
		t.Log("killing the first primary after", c.await(*items/4))
		c.restart(0, 0)
		t.Log("killing all after", c.await(*items/2))
		c.restart(0, everyone...)
		c.await(*items)
	})

	c.requireAllVisited()
}

func TestMigrationUnderLoad(t *testing.T) {
	c := openJobs(t)
	for first := 0; first < *items; first += stepItems {
		c.do("fill", first)
	}
	c.do("set", "obstacle")
	_, err := c.Settle(c.ctx, everyone)
	require.NoError(t, err)
	require.NoError(t, c.Stop(everyone...))
	c.start(1, everyone...)
	for range 3 {
		c.do("set", "the old version serves")
	}
	reports, err := c.Settle(c.ctx, everyone)
	require.NoError(t, err)
	require.Zero(t, reports[0].Version)
	require.Regexp(t, "version 1 is not offered.*there is an obstacle", reports[0].Migration)

	c.do("delete", "obstacle")
	c.load(func() { c.await(*items) })

	c.requireAllVisited()
}
