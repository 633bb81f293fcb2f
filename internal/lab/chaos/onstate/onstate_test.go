package onstate

import (
	"context"
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/chaos"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

const initialData = "admin = alice\n"

// TestMain makes the test binary a replica if it gets a subcommand.
func TestMain(m *testing.M) {
	if len(os.Args) == 1 || strings.HasPrefix(os.Args[1], "-") {
		os.Exit(m.Run())
	}
	twothirds.Main(state.Opener(rules))
}

var rules = state.Config{Apply: apply, Expire: expire, Migrate: migrate}

func migrate(tx *state.Tx) error {
	tx.Set("initial", tx.InitialData())
	return nil
}

func apply(tx *state.Tx, op pbft.Op) ([]byte, error) {
	if string(tx.Get("initial")) != initialData {
		return nil, errors.New("no initial data")
	}
	switch string(op.Data) {
	case "nothing":
	case "local":
		tx.Set("zone", []byte(time.Unix(0, 0).String()))
		tx.Set("language", []byte(os.Getenv("LANG")))
	case "tick":
		if _, set := tx.Deadline("tick"); !set {
			tx.SetDeadlineAfter("tick", time.Millisecond)
		}
	default:
		return nil, errors.New("unknown <operation>")
	}
	return nil, nil
}

// expire keeps the state changing after the load has ended.
func expire(tx *state.Tx, name string) error {
	tx.SetDeadlineAfter(name, time.Millisecond)
	return nil
}

// The other tests rely on a tick that never ends.
func TestTickRepeats(t *testing.T) {
	s := statetest.Open(t, rules, initialData)
	_, err := s.Apply([]byte("tick"))
	require.NoError(t, err)

	s.Advance(10 * time.Millisecond)

	s.View(func(v *state.View) {
		next, _ := v.Deadline("tick")
		require.True(t, next.After(s.Now()), "the next tick is at %v", next)
	})
}

func repeat(t *testing.T, op string) chaos.Next {
	longtest.Slow(t)
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no SIGTERM")
	}
	t.Parallel()
	return func(context.Context) ([]byte, error) { return []byte(op), nil }
}

func runChaos(t *testing.T, op string) (r *chaos.Result, page string) {
	r, err := chaos.Run(t.Context(), chaos.Config{
		Load: chaos.Operations(repeat(t, op), nil), Rate: 50,
		Cluster: harness.Config{Place: harness.Place{Dir: t.TempDir()}, InitialData: initialData, Testnet: chaos.Stress},
		Script:  &chaos.Script{Replicas: 4, Round: chaos.Round{{Kind: chaos.Crash, Victims: []int{3}, At: time.Second}}},
	})
	require.NotNil(t, r, err)
	var html strings.Builder
	require.NoError(t, r.WriteHTML(&html, ""))
	return r, html.String()
}

func TestChaosCountsRefusals(t *testing.T) {
	r, page := runChaos(t, "typo")

	require.NoError(t, r.Failure)
	require.Contains(t, r.Verdict(), "NO WORK WAS DONE: no operation succeeded")
	require.Contains(t, page, "(100.0%), most often with &#34;unknown &lt;operation&gt;")
}

func TestChaosPassesWithDeadlines(t *testing.T) {
	r, _ := runChaos(t, "tick")

	require.NoError(t, r.Failure)
	require.Equal(t, "Passed: no violation was found", r.Verdict())
	require.Zero(t, r.Work.Refused)
}

func TestChaosNamesKeysThatDependOnTheHost(t *testing.T) {
	r, page := runChaos(t, "local")

	require.Error(t, r.Failure)
	require.Contains(t, r.Diff, `key "zone"`, "%v\n%v", r.Failure, r.Unchecked)
	require.Contains(t, r.Diff, `key "language"`)
	require.Contains(t, page, "Differences: ")
}

func TestBenchNoticesAnUnchangedDigest(t *testing.T) {
	for op, unchanged := range map[string]bool{"nothing": true, "tick": false} {
		t.Run(op, func(t *testing.T) {
			load := benchmarks.Load{Operation: repeat(t, op), Clients: 1, Outstanding: 1, Rate: 50, For: time.Second}
			on := cluster.Deployment{Args: []string{"node", "--config", "{config}"}, InitialData: initialData}

			r, err := cluster.Measure(t.Context(), cluster.Config{Replicas: 4, Signed: true, Dir: t.TempDir()}, on, load)

			require.NoError(t, err)
			require.Zero(t, r.Work.Refused)
			require.Equal(t, unchanged, r.Work.DigestUnchanged)
			var text strings.Builder
			r.Text(&text)
			require.Equal(t, unchanged, strings.Contains(text.String(), "\nNO WORK WAS DONE: the digest"))
		})
	}
}
