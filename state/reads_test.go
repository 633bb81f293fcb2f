package state_test

import (
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

func adopting(edition int) func(*state.Tx) error {
	return func(tx *state.Tx) error {
		tx.AdoptEdition(edition)
		return nil
	}
}

func exhaust[K, V any](seq iter.Seq2[K, V]) { seq(func(K, V) bool { return true }) }

// readsOf returns the entries and the bytes that an operation is counted for.
func (h *hall) readsOf(f func(*state.Tx)) (read [2]int64) {
	storeprobe.Of(h.Store).OnCharge(func(c storeprobe.Charge) { read = [2]int64{c.ReadEntries, c.ReadBytes} })
	h.must(f)
	return read
}

// These counts decide outcomes (spec X22), and edition 2 is frozen. Never update them.
func TestFormatOfEdition2Reads(t *testing.T) {
	h := newHall(t, 2, 3, true)
	require.Zero(t, h.readsOf(func(tx *state.Tx) {
		tx.Set("key", []byte("value"))
		tx.Emit([]byte("event"))
		tx.SetDeadline("name", tx.Now().Add(time.Hour))
		require.NoError(t, h.seats.Put(tx, int(tx.Version())))
		h.byPlace.Ready(tx)
	}), "a release that adds the index or a test of the version would count otherwise")
	h.nextVersion()
	h.settle()

	for name, c := range map[string]struct {
		entries, bytes int64
		read           func(*state.Tx)
	}{
		"Get":                 {1, 8, func(tx *state.Tx) { tx.Get("key") }},
		"an absent key":       {1, 2, func(tx *state.Tx) { tx.Get("no") }},
		"Prefix":              {2, 8, func(tx *state.Tx) { exhaust(tx.Prefix("k")) }},
		"an empty range":      {1, 0, func(tx *state.Tx) { exhaust(tx.Range("b", "a")) }},
		"Events":              {2, 21, func(tx *state.Tx) { exhaust(tx.Events(0)) }},
		"LastEvent":           {1, 0, func(tx *state.Tx) { tx.LastEvent() }},
		"Deadline":            {1, 4, func(tx *state.Tx) { tx.Deadline("name") }},
		"Deadlines":           {2, 4, func(tx *state.Tx) { exhaust(tx.Deadlines(time.Time{})) }},
		"SetAside":            {1, 0, func(tx *state.Tx) { exhaust(tx.SetAside("")) }},
		"an absent deadline":  {1, 2, func(tx *state.Tx) { tx.CancelDeadline("no") }},
		"a record":            {1, 13, func(tx *state.Tx) { h.seats.Get(tx, 1) }},
		"through an index":    {2, 31, func(tx *state.Tx) { h.byPlace.Get(tx, 1) }},
		"a descending page":   {3, 26, func(tx *state.Tx) { _, _ = h.seats.Page(tx, table.Cursor{Limit: 1, Descending: true}) }},
		"no records":          {1, 0, func(tx *state.Tx) { _ = slices.Collect(h.seats.All(tx, table.Range{From: 2, To: 1})) }},
		"Ready":               {1, 0, func(tx *state.Tx) { h.byPlace.Ready(tx) }},
		"Build":               {1, 0, func(tx *state.Tx) { _ = h.byPlace.Build(tx, "build") }},
		"a Put that succeeds": {0, 0, func(tx *state.Tx) { _ = h.seats.Put(tx, 1) }},
		"a Put that fails":    {2, 19, func(tx *state.Tx) { _ = h.seats.Put(tx, places) }},
	} {
		require.Equal(t, [2]int64{c.entries, c.bytes}, h.readsOf(c.read), name)
	}
}

func TestReadLimitFailsOnlyItsOperation(t *testing.T) {
	longtest.Slow(t)
	for size, most := range map[int]int{0: state.ReadEntriesMax, state.ValueMax: state.ReadBytesMax / state.ValueMax} {
		read := func(edition, times int) error {
			return newScripted(t, state.Config{Migrate: adopting(edition)}).do(func(tx *state.Tx) {
				defer func() { _ = recover() }()
				tx.Set("", make([]byte, size))
				for range times {
					tx.Get("")
				}
			})
		}

		require.NoError(t, read(2, most))
		require.EqualError(t, read(2, most+1), readLimitText)
		require.NoError(t, read(1, most+1))
	}
}

func TestRecursionEndsBeforeItsIteratorsFillTheMemory(t *testing.T) {
	longtest.Slow(t)
	for edition, want := range map[int][2]int{1: {10_001, 10_000}, 2: {1000, 1000}} {
		var depths [2]int // of the operation and the query
		var walk func(v *state.View, depth *int)
		walk = func(v *state.View, depth *int) {
			for range v.Prefix("") {
				*depth++
				if *depth <= 10_000 {
					walk(v, depth)
				}
			}
		}
		s := newScripted(t, state.Config{Migrate: adopting(edition), Query: func(v *state.View, _ pbft.Query) ([]byte, error) {
			walk(v, &depths[1])
			return nil, nil
		}})
		require.NoError(t, s.do(func(tx *state.Tx) { tx.Set("cycle", nil) }))

		_ = s.do(func(tx *state.Tx) {
			exhaust(tx.Prefix("")) // a loop that has ended does not count
			walk(&tx.View, &depths[0])
		})
		_, err := s.Query(pbft.Query{Client: memberKey(0)})

		require.ErrorContains(t, err, "nested loops")
		require.Equal(t, want, depths)
	}
}

func TestReadLimitOfAMigration(t *testing.T) {
	for _, first := range []int{0, 2} {
		s := newScripted(t, state.Config{NewestVersion: 1, Migrate: func(tx *state.Tx) error {
			if tx.Version() == 0 {
				return adopting(first)(tx)
			}
			tx.AdoptEdition(2)
			readEndlessly(&tx.View)
			return nil
		}})
		require.NoError(t, s.do(func(*state.Tx) {}))

		s.block.Version = 1

		require.NoError(t, s.do(func(tx *state.Tx) { require.Zero(t, tx.Version()) }))
	}
}

func TestDeadlinesOfABlockShareTheirReads(t *testing.T) {
	for edition, want := range map[int]int{1: 3, 2: 2} {
		h := newHall(t, edition, 0, true)
		h.onExpire = func(tx *state.Tx, _ string) error {
			for range state.ReadEntriesMax * 3 / 5 {
				tx.Get("")
			}
			return nil
		}

		h.set("hard 1", "hard 2", "hard 3")

		require.Len(t, h.ran(), want)
		h.settle()
		require.Len(t, h.ran(), 3)
	}
}

func TestReadLimitsOfHooks(t *testing.T) {
	longtest.Slow(t)
	for edition, limit := range map[int]int{1: 100 * state.ReadEntriesMax, 2: state.ReadEntriesMax} {
		count := 0
		read := func(v *state.View) error {
			for ; count < limit+9; count++ {
				v.Get("")
			}
			return nil
		}
		s := newScripted(t, state.Config{
			Migrate:      adopting(edition),
			Query:        func(v *state.View, _ pbft.Query) ([]byte, error) { return nil, read(v) },
			AdmitWatcher: func(v *state.View, _ message.PublicKey) error { return read(v) },
			Expect: func(v *state.View, _ pbft.Op) *state.Signature {
				_ = read(v)
				return nil
			},
		})
		s.block.Ops = make([]pbft.Op, 3)
		require.NoError(t, s.do(func(*state.Tx) {}))
		require.Equal(t, state.ReadEntriesMax, count, "the predictions of a block")

		count = 0
		_, err := s.Query(pbft.Query{Client: memberKey(0)})
		require.ErrorContains(t, err, "what the call reads exceeds")
		require.Equal(t, limit, count)
		if edition < 2 {
			continue // each further call would take seconds
		}

		count = 0
		require.EqualError(t, s.AdmitWatcher(memberKey(0)), readLimitText)

		count = 0
		_, err = s.Query(pbft.Query{})
		require.NoError(t, err, "a program reads its own store")
	}
}
