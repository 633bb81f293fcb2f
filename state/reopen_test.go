package state_test

import (
	"io"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// reopening closes and reopens its store each time that it reaches a certain place.
type reopening struct {
	*state.Store

	host  *single
	rules state.Config
	place string
	mu    sync.RWMutex // keeps VerifySnapshot from reading Store while it changes
	count int
}

func (a *reopening) reach(place string) {
	if place != a.place {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	require.NoError(a.host.t, a.Close())
	store, err := a.rules.Open(a.host.dir)
	require.NoError(a.host.t, err)
	a.Store, a.host.store = store, store
	a.count++
}

func (a *reopening) Execute(b *pbft.Block) [][]byte {
	a.reach("before Execute")
	results := a.Store.Execute(b)
	a.reach("after Execute")
	return results
}

func (a *reopening) Digest() pbft.Digest {
	a.reach("Digest")
	return a.Store.Digest()
}

func (a *reopening) Restore(r io.Reader) error {
	a.reach("Restore")
	return a.Store.Restore(r)
}

func (a *reopening) VerifySnapshot(r io.Reader) (pbft.Digest, error) {
	a.mu.RLock()
	store := a.Store
	a.mu.RUnlock()
	return store.VerifySnapshot(r)
}

// reopenAt has the next start use an application that reopens its store with these rules. It also returns the log.
func (s *single) reopenAt(place string, rules state.Config) (*reopening, *machine) {
	app, m := &reopening{host: s, rules: rules, place: place}, new(machine)
	s.tune = func(cfg *pbft.Config) {
		app.Store = s.store
		cfg.Application, cfg.Wall = app, m
		cfg.Logger = slog.New(slog.NewTextHandler(m, nil))
	}
	return app, m
}

func TestReopenedStoreKeepsItsDeadlinesAndReports(t *testing.T) {
	for _, place := range []string{"before Execute", "after Execute", "Digest"} {
		t.Run(place, func(t *testing.T) {
			withSingle(t, func(t *testing.T, s *single) {
				app, m := s.reopenAt(place, fragile(1))
				require.NoError(t, s.restart(fragile(1), 0))

				for _, op := range []string{"first", "second", "panic", "bad"} {
					require.NoError(t, s.submit(op))
				}
				time.Sleep(5 * time.Second)
				require.NoError(t, s.replica.Close())

				require.Positive(t, app.count)
				require.Equal(t, 1, m.logged("function=Expire"))
				require.Equal(t, 1, m.logged("because the application panicked"))
				require.Zero(t, m.logged("hidden_store"))
			})
		})
	}
}

func TestStoreIsReopenedInRestore(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		s.keep = 1
		s.countTo(compacting)
		s.stop()
		require.NoError(t, s.files.RemoveAll(s.dir))
		app, m := s.reopenAt("Restore", counting(1, ""))

		require.NoError(t, s.restart(counting(1, ""), 0))
		require.NoError(t, s.submit("next"))

		require.Equal(t, 1, app.count)
		require.Equal(t, compacting+1, s.sum())
		require.Zero(t, m.logged("hidden_store"))
	})
}

// Admission and metrics run in other goroutines than Execute, so this test is also for the race detector.
func TestReadersFollowAReopenedStore(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		s.reopenAt("before Execute", serving())
		require.NoError(t, s.restart(counting(1, ""), 0))
		require.NoError(t, s.submit("first"))

		var readers sync.WaitGroup
		for range 3 {
			readers.Go(func() {
				_, err := s.replica.Submit(t.Context(), []byte("spam"))
				assert.ErrorIs(t, err, errSpam)
				measure.OfReplica(s.replica).State().CompactionBacklog()
			})
			assert.NoError(t, s.submit("next"))
		}
		readers.Wait()
		synctest.Wait()

		newest, _ := extension.As[measure.State](s.store)
		require.Equal(t, newest, measure.OfReplica(s.replica).State())
	})
}

// A store that is opened within Freeze has a snapshot before the replica notices it.
func TestInheritanceCancelsNoSnapshot(t *testing.T) {
	rules, dir := counting(1, ""), t.TempDir()
	store, err := rules.Open(dir)
	require.NoError(t, err)
	budgeted, _ := extension.As[interface {
		SetBudget(bytes int64) (bool, error)
	}](store)
	_, err = budgeted.SetBudget(96 << 20)
	require.NoError(t, err)
	app := &struct{ *state.Store }{store}
	current := extension.CurrentOf(app)

	require.NoError(t, app.Close())
	app.Store, err = rules.Open(dir)
	require.NoError(t, err)
	defer app.Close()
	write, err := app.Freeze()
	require.NoError(t, err)
	current.Follow()

	require.NoError(t, write(io.Discard))
}
