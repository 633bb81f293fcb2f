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

// NewIndex declares an index. Its name has the form of a table's, and must be unique in the table. An index that is added
// to a table with records needs [Index.Since]. In a cluster that was founded at level 4, a replica stops if it finds that
// one of the table's first records lacks its entry.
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
//
// From edition 2 on, if all skipped records are duplicates, a read fails only when it reaches one of their keys. A deadline
// never gets ErrNotReady from a read or a write, but runs again later.
func (x *Index[K, R]) Ready(v Reader) bool {
	if v.Version() >= x.index.since { // a release without the index does not ask
		access.Of(v).CountRead(0)
	}
	return x.index.use(v).ready()
}

// use returns the progress of an index that the rules ask for.
func (x *index[R]) use(v Reader) progress {
	x.table.used(v)
	p := x.progress(v)
	if !p.ready() {
		access.Of(v).Notice(x)
	}
	return p
}

// Get returns the first record with a key, and whether there is one.
func (x *Index[K, R]) Get(v Reader, key K) (r R, ok bool) {
	if !x.index.unique {
		for r := range x.All(v, key) {
			return r, true
		}
		return r, false
	}
	return x.index.space.get(v, key, x.index.beginRead(v))
}

// All is like [Table.All] in the order of the index. A record that the loop's body moves ahead is yielded again.
//
// To avoid that, loop over slices.Collect of the sequence.
func (x *Index[K, R]) All(v Reader, prefix ...any) iter.Seq[R] {
	return x.index.space.all(v, prefix, x.index.beginRead(v))
}

// Page is like [Table.Page] in the order of the index.
func (x *Index[K, R]) Page(v Reader, c Cursor, prefix ...any) (Page[R], error) {
	return x.index.space.page(v, c, prefix, x.index.beginRead(v))
}

// beginRead ends the call if any read of the index could be wrong. Each duplicate has the key of an entry, so a read that
// meets no such entry is right. An unfit record could belong anywhere.
func (x *index[R]) beginRead(v Reader) guard {
	p := x.use(v)
	if p.ready() {
		return nil
	}
	store := access.Of(v)
	if p.phase != scanned || store.Edition() < 2 || x.hasSkipped(v, unfit) {
		store.Fail(x.notReady(v))
	}
	return func(entry string) {
		if x.hasSkipped(v, entry) {
			store.Fail(x.notReady(v))
		}
	}
}

// notReady returns the error for a call that needs the index. It does not return if the call can run again later.
func (x *index[R]) notReady(v Reader) error {
	err := in(x.space.name, ErrNotReady)
	if access.Of(v).Edition() >= 2 && x.progress(v).phase == scanned { // waiting would not help
		err = in(x.space.name+" is blocked by skipped records", ErrNotReady)
	}
	access.Of(v).Need(x, err)
	x.reportNotReady(v)
	return err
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
