package cluster_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Under every fault, the clients' history is correct and all operations eventually complete. The faults run
// concurrently, because they mostly wait.
func TestFaults(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	faults := slices.DeleteFunc(benchmarks.Faults(), func(f benchmarks.Fault) bool { return f.Name == "rolling-restart" }) // needs Measure
	results, errs := make([]*benchmarks.Result, len(faults)), make([]error, len(faults))
	var wg sync.WaitGroup
	for i, f := range faults {
		wg.Go(func() {
			for length := 1500 * time.Millisecond; length < time.Minute; length *= 3 { // a busy machine may need longer
				results[i], errs[i] = play(t, f.Name, length)
				if !strings.Contains(fmt.Sprint(errs[i]), "duration") {
					break
				}
			}
		})
	}
	wg.Wait()
	for i, r := range results {
		needsPieces := faults[i].Name == "lying-relays" || faults[i].Name == "invalid-pieces"
		if needsPieces && errs[i] != nil { // under so light a load, only a busy machine disperses blocks
			require.ErrorContains(t, errs[i], "no block was dispersed")
			require.Nil(t, r)
			continue
		}
		require.NoError(t, errs[i], faults[i].Name)
		require.Empty(t, r.Unsafe, faults[i].Name)
		require.Empty(t, r.Behind, faults[i].Name)
		require.Zero(t, r.Failed, "%s: %s", faults[i].Name, r.FirstError)
		require.Equal(t, r.Submitted, r.Ordered, faults[i].Name)
		require.Equal(t, faults[i].Name == "burst", len(r.Fault.Replicas) == 0, "%s: only a burst affects no replica", faults[i].Name)
	}
}

func play(t *testing.T, fault string, length time.Duration) (*benchmarks.Result, error) {
	cfg := cluster.Config{Dir: t.TempDir(), Link: "memory", Log: "memory"}
	switch fault {
	case "two-primaries", "turn-again":
		cfg.Replicas = 7
	case "member-flood":
		cfg.Signed = true
	case "stalled-disk":
		cfg.Log = "wal"
	}
	c, err := cluster.Start(t.Context(), cfg)
	if err != nil {
		return nil, err
	}
	r, err := benchmarks.Run(t.Context(), c, benchmarks.Load{
		Clients: 2, Outstanding: 2, Payload: 16, Rate: 100, For: length, Drain: time.Minute, Fault: fault,
	})
	return r, errors.Join(err, c.Close())
}

// Failures can also be injected into a replica process.
func TestProcessFails(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := start(t, cluster.Config{Class: "A"})
	k, err := c.Dial(t.Context(), 0)
	require.NoError(t, err)
	require.NoError(t, c.Fail(0, benchmarks.Isolation))
	require.NoError(t, k.Do(t.Context(), []byte("without the primary")))
	require.NotZero(t, c.Primary())
	require.NoError(t, c.Heal(0))
	require.NoError(t, c.Check(t.Context(), 1, 1), "it catches up")
	require.NoError(t, k.Close())
}

// A process replaces another. The cluster then survives a crash, so the new member votes (spec G2).
func TestProcessIsReplaced(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := start(t, cluster.Config{Class: "A", Interval: 8})
	k, err := c.Dial(t.Context(), 0)
	require.NoError(t, err)
	require.NoError(t, k.Do(t.Context(), []byte("before")))
	require.NoError(t, c.Replace(3))
	require.NoError(t, c.Kill(2))
	require.NoError(t, k.Do(t.Context(), []byte("after")))
	require.NoError(t, c.Check(t.Context(), 2, 2))
	require.NoError(t, k.Close())
}

func TestFailuresThatCannotBe(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Link: "memory", Log: "memory"})
	require.ErrorIs(t, c.Fail(0, benchmarks.StalledDisk), errors.ErrUnsupported)
	require.ErrorIs(t, c.Fail(0, "rust"), errors.ErrUnsupported)
	require.ErrorContains(t, c.Fail(0, benchmarks.MemberFlood), "needs signed requests")
	require.ErrorContains(t, start(t, cluster.Config{Link: "memory", Log: "recent"}).Replace(3), "use --log wal")
	require.NoError(t, c.Heal(0), "nothing to heal")
	require.NoError(t, c.Kill(0))
	require.Error(t, c.Fail(0, benchmarks.Loss), "it does not run")
}

func TestImpossibleFaultIsRefusedBeforeTheLoad(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Link: "memory", Log: "recent"})
	for _, fault := range []string{"stalled-disk", "member-flood", "killed-primary", "stopped-backup", "wiped-backup"} {
		_, err := benchmarks.Run(t.Context(), c, benchmarks.Load{Clients: 1, Outstanding: 1, For: time.Second, Fault: fault})
		require.ErrorIs(t, err, benchmarks.ErrLoad, fault)
	}
	require.Zero(t, c.Counters().Sent)
}

// The effects of a flood are counted in its own process, and those of other failures in the replica's.
func TestProcessesReportEffects(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	for _, how := range []benchmarks.Failure{benchmarks.ClientFlood, benchmarks.FetchFlood} {
		c := start(t, cluster.Config{Class: "A", Log: "memory"})
		effective, err := c.TookEffect()
		require.NoError(t, err)
		require.False(t, effective)
		for length := 50 * time.Millisecond; !effective; length *= 2 {
			require.Less(t, length, time.Minute, how)
			require.NoError(t, c.Fail(0, how))
			time.Sleep(length)
			require.NoError(t, c.Heal(0))
			effective, err = c.TookEffect()
			require.NoError(t, err)
		}
	}
}
