package table

import (
	"fmt"
	"iter"
	"slices"

	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// Index orders the records of a table by another key, of type K, and then by their primary keys. The table maintains it.
type Index[K, R any] struct {
	seal

	index index[R]
}

// seal implements state.Index.
type seal = access.Seal

// index is an Index without the type of its keys. The value of each entry is the primary key.
type index[R any] struct {
	space   space[R]
	skipped space[R]
	key     func(R) any
	unique  bool
	where   func(R) bool // nil for all records
	since   uint32

	// These are parts of the Table, whose type has another parameter.
	table    *space[R]
	parse    func(v Reader, value []byte, r *R) (mismatch error)
	siblings *[]*index[R]
}

// NewIndex declares an index. Its name has the form of a table's, and must be unique in the table. If the table may have
// records already, use [Index.Since].
func NewIndex[K, P, R any](t *Table[P, R], name string, key func(R) K) *Index[K, R] {
	mustName(name)
	name = t.space.name + "." + name
	if slices.ContainsFunc(t.indexes, func(x *index[R]) bool { return x.space.name == name }) {
		panic(fmt.Sprintf("table: the index %s is declared twice", name))
	}
	x := &Index[K, R]{index: index[R]{
		space: space[R]{name: name, shape: mustShape[K](name), target: t.space.at(""), decode: t.decode},
		table: &t.space, parse: t.parse, siblings: &t.indexes,
		key: func(r R) any { return key(r) },
	}}
	x.index.skipped = space[R]{name: name + ".skipped", target: t.space.at(""), decode: x.index.decodeSkipped}
	x.seal = access.NewSeal(&x.index)
	declared.Store(name, nil)
	declared.Store(x.index.skipped.name, nil)
	t.indexes = append(t.indexes, &x.index)
	return x
}

// NewUnique is like [NewIndex] for an index in which no two records have the same key.
func NewUnique[K, P, R any](t *Table[P, R], name string, key func(R) K) *Index[K, R] {
	x := NewIndex(t, name, key)
	x.index.unique = true
	return x
}

// Where limits the index to the records that match, and returns it. Call it only in the declaration.
func (x *Index[K, R]) Where(match func(R) bool) *Index[K, R] {
	x.index.where = match
	return x
}

// Since makes the index begin with a version of the rules, and returns it. Call it only in the declaration. List the index
// in state.Config.Indexes, so that the store builds it. In edition 0, call [Index.Build] instead.
func (x *Index[K, R]) Since(version uint32) *Index[K, R] {
	x.index.since = version
	return x
}

// Ready reports whether the index has all records. Until then, reading it ends the operation or query with ErrNotReady.
// A unique index also refuses new keys with that error while the existing records are scanned. If the scan has
// [Index.Skipped] some, the index is ready once they are corrected.
func (x *Index[K, R]) Ready(v Reader) bool {
	x.index.table.used(v)
	ready := x.index.progress(v).ready()
	if !ready {
		access.Of(v).Notice(&x.index)
	}
	return ready
}

// Get returns the first record with a key, and whether there is one.
func (x *Index[K, R]) Get(v Reader, key K) (r R, ok bool) {
	if !x.index.unique {
		for r := range x.All(v, key) {
			return r, true
		}
		return r, false
	}
	x.requireReady(v)
	return x.index.space.get(v, key)
}

// All is like [Table.All] in the order of the index. A record that the loop's body moves ahead is yielded again.
func (x *Index[K, R]) All(v Reader, prefix ...any) iter.Seq[R] {
	x.requireReady(v)
	return x.index.space.all(v, prefix)
}

// Page is like [Table.Page] in the order of the index.
func (x *Index[K, R]) Page(v Reader, c Cursor, prefix ...any) (Page[R], error) {
	x.requireReady(v)
	return x.index.space.page(v, c, prefix)
}

func (x *Index[K, R]) requireReady(v Reader) {
	if !x.Ready(v) {
		x.index.reportNotReady(v)
		access.Of(v).Fail(in(x.index.space.name, ErrNotReady))
	}
}

// reportNotReady tells package statetest that a call needs the index.
func (x *index[R]) reportNotReady(v Reader) {
	if o := access.Of(v).Observer(); o != nil && v.Version() >= x.since {
		o.NotReady(x.space.name)
	}
}

// entry returns the state's key for a record, or "" if the record is nil or the index leaves it out.
func (x *index[R]) entry(primary string, r *R) string {
	switch {
	case r == nil || x.where != nil && !x.where(*r):
		return ""
	case x.unique:
		return x.space.encode(x.key(*r), "")
	}
	return x.space.encode(x.key(*r), primary)
}
