package adversary_test

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
)

var sums = adversary.ForApp(func() *sum { return &sum{} })

// tooLong draws operations that exceed the default limit by one byte, so every run with that limit fails.
var tooLong = adversary.Workload(func(adversary.Source) []byte { return make([]byte, 64<<10+1) })

func TestOpBytes(t *testing.T) {
	found := adversary.Search(sums, tooLong, adversary.Worlds(1))
	require.NotNil(t, found)
	require.Contains(t, found.Failure.What, "raise the limit with adversary.OpBytes")

	r := adversary.Run(t, adversary.Scenario{Decisions: 5}, sums, tooLong, adversary.OpBytes(64<<10+1))
	require.Positive(t, r.Requests)
}

// violated is an invariant that no run satisfies.
type violated struct{}

func (violated) Name() string                                    { return "violated" }
func (violated) OnEvent(*adversary.World, adversary.Event) error { return errors.New("an event") }
func (violated) AtEnd(*adversary.World) error                    { return nil }

// With For, the time limits a search, and the number of runs does not.
func TestFor(t *testing.T) {
	var runs atomic.Int64
	failAfterThree := adversary.Holds(func() []adversary.Invariant {
		if runs.Add(1) <= 3 {
			return nil
		}
		return []adversary.Invariant{violated{}}
	})
	require.NotNil(t, adversary.Search(failAfterThree, adversary.Worlds(1), adversary.For(time.Hour)))

	require.Nil(t, adversary.Search(adversary.Worlds(1<<30), adversary.For(time.Nanosecond)))
}

// Replay repeats the run that a file describes, with the given options.
func TestReplay(t *testing.T) {
	sc := adversary.Scenario{Seed: 7, Decisions: 5}
	file := filepath.Join(t.TempDir(), "scenario.toml")
	require.NoError(t, os.WriteFile(file, sc.TOML(), 0o600))
	want := adversary.Run(t, sc, sums, adversary.Workload(add))

	got := adversary.Replay(t, file, sums, adversary.Workload(add))

	require.Equal(t, want.Hash, got.Hash)
	require.NotEqual(t, want.Hash, adversary.Replay(t, file).Hash)
}
