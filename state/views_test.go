package state_test

import (
	"context"
	"fmt"
	"io/fs"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/storequery"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/table"
)

var viewer = message.PublicKey{1}

// newViewed returns a store of edition 3 whose queries run on views.
func newViewed(t *testing.T, query func(*state.View) []byte) *scripted {
	s := newScripted(t, state.Config{
		Query:             func(v *state.View, _ pbft.Query) ([]byte, error) { return query(v), nil },
		ConcurrentQueries: true,
		NewestVersion:     1,
	})
	s.block.Level = message.FoundingLevel
	return s
}

func (s *scripted) openView(t *testing.T) exec.View {
	v, err := exec.Bind(s.Store).View()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, v.Close()) })
	return v
}

func (s *scripted) extended() extension.Store {
	store, _ := extension.As[extension.Store](s.Store)
	return store
}

func askView(t *testing.T, v exec.View) string {
	answer, err := v.Query(t.Context(), viewer, nil)
	assert.NoError(t, err)
	return string(answer)
}

func TestViewsNeedTheField(t *testing.T) {
	require.Nil(t, exec.Bind(newScripted(t, state.Config{}).Store).View)
}

// Neither waits for the other, and the query keeps the state of its view (spec Q8).
func TestQueryAndBlockOverlap(t *testing.T) {
	var duringQuery func()
	s := newViewed(t, func(v *state.View) []byte {
		duringQuery()
		return v.Get("key")
	})
	set := func(value string) { require.NoError(t, s.do(func(tx *state.Tx) { tx.Set("key", []byte(value)) })) }
	set("first")
	v := s.openView(t)

	duringQuery = func() {
		require.Empty(t, s.extended().Running().Function, "the query holds up no block")
		set("second")
		s.Digest()
	}
	require.Equal(t, "first", askView(t, v))

	duringQuery = func() {}
	require.NoError(t, s.do(func(tx *state.Tx) {
		tx.Delete("key")
		require.Equal(t, "first", askView(t, v))
	}))
}

func TestQueryEndsAtItsNextRead(t *testing.T) {
	seats := table.New("seats", func(n int) int { return n })
	byRow := table.NewIndex(seats, "row", func(n int) int { return n / 10 })
	for name, read := range map[string]func(v *state.View, step func()){
		"get": func(v *state.View, step func()) {
			for range 10 {
				v.Get("key")
				step()
			}
		},
		"range": func(v *state.View, step func()) {
			for range v.Prefix("") {
				step()
			}
		},
		"index": func(v *state.View, step func()) {
			for range byRow.All(v) {
				step()
			}
		},
		"recovered": func(v *state.View, step func()) {
			defer func() { _ = recover() }()
			for range v.Prefix("") {
				step()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			steps := 0
			s := newViewed(t, func(v *state.View) []byte {
				read(v, func() { steps++; cancel() })
				return []byte("done")
			})
			require.NoError(t, s.do(func(tx *state.Tx) {
				for n := range 10 {
					require.NoError(t, seats.Put(tx, n))
				}
			}))
			v := s.openView(t)

			_, err := v.Query(ctx, viewer, nil)

			require.ErrorIs(t, err, context.Canceled)
			require.Equal(t, 1, steps)
			require.Equal(t, "done", askView(t, v))
			require.NoError(t, s.do(func(*state.Tx) {}))
		})
	}
}

func TestViewHasTheLimitOfQuery(t *testing.T) {
	s := newViewed(t, func(v *state.View) []byte {
		readTimes(v, "key", state.ReadEntriesMax+1)
		return nil
	})
	require.NoError(t, s.do(func(*state.Tx) {}))
	_, want := s.Query(pbft.Query{Client: viewer})
	require.Error(t, want)

	_, err := s.openView(t).Query(t.Context(), viewer, nil)

	require.Equal(t, want, err)
}

// Before block 1, only the trial of the migrations knows that the rules require no signatures.
func TestViewKnowsTheTrial(t *testing.T) {
	s := newViewed(t, nil)
	_, err := s.tryVersions()
	require.NoError(t, err)
	query := []byte(storequery.Nonce(statetest.Key("ann").Public()))

	answer, err := s.openView(t).Query(t.Context(), viewer, query)

	require.NoError(t, err)
	require.Equal(t, storequery.Unsigned(query), answer)
}

