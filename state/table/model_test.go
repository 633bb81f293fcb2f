package table_test

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

type item struct {
	Key   itemKey
	Code  int8 // unique unless it is 0
	Group string
}

type itemKey struct {
	Owner  string
	Number int64
}

var (
	items   = table.New("items", func(i item) itemKey { return i.Key })
	byCode  = table.NewUnique(items, "code", func(i item) int8 { return i.Code }).Where(func(i item) bool { return i.Code != 0 })
	byGroup = table.NewIndex(items, "group", func(i item) string { return i.Group }).Since(1)

	awkwardTexts   = rapid.SampledFrom([]string{"", "a", "a\x00", "a\x00\x01", "a/", "ab", "\xff", "\xff\xff"})
	awkwardNumbers = rapid.SampledFrom([]int64{-1 << 63, -256, -1, 0, 1, 255, 256, 1<<63 - 1})
)

func byKey(a, b item) int {
	return cmp.Or(cmp.Compare(a.Key.Owner, b.Key.Owner), cmp.Compare(a.Key.Number, b.Key.Number))
}

// model is a table in a map.
type model map[itemKey]item

func (m model) list(match func(item) bool, order func(a, b item) int) []item {
	return slices.DeleteFunc(slices.SortedFunc(maps.Values(m), order), func(i item) bool { return !match(i) })
}

// source is a table or an index.
type source interface {
	Page(v table.Reader, c table.Cursor, prefix ...any) (table.Page[item], error)
}

func requirePages(t *rapid.T, v *state.View, from source, want []item, prefix ...any) {
	c := table.Cursor{Limit: rapid.IntRange(1, 4).Draw(t, "limit"), Descending: rapid.Bool().Draw(t, "descending")}
	if c.Descending {
		slices.Reverse(want)
	}
	for {
		p, err := from.Page(v, c, prefix...)
		require.NoError(t, err)
		n := min(c.Limit, len(want))
		require.Equal(t, append([]item{}, want[:n]...), p.Records)
		want, c.After = want[n:], p.Next
		require.Equal(t, len(want) > 0, p.Next != "")
		if len(want) == 0 {
			return
		}
	}
}

func (m model) compare(t *rapid.T, v *state.View) {
	text := awkwardTexts.Draw(t, "prefix")
	all := m.list(func(item) bool { return true }, byKey)
	require.True(t, slices.Equal(all, slices.Collect(items.All(v))))
	requirePages(t, v, items, all)
	requirePages(t, v, items, m.list(func(i item) bool { return i.Key.Owner == text }, byKey), text)
	requirePages(t, v, byCode, m.list(func(i item) bool { return i.Code != 0 }, func(a, b item) int { return cmp.Compare(a.Code, b.Code) }))
	if byGroup.Ready(v) {
		requirePages(t, v, byGroup, m.list(func(item) bool { return true }, func(a, b item) int { return cmp.Or(cmp.Compare(a.Group, b.Group), byKey(a, b)) }))
		requirePages(t, v, byGroup, m.list(func(i item) bool { return i.Group == text }, byKey), text)
	}
}

func (m model) put(t *rapid.T, s *store, i item) {
	taken := m.list(func(o item) bool { return o.Code == i.Code && o.Code != 0 && o.Key != i.Key }, byKey)
	undone := rapid.IntRange(0, 5).Draw(t, "undone") == 0
	_ = s.do(func(tx *state.Tx) error {
		require.Equal(t, len(taken) > 0, errors.Is(items.Put(tx, i), table.ErrDuplicate)) // after which the operation goes on
		if undone {
			return errors.New("undone")
		}
		return nil
	})
	if len(taken) == 0 && !undone {
		m[i.Key] = i
	}
}

// Some records are stored in Pebble and others pending, and the index of version 1 is built between the operations.
func TestAgreesWithAModel(t *testing.T) {
	building := 0
	rapid.Check(t, func(r *rapid.T) {
		dir := statedb.InMemory
		if rapid.IntRange(0, 4).Draw(r, "storage") == 0 {
			dir = t.TempDir()
		}
		s := open(t, dir, state.Config{NewestVersion: 1, CacheBytes: 1 << 20, Expire: byGroup.Build, Migrate: func(tx *state.Tx) error {
			if tx.Version() == 0 {
				return nil
			}
			return byGroup.Build(tx, "index")
		}})
		defer s.Close()
		m := make(model)
		for step, upgrade := 0, rapid.IntRange(1, 30).Draw(r, "upgrade"); step < 40; step++ {
			key := itemKey{awkwardTexts.Draw(r, "owner"), awkwardNumbers.Draw(r, "number")}
			if old := m.list(func(item) bool { return true }, byKey); len(old) > 0 && rapid.Bool().Draw(r, "existing") {
				key = rapid.SampledFrom(old).Draw(r, "old").Key
			}
			if step == upgrade {
				s.block.Version = 1
			}
			if rapid.IntRange(0, 4).Draw(r, "kind") == 0 {
				require.NoError(r, s.do(func(tx *state.Tx) error { items.Delete(tx, key); return nil }))
				delete(m, key)
			} else {
				m.put(r, s, item{key, rapid.Int8Range(-5, 5).Draw(r, "code"), awkwardTexts.Draw(r, "group")})
			}
			if step%7 == 0 {
				s.Digest() // commits
			}
			require.NoError(r, s.read(func(v *state.View) {
				m.compare(r, v)
				if v.Version() == 1 && !byGroup.Ready(v) {
					building++
				}
			}))
		}
		require.NoError(r, s.read(func(v *state.View) { require.True(r, byGroup.Ready(v)) }))
	})
	require.Positive(t, building)
}

// A duplicate among old records ends the build of a unique index, which continues once that record has changed.
func TestNewUniqueIndex(t *testing.T) {
	type user struct{ ID, Mail int }
	users := table.New("users", func(u user) int { return u.ID })
	byMail := table.NewUnique(users, "mail", func(u user) int { return u.Mail }).Since(1)
	s := open(t, statedb.InMemory, state.Config{NewestVersion: 1, Expire: func(*state.Tx, string) error { return nil }})
	put := func(u user) error { return s.do(func(tx *state.Tx) error { return users.Put(tx, u) }) }
	build := func() error { return s.do(func(tx *state.Tx) error { return byMail.Build(tx, "index") }) }
	for _, u := range []user{{1, 10}, {2, 10}, {3, 30}} {
		require.NoError(t, put(u))
	}
	require.EqualError(t, build(), "table: the index is not built yet (users.mail)")
	s.block.Version = 1

	require.NoError(t, build())
	require.EqualError(t, put(user{4, 30}), "table: the index is not built yet (users.mail)")
	require.EqualError(t, build(), "table: another record has this key (users.mail, record (2))")
	require.NoError(t, s.do(func(tx *state.Tx) error { users.Delete(tx, 2); return nil }))
	require.NoError(t, build())

	require.NoError(t, s.read(func(v *state.View) { require.Equal(t, []user{{1, 10}, {3, 30}}, slices.Collect(byMail.All(v))) }))
	require.ErrorContains(t, put(user{4, 30}), table.ErrDuplicate.Error())
}
