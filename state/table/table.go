package table

import (
	"bytes"
	"fmt"
	"iter"
	"reflect"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/table/internal/record"
)

// These errors become results, so their texts never change. They are wrapped with the name of the table or index.
const (
	ErrDuplicate result.Error = "table: another record has this key"
	ErrNotReady  result.Error = access.ErrNotReady
	ErrCursor    result.Error = "table: the cursor is invalid"

	errPrefix result.Error = "table: the prefix does not match the type of the keys"
)

func in(name string, err error) error { return fmt.Errorf("%w (%s)", err, name) }

// Reader is a *state.View or a *state.Tx. Other implementations are not supported.
type Reader interface {
	// Get is state.View.Get.
	Get(key string) []byte
	// Range is state.View.Range.
	Range(from, to string) iter.Seq2[string, []byte]
	// Version is state.View.Version.
	Version() uint32
}

// Table describes records of type R, which are ordered by a primary key of type K. It is safe for concurrent use once
// its indexes are declared.
type Table[K, R any] struct {
	space   space[R]
	key     func(R) K
	codec   *record.Codec
	indexes []*index[R]
}

// New declares a table. Its name has letters, digits, "_" and "-", and must be unique in the application.
func New[K, R any](name string, key func(R) K) *Table[K, R] {
	mustName(name)
	codec, err := record.New(reflect.TypeFor[R]())
	if err != nil {
		panic(fmt.Sprintf("table: the records of %s: %v", name, err))
	}
	t := &Table[K, R]{key: key, codec: codec}
	t.space = space[R]{name: name, shape: mustShape[K](name), decode: t.decode}
	declared.Store(name, nil)
	return t
}

func mustName(name string) {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	if name == "" || strings.Trim(name, allowed) != "" {
		panic(fmt.Sprintf("table: the name %q must consist of letters, digits, \"_\" and \"-\"", name))
	}
}

// parse decodes a stored record into a zero one. If it does not match its type, parse fills the fields that do.
func (t *Table[K, R]) parse(v Reader, value []byte, r *R) (mismatch error) {
	t.space.used(v)
	if t.codec.DecodeExact(value, r) {
		return nil
	}
	value = bytes.Clone(value) // it may be lent, but Edition reads the state, and a method of the record may keep its bytes
	if fault := t.codec.Decode(access.Of(v).Edition(), value, r); fault != nil {
		t.codec.Salvage(value, r)
		return t.explain(fault)
	}
	return nil
}

func (t *Table[K, R]) decode(v Reader, value []byte, r *R) {
	if mismatch := t.parse(v, value, r); mismatch != nil {
		access.Of(v).Fail(mismatch)
	}
}

func (t *Table[K, R]) explain(f *record.Fault) error {
	if f.Field == "" {
		return in(t.space.name, f.Err)
	}
	return in(fmt.Sprintf("%s, field %+.200q", t.space.name, f.Field), f.Err)
}

// Get returns the record with a key, and whether there is one.
func (t *Table[K, R]) Get(v Reader, key K) (r R, ok bool) {
	t.space.used(v)
	return t.space.get(v, key, nil)
}

// All yields the records in the order of their keys. With a prefix, it yields those whose keys begin with exactly these
// fields. The last argument may be a [Range] for the fields that follow. The loop's body may write, and each step goes to
// the next key that exists at that time.
func (t *Table[K, R]) All(v Reader, prefix ...any) iter.Seq[R] {
	t.space.used(v)
	return t.space.all(v, prefix, nil)
}

// Page returns a part of what [Table.All] yields. It fails with ErrCursor if the cursor is invalid.
func (t *Table[K, R]) Page(v Reader, c Cursor, prefix ...any) (Page[R], error) {
	t.space.used(v)
	return t.space.page(v, c, prefix, nil)
}

// Put stores a record, which replaces any other with its primary key, and updates the indexes. It fails with
// ErrDuplicate if a unique index has the record's key for another record, and with another error if the record would not
// come back equal. After an error, it has written nothing.
func (t *Table[K, R]) Put(tx *state.Tx, r R) error {
	t.space.used(tx)
	value, fault := t.codec.Encode(access.Of(tx).Edition(), &r) // the keys must be computed from r as it will come back
	if fault != nil {
		return refuse(tx, t.explain(fault), 0)
	}
	key := encodeKey(t.key(r))
	if err := t.reindex(tx, key, &r); err != nil {
		tx.Get(t.space.at(key)) // reindex has decoded the stored record, so that counts too
		return refuse(tx, err, len(value))
	}
	tx.Set(t.space.at(key), value)
	return nil
}

// refuse counts a Put that writes nothing as a read, or nothing would end a loop that repeats it.
func refuse(tx *state.Tx, err error, bytes int) error {
	access.Of(tx).CountRead(bytes)
	return err
}

// Delete removes a record and its entries in the indexes, if it exists.
func (t *Table[K, R]) Delete(tx *state.Tx, key K) {
	t.space.used(tx)
	encoded := encodeKey(key)
	_ = t.reindex(tx, encoded, nil) // only a new entry can be refused
	tx.Delete(t.space.at(encoded))
}

// Next returns the next number of the table's sequence, which begins at 1. A number is not used again after its record
// is deleted, but it is if the operation fails.
func (t *Table[K, R]) Next(tx *state.Tx) uint64 {
	t.space.used(tx)
	last, _ := strconv.ParseUint(string(tx.Get(t.space.name)), 10, 64) // 0 at first
	tx.Set(t.space.name, strconv.AppendUint(nil, last+1, 10))
	return last + 1
}
