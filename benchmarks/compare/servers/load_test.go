package main

import (
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// fakeStore records the keys that are written, and answers every scan with one page.
type fakeStore struct {
	store
	getter
	page []byte

	mu      sync.Mutex
	written []int
}

func (f *fakeStore) about() string  { return "" }
func (f *fakeStore) usage() []usage { return nil }
func (f *fakeStore) Close() error   { return nil }

func (f *fakeStore) dial(context.Context, int) (conn, error) { return f, nil }

func (f *fakeStore) scan(context.Context, string, string) ([]byte, error) { return f.page, nil }

func (f *fakeStore) put(_ context.Context, e entry) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.written = append(f.written, indexOf(e.key()))
	return nil
}

func TestInsertsWriteEachKeyOnceInOneRandomOrder(t *testing.T) {
	o, err := parse([]string{"--loads=1x1/inserts", "--keys=500", "--warm=0s", "--for=1ns"})
	require.NoError(t, err)
	var first, second fakeStore

	for _, f := range []*fakeStore{&first, &second} {
		s := system{&side{store: f, model: newModel(o.keys)}, route{dial: f.dial}}
		r, err := benchmarks.Run(t.Context(), s, o.loads[0].suppliedBy(s.model))
		require.ErrorIs(t, err, errAllSent)
		require.EqualValues(t, o.keys, r.Acknowledged)
	}

	sorted := slices.Sorted(slices.Values(first.written))
	require.Equal(t, first.written, second.written)
	require.NotEqual(t, sorted, first.written)
	require.Len(t, slices.Compact(sorted), o.keys)
}

func TestAMeasuredPageIsCheckedToItsLastByte(t *testing.T) {
	o, err := parse([]string{"--loads=1x1/pages", "--keys=100"})
	require.NoError(t, err)
	var f fakeStore
	for index := range o.keys {
		f.page = append(f.page, newEntry(index, 0)...)
	}
	c := caller{&f, newModel(o.keys)}
	bounds, err := o.loads[0].suppliedBy(c.model).Query(t.Context())
	require.NoError(t, err)

	_, err = c.Read(t.Context(), bounds)
	require.NoError(t, err)
	require.NoError(t, c.model.wrongRead())

	f.page[len(f.page)-1]++
	_, err = c.Read(t.Context(), bounds)
	require.NoError(t, err)
	require.ErrorContains(t, c.model.wrongRead(), "key 00000099")
}
