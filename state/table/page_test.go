package table_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

type box[T any] struct {
	ID    int
	Value T
}

// shelf is a table of 100 boxes with an index, on a store with a cache.
type shelf[T any] struct {
	*store

	boxes    *table.Table[int, box[T]]
	reversed *table.Index[int, box[T]]
}

func newShelf[T any](t *testing.T) shelf[T] {
	boxes := table.New("boxes", func(i box[T]) int { return i.ID })
	reversed := table.NewIndex(boxes, "reversed", func(i box[T]) int { return -i.ID })
	return shelf[T]{open(t, t.TempDir(), state.Config{}), boxes, reversed}
}

// fill gives all boxes a value. The writes stay pending until the next call of Digest.
func (s shelf[T]) fill(t *testing.T, value T) (reversed []box[T]) {
	require.NoError(t, s.do(func(tx *state.Tx) error {
		for id := range 100 {
			reversed = append(reversed, box[T]{id, value})
			require.NoError(t, s.boxes.Put(tx, reversed[id]))
		}
		return nil
	}))
	slices.Reverse(reversed)
	return reversed
}

func (s shelf[T]) page(t *testing.T) (records []box[T]) {
	require.NoError(t, s.read(func(v *state.View) {
		p, err := s.reversed.Page(v, table.Cursor{})
		require.NoError(t, err)
		records = p.Records
	}))
	return records
}

// keeper keeps the bytes from which it is decoded.
type keeper []byte

func (k keeper) MarshalCBOR() ([]byte, error) { return k, nil }

func (k *keeper) UnmarshalCBOR(b []byte) error {
	*k = b
	return nil
}

func TestPageOwnsItsRecords(t *testing.T) {
	checkOwnership(t, []byte{1}, []byte{2})
	checkOwnership(t, keeper{1}, keeper{2})
}

func checkOwnership[T any](t *testing.T, first, second T) {
	s := newShelf[T](t)
	before := s.fill(t, first)
	s.Digest()
	cached := s.page(t)

	after := s.fill(t, second)
	pending := s.page(t)
	s.Digest() // overwrites the cache in place

	require.Equal(t, before, cached)
	require.Equal(t, after, pending)
	require.Equal(t, after, s.page(t))
}

func TestPageAllocatesOnlyForItsScan(t *testing.T) {
	s := newShelf[int](t)
	s.fill(t, 7)
	s.Digest()

	scan := testing.AllocsPerRun(10, func() {
		_ = s.read(func(v *state.View) {
			v.Prefix("boxes.reversed/")(func(string, []byte) bool { return true })
		})
	})
	page := testing.AllocsPerRun(10, func() { s.page(t) })

	require.Less(t, page, scan+50, "the 100 records need no allocations of their own")
}

// countingReader has the unexported methods of a view, but its own Get.
type countingReader struct {
	*state.View

	gets int
}

func (c *countingReader) Get(key string) []byte {
	c.gets++
	return c.View.Get(key)
}

func TestIndexCallsGetOfAnotherReader(t *testing.T) {
	s := newShelf[int](t)
	want := s.fill(t, 7)

	require.NoError(t, s.read(func(v *state.View) {
		own := &countingReader{View: v}
		require.Equal(t, want, slices.Collect(s.reversed.All(own)))
		require.Equal(t, len(want), own.gets)
	}))
}
