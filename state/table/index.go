package table

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/state"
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
	space  space[R]
	table  *space[R]
	key    func(R) string
	unique bool
	where  func(R) bool // nil for all records
	since  uint32
}

// NewIndex declares an index. Its name has the form of a table's, and must be unique in the table. If the table may have
// records already, use [Index.Since].
func NewIndex[K, P, R any](t *Table[P, R], name string, key func(R) K) *Index[K, R] {
	mustName(name)
	name = t.space.name + "." + name
	if slices.ContainsFunc(t.indexes, func(x *index[R]) bool { return x.space.name == name }) {
		panic(fmt.Sprintf("table: the index %s is declared twice", name))
	}
	load := func(v Reader, primary []byte) (R, int) { return t.space.load(v, v.Get(t.space.at(string(primary)))) }
	x := &Index[K, R]{index: index[R]{
		space: space[R]{name: name, shape: mustShape[K](name), load: load}, table: &t.space,
		key: func(r R) string { return encodeKey(key(r)) },
	}}
	x.seal = access.NewSeal(&x.index)
	declared.Store(name, nil)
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

// Since makes the index begin with a version of the rules, and returns it. Call it only in the declaration. The migration
// to that version must call [Index.Build].
func (x *Index[K, R]) Since(version uint32) *Index[K, R] {
	x.index.since = version
	return x
}

// Ready reports whether the index has all records. Until then, reading it ends the operation or query with ErrNotReady,
// and a unique index refuses new keys with that error.
func (x *Index[K, R]) Ready(v Reader) bool { return x.index.ready(v) }

// Get returns the first record with a key, and whether there is one.
func (x *Index[K, R]) Get(v Reader, key K) (r R, ok bool) {
	if !x.index.unique {
		for r := range x.All(v, key) {
			return r, true
		}
		return r, false
	}
	x.requireReady(v)
	primary := v.Get(x.index.space.at(encodeKey(key)))
	if primary != nil {
		r, _ = x.index.space.load(v, primary)
	}
	return r, primary != nil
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
		access.Of(v).Fail(x.index.notReady(v))
	}
}

// notReady returns the error for a call that needs the index too early.
func (x *index[R]) notReady(v Reader) error {
	if o := access.Of(v).Observer(); o != nil && v.Version() >= x.since {
		o.NotReady(x.space.name)
	}
	return in(x.space.name, ErrNotReady)
}

// The state's key with the name of a new index has its progress. That is built, or the binary logarithm of the next step's
// size in one byte, and then the primary key at which it begins.
const built = "built"

// The first step of a build has one record, so that even a small test runs operations between steps. Each further step
// has twice as many, up to these limits. They decide outcomes, and must never change.
const (
	doublingsMax = 10
	stepBytes    = 1 << 20
)

// Build adds some of the existing records to a new index. Unless that completes it, Build sets a deadline with the given
// name. Call it from Config.Migrate in the index's first version, and from Config.Expire for that name.
//
// It fails with ErrDuplicate if two records have the same key in a unique index, and exceeds a limit if a key is too long.
// After you have changed or deleted that record, call it again from an operation or a migration. It then continues.
func (x *Index[K, R]) Build(tx *state.Tx, deadline string) error {
	ix := &x.index
	if tx.Version() < ix.since {
		return in(ix.space.name, ErrNotReady)
	}
	if ix.ready(tx) {
		return nil
	}
	doublings, from := byte(0), ""
	if progress := tx.Get(ix.space.name); len(progress) > 0 {
		doublings, from = progress[0], string(progress[1:])
	}
	count, size := 0, 0
	for key, value := range tx.Range(ix.table.at(from), ix.table.at(afterTags)) {
		primary := key[len(ix.table.at("")):]
		if count == 1<<doublings || size >= stepBytes {
			tx.Set(ix.space.name, append([]byte{min(doublings+1, doublingsMax)}, primary...))
			tx.SetDeadline(deadline, time.Time{})
			return nil
		}
		r, _ := ix.table.load(tx, value)
		if err := ix.add(tx, primary, &r); err != nil {
			return err
		}
		count, size = count+1, size+len(value)
	}
	tx.Set(ix.space.name, []byte(built))
	return nil
}

func (x *index[R]) ready(v Reader) bool { return x.since == 0 || string(v.Get(x.space.name)) == built }

// add indexes a record during a build, unless it has been indexed since the build began.
func (x *index[R]) add(tx *state.Tx, primary string, r *R) error {
	entry := x.entry(primary, r)
	if entry == "" {
		return nil
	}
	switch owner := tx.Get(entry); {
	case owner == nil:
		tx.Set(entry, []byte(primary))
	case string(owner) != primary:
		fields, _ := formatKey(primary)
		return in(x.space.name+", record "+fields, ErrDuplicate)
	}
	return nil
}

// entry returns the state's key for a record, or "" if the record is nil or the index leaves it out.
func (x *index[R]) entry(primary string, r *R) string {
	switch {
	case r == nil || x.where != nil && !x.where(*r):
		return ""
	case x.unique:
		return x.space.at(x.key(*r))
	}
	return x.space.at(x.key(*r) + primary)
}

// move is a change of a record's entry. An empty key means none.
type move struct{ from, to string }

// plan returns how a change of a record changes the index.
func (x *index[R]) plan(tx *state.Tx, primary string, old, r *R) (move, error) {
	if x.since > 0 && tx.Version() < x.since {
		return move{}, nil
	}
	m := move{x.entry(primary, old), x.entry(primary, r)}
	switch {
	case m.from == m.to:
		return move{}, nil
	case !x.unique:
		return m, nil
	case m.to != "" && !x.ready(tx): // a record that the build has not reached may have that key
		return move{}, x.notReady(tx)
	case m.to != "" && tx.Get(m.to) != nil:
		return move{}, in(x.space.name, ErrDuplicate)
	case m.from != "" && string(tx.Get(m.from)) != primary: // the build has given the entry to a duplicate
		m.from = ""
	}
	return m, nil
}

func (m move) apply(tx *state.Tx, primary string) {
	if m.from != "" && len(m.from) <= state.KeyMax { // a record from before the index may have no valid entry
		tx.Delete(m.from)
	}
	if m.to != "" {
		tx.Set(m.to, []byte(primary))
	}
}
