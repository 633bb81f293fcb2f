package table_test

import (
	"encoding/base64"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	"github.com/twothirds-bft/twothirds/state/table"
)

type cell struct{ X, Y, Z int }

var cells = table.New("cells", func(c cell) cell { return c })

// cube stores all cells with coordinates from -1 to 1.
func cube(t *testing.T) (s *store, all []cell) {
	s = inMemory(t)
	for i := range 27 {
		all = append(all, cell{i/9 - 1, i/3%3 - 1, i%3 - 1})
		require.NoError(t, s.do(func(tx *state.Tx) error { return cells.Put(tx, all[i]) }))
	}
	return s, all
}

func cellsInPages(t *testing.T, v *state.View, c table.Cursor, prefix ...any) (all []cell) {
	for {
		p, err := cells.Page(v, c, prefix...)
		require.NoError(t, err)
		all, c.After = append(all, p.Records...), p.Next
		if p.Next == "" {
			return all
		}
	}
}

func TestRanges(t *testing.T) {
	s, all := cube(t)
	type pair struct{ Y, Z int }
	for bounds, want := range map[table.Range][]cell{
		{}: all[9:18], {From: 0}: all[12:18], {To: 0}: all[9:12], {From: 0, To: 1}: all[12:15], {From: -9, To: 9}: all[9:18],
		{From: pair{-1, 1}, To: pair{1, 0}}: all[11:16], {From: 0, To: pair{0, 1}}: all[12:14], {From: 0, To: 0}: nil, {From: 1, To: -1}: nil,
	} {
		require.NoError(t, s.read(func(v *state.View) {
			require.Equal(t, want, slices.Collect(cells.All(v, 0, bounds)), bounds)
			require.Equal(t, want, cellsInPages(t, v, table.Cursor{Limit: 2}, 0, bounds), bounds)
			backwards := cellsInPages(t, v, table.Cursor{Limit: 2, Descending: true}, 0, bounds)
			slices.Reverse(backwards)
			require.Equal(t, want, backwards, bounds)

			for _, hostile := range []string{"\x00", "i", "n", "n\x00", "n\x01\x01n\x00", "z", "\xff\xff"} {
				after := base64.RawURLEncoding.EncodeToString([]byte(hostile))
				require.Subset(t, want, cellsInPages(t, v, table.Cursor{After: after}, 0, bounds))
				require.Subset(t, want, cellsInPages(t, v, table.Cursor{After: after, Descending: true}, 0, bounds))
			}
		}))
	}
}

// Clients keep cursors. Each has the fields that follow the prefix.
func TestCursorIsPinned(t *testing.T) {
	s, all := cube(t)
	c := table.Cursor{After: base64.RawURLEncoding.EncodeToString([]byte("n\x00n\x00"))}
	require.NoError(t, s.read(func(v *state.View) {
		require.Equal(t, all[14:18], cellsInPages(t, v, c, 0))
		require.Equal(t, all[14:15], cellsInPages(t, v, c, 0, table.Range{From: 0, To: 1}))
	}))
}

func TestNilBytesLeaveAnEndOpen(t *testing.T) {
	type blob struct{ Key []byte }
	blobs := table.New("blobs", func(b blob) []byte { return b.Key })
	s := inMemory(t)
	require.NoError(t, s.do(func(tx *state.Tx) error { return blobs.Put(tx, blob{[]byte("a")}) }))

	require.NoError(t, s.read(func(v *state.View) {
		require.Len(t, slices.Collect(blobs.All(v, table.Range{To: []byte(nil)})), 1)
		require.Empty(t, slices.Collect(blobs.All(v, table.Range{To: []byte{}})))
	}))
}

func TestBoundsMayBePointers(t *testing.T) {
	s, _ := cube(t)
	require.NoError(t, s.read(func(v *state.View) {
		want := cellsInPages(t, v, table.Cursor{}, table.Range{From: 1})
		require.NotEmpty(t, want)
		require.Equal(t, want, cellsInPages(t, v, table.Cursor{}, table.Range{From: new(1), To: (*int)(nil)}))
	}))
}

func TestUnfitRanges(t *testing.T) {
	s := inMemory(t)
	for _, prefix := range [][]any{{table.Range{}, 1}, {table.Range{From: "a"}}, {1, table.Range{To: cell{}}}, {cell{}, table.Range{To: 1}}} {
		require.ErrorContains(t, s.read(func(v *state.View) { cells.All(v, prefix...) }), "the prefix does not match")
	}
}

type usage struct {
	access.Observer

	declarations map[any]string
	twice        []string
}

func (u *usage) Used(name string, declaration any) { u.declarations[declaration] = name }
func (*usage) LookedUp(string, bool)               {}
func (*usage) Building(access.Index, string)       {}
func (u *usage) MetTwice(index, record string)     { u.twice = append(u.twice, index+" "+record) }

func watchUsage(s *store) *usage {
	u := &usage{declarations: make(map[any]string)}
	inner, _ := extension.As[access.Store[*state.View]](s.Store)
	inner.Observe(u)
	return u
}

func TestObserverSeesEachUse(t *testing.T) {
	s := inMemory(t)
	for i, use := range []func(*state.Tx){
		func(tx *state.Tx) { cells.Get(tx, cell{}) },
		func(tx *state.Tx) { cells.All(tx) },
		func(tx *state.Tx) { _, _ = cells.Page(tx, table.Cursor{}) },
		func(tx *state.Tx) { cells.Next(tx) },
		func(tx *state.Tx) { byHour.Get(tx, 0) },
		func(tx *state.Tx) { cells.Delete(tx, cell{}) },
		func(tx *state.Tx) { _ = cells.Put(tx, cell{}) },
	} {
		u := watchUsage(s)
		require.NoError(t, s.do(func(tx *state.Tx) error {
			use(tx)
			return nil
		}))
		require.Len(t, u.declarations, 1, i)
	}
}

func TestObserverSeesRecordTwice(t *testing.T) {
	rising := table.New("rising", func(c cell) int { return c.X })
	byHeight := table.NewIndex(rising, "height", func(c cell) int { return c.Y })
	s := inMemory(t)
	u := watchUsage(s)

	require.NoError(t, s.do(func(tx *state.Tx) error {
		require.NoError(t, rising.Put(tx, cell{X: 7}))
		low := byHeight.All(tx, table.Range{To: 5})
		require.Len(t, slices.AppendSeq(slices.Collect(low), low), 2)
		require.Empty(t, u.twice)
		for c := range low {
			c.Y++
			require.NoError(t, rising.Put(tx, c))
		}
		return nil
	}))

	require.Equal(t, []string{"rising.height rising(7)"}, u.twice)
	require.Len(t, u.declarations, 1)
}
