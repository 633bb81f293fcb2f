package state_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
)

// scripted is a store whose operations are functions.
type scripted struct {
	*state.Store

	rules state.Config
	dir   string
	block pbft.Block
	next  func(*state.Tx)
}

func newScripted(t *testing.T, c state.Config) *scripted {
	s := &scripted{dir: memoryDir(t), block: pbft.Block{Ops: make([]pbft.Op, 1)}}
	c.Apply = func(tx *state.Tx, _ pbft.Op) ([]byte, error) { s.next(tx); return nil, nil }
	s.rules = c
	s.Store = openStore(t, c, s.dir)
	return s
}

func (s *scripted) do(f func(*state.Tx)) error {
	s.block.Seq, s.next = s.block.Seq+1, f
	_, err := result.Decode(s.Execute(&s.block)[0], nil)
	return err
}

// The texts are results, so a change would make replicas diverge.
func TestLimitsFailOnlyTheirOperation(t *testing.T) {
	for text, use := range map[result.Error]func(tx *state.Tx, excess int){
		"state: a key exceeds 4096 bytes":      func(tx *state.Tx, n int) { tx.Set(strings.Repeat("k", state.KeyMax+n), nil) },
		"state: a value exceeds 1048576 bytes": func(tx *state.Tx, n int) { tx.Set("k", make([]byte, state.ValueMax+n)) },
		"state: an event exceeds 65536 bytes":  func(tx *state.Tx, n int) { tx.Emit(make([]byte, state.EventMax+n)) },
		"state: what the operation writes exceeds 16777216 bytes": func(tx *state.Tx, n int) {
			for range 8 {
				tx.Set("w", make([]byte, state.WritesMax/16-129+n))
				tx.Delete("w")
			}
		},
	} {
		s := newScripted(t, state.Config{})
		require.NoError(t, s.do(func(tx *state.Tx) { use(tx, 0) }))
		before := s.Digest()

		require.ErrorIs(t, s.do(func(tx *state.Tx) { use(tx, 1) }), text)
		require.ErrorIs(t, s.do(func(tx *state.Tx) {
			defer func() { _ = recover() }()
			tx.Set("other", nil)
			use(tx, 1)
		}), text)

		var snapshot strings.Builder
		require.NoError(t, errors.Join(s.Snapshot(&snapshot), s.Restore(strings.NewReader(snapshot.String()))))
		require.Equal(t, before, s.Digest())
	}
}

// A function that recovers from a limit can neither write nor keep anything, and still fails with that limit's error.
func TestRecoveredLimitStillEndsTheOperation(t *testing.T) {
	s := newScripted(t, state.Config{})

	err := s.do(func(tx *state.Tx) {
		tx.Set("key", []byte("half"))
		require.Panics(t, func() { tx.Emit(make([]byte, state.EventMax+1)) })
		require.Panics(t, func() { tx.Set("other", nil) })
		tx.Keep()
	})

	require.EqualError(t, err, "state: an event exceeds 65536 bytes")
	require.NoError(t, s.do(func(tx *state.Tx) { require.Nil(t, tx.Get("key")) }))
}

// Any client can send a query or watch from any number, also if the application offers neither.
func TestUnsupportedReadsAreErrors(t *testing.T) {
	s := newScripted(t, state.Config{})

	_, eventErr := s.Event(1)
	_, queryErr := s.Query(pbft.Query{})

	require.ErrorContains(t, eventErr, "not retained")
	require.ErrorContains(t, queryErr, "answers no queries")
	require.ErrorContains(t, s.AdmitWatcher(memberKey(0)), "AdmitWatcher is not set")
}

func TestEventsAreRetainedAsConfigured(t *testing.T) {
	require.NoError(t, newScripted(t, state.Config{}).do(func(tx *state.Tx) {
		emit := func(count, size int) []uint64 {
			for range count {
				tx.Emit(make([]byte, size))
			}
			return slices.Sorted(maps.Keys(maps.Collect(tx.Events(0))))
		}
		require.Len(t, emit(100, 10), 100)
		tx.KeepEvents(3, 100)
		require.Len(t, emit(1, 10), 99, "a lowered retention takes effect gradually")
		require.Equal(t, []uint64{198, 199, 200}, emit(99, 10))
		require.Equal(t, []uint64{201, 202}, emit(2, 50))
		require.Equal(t, []uint64{203}, emit(1, 101))
	}))
}

func TestEachVersionMigratesOnce(t *testing.T) {
	var migrated [][2]uint64
	s := newScripted(t, state.Config{NewestVersion: 2, Migrate: func(tx *state.Tx) error {
		migrated = append(migrated, [2]uint64{uint64(tx.Block()), uint64(tx.Version())})
		return nil
	}})
	for _, s.block.Version = range []uint32{0, 0, 1, 1} {
		require.NoError(t, s.do(func(*state.Tx) {}))
	}
	require.Equal(t, [][2]uint64{{1, 0}, {3, 1}}, migrated)
}

func TestPanicStoresNoPartOfItsBlock(t *testing.T) {
	s := newScripted(t, state.Config{})
	var kept *state.Tx
	require.NoError(t, s.do(func(tx *state.Tx) { kept = tx }))
	require.Panics(t, func() { kept.Set("key", []byte("late")) })
	require.PanicsWithValue(t, "bug", func() { _ = s.do(func(tx *state.Tx) { tx.Set("key", []byte("half")); panic("bug") }) })
	require.NoError(t, s.Close())

	value, err := openStore(t, interpreter, s.dir).Query(pbft.Query{Data: []byte("key")})

	require.NoError(t, err)
	require.Nil(t, value)
}

func TestInvalidConfigIsRefused(t *testing.T) {
	for field, c := range map[string]state.Config{
		"Apply": {}, "OldestVersion": {Apply: interpreter.Apply, OldestVersion: 1}, "CacheBytes": {Apply: interpreter.Apply, CacheBytes: -1},
	} {
		cfg, err := state.Opener(c)(t.TempDir())
		require.ErrorContains(t, err, field)
		require.Zero(t, cfg)
	}
}

// The state is longer than one commit, and than what one of Pebble's iterators reads for a snapshot.
func TestLongStateIsRestored(t *testing.T) {
	s := newScripted(t, state.Config{})
	for i := range 10 {
		require.NoError(t, s.do(func(tx *state.Tx) { tx.Set(strings.Repeat("k", i), make([]byte, state.ValueMax)) }))
	}
	var snapshot strings.Builder
	other := newScripted(t, state.Config{})
	require.NoError(t, errors.Join(s.Snapshot(&snapshot), other.Restore(strings.NewReader(snapshot.String()))))
	require.Equal(t, s.Digest(), other.Digest())
}