func TestViewNoticesAnUnlistedIndex(t *testing.T) {
	seats := table.New("seats", func(n int) int { return n })
	byRow := table.NewIndex(seats, "row", func(n int) int { return n / 10 }).Since(1)
	begin := func(version uint32) *scripted {
		s := newViewed(t, func(v *state.View) []byte { return fmt.Append(nil, byRow.Ready(v)) })
		require.NoError(t, s.do(func(tx *state.Tx) { tx.Set("seats/x", nil) }))
		s.block.Version = version
		require.NoError(t, s.do(func(*state.Tx) {}))
		require.False(t, s.extended().TrialOutdated())
		require.Empty(t, s.extended().IndexProblem())
		first, second := s.openView(t), s.openView(t)
		var queries sync.WaitGroup
		queries.Go(func() { askView(t, first) })
		queries.Go(func() { askView(t, second) })
		queries.Wait()
		return s
	}

	require.True(t, begin(0).extended().TrialOutdated())
	_, err := begin(0).tryVersions()
	require.ErrorContains(t, err, "seats.row would never be built")
	require.Contains(t, begin(1).extended().IndexProblem(), "seats.row is not being built")
}

// A release has added an index without Since to a table with records.
func TestViewChecksTheAgeOfAnIndex(t *testing.T) {
	old := table.New("seats", func(n int) int { return n })
	byRow := table.NewIndex(table.New("seats", func(n int) int { return n }), "row", func(n int) int { return n / 10 })
	s := newViewed(t, func(v *state.View) []byte { return fmt.Append(nil, byRow.Ready(v)) })
	require.NoError(t, s.do(func(tx *state.Tx) { require.NoError(t, old.Put(tx, 1)) }))
	v := s.openView(t)

	require.ErrorIs(t, abortOf(func() { askView(t, v) }), statedb.ErrRules)
	require.ErrorIs(t, abortOf(func() { s.Digest() }), statedb.ErrRules)
}

func TestViewsCheckAnIndexOnceAndInFull(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	keys := 0
	row := func(n int) int { return n / 10 }
	written := table.New("seats", func(n int) int { return n })
	table.NewIndex(written, "row", row)
	byRow := table.NewIndex(table.New("seats", func(n int) int { return n }), "row", func(n int) int {
		keys++
		cancel()
		return row(n)
	})
	s := newViewed(t, func(v *state.View) []byte { return fmt.Append(nil, byRow.Ready(v)) })
	require.NoError(t, s.do(func(tx *state.Tx) {
		for n := range 5 {
			require.NoError(t, written.Put(tx, n))
		}
	}))
	require.NoError(t, s.Close())
	s.Store = openStore(t, s.rules, s.dir) // it has not checked the index yet

	_, _ = s.openView(t).Query(ctx, viewer, nil)
	require.Equal(t, 5, keys)

	askView(t, s.openView(t))
	require.Equal(t, 5, keys)
}

// An error would be signed as the answer.
func TestViewOfAClosedStoreAborts(t *testing.T) {
	s := newViewed(t, func(v *state.View) []byte { return v.Get("key") })
	v := s.openView(t)
	require.NoError(t, s.Close())

	require.ErrorIs(t, abortOf(func() { askView(t, v) }), fs.ErrClosed)
}

func TestAdversaryTriesTheViewsOfAStore(t *testing.T) {
	rules := state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			tx.Set("last", op.Data)
			return nil, nil
		},
		Query:             func(v *state.View, _ pbft.Query) ([]byte, error) { return v.Get("last"), nil },
		ConcurrentQueries: true,
	}
	x := &solo.Tester{Test: t, Open: func(string) (pbft.Application, error) { return rules.Open(statedb.InMemory) }}
	blocks := [][]solo.Op{{{Data: []byte("?"), Query: true}, {Data: []byte("a")}}, {{Data: []byte("b")}}}

	require.Nil(t, x.Find(blocks, 0))

	tested, _ := x.Summary()
	require.Regexp(t, `Viewer \([1-9]\d* View\)`, tested[0])
}

// abortOf returns the cause with which f stops the replica, or nil.
func abortOf(f func()) (cause error) {
	defer func() {
		if p := recover(); p != nil {
			cause = p.(exec.Aborted).Cause
		}
	}()
	f()
	return nil
}
