package table

import (
	"iter"
	"reflect"
	"strings"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// Range selects the keys from one bound up to another, as the last argument of All or Page:
//
//	byDate.Page(v, cursor, seller, table.Range{From: monday, To: friday})
//
// A bound is the field of the key that follows the prefix, or a struct of several such fields. Keys that continue with From
// are included, and those that continue with To are excluded, in either direction. A bound may also be a pointer to such a
// value. Nil, a nil pointer or a nil slice leaves that end open. If From is not below To, the range is empty.
type Range struct{ From, To any }

// space is the entries of a table or an index.
type space[R any] struct {
	name   string
	shape  string // of the keys
	target string // the prefix of the records' keys if the values here are primary keys, and otherwise empty
	decode func(v Reader, stored []byte, r *R)
}

// guard ends a read that must not use the entry with a key. It is nil if all entries may be used.
type guard func(key string)

func (g guard) check(key string) {
	if g != nil {
		g(key)
	}
}

// at returns the state's key for an encoded key.
func (s *space[R]) at(key string) string { return s.name + "/" + key }

// encode returns the state's key for a typed key and further encoded fields.
func (s *space[R]) encode(key any, suffix string) string {
	encoded := appendKey(make([]byte, 0, keyBuffer), reflect.ValueOf(key))
	return s.name + "/" + string(encoded) + suffix
}

// stored lends the encoded record for the value of an entry, until the state is read or written again.
func (s *space[R]) stored(v Reader, value []byte) []byte {
	if s.target == "" {
		return value
	}
	switch v.(type) {
	case *state.View, *state.Tx: // any other Reader may have its own Get
		return access.Of(v).Lend(s.target, value)
	}
	return v.Get(s.target + string(value))
}

// load returns the record for the value of an entry.
func (s *space[R]) load(v Reader, value []byte) (r R) {
	s.decode(v, s.stored(v, value), &r)
	return r
}

// get returns the record of the entry with exactly this key, and whether there is one.
func (s *space[R]) get(v Reader, key any, g guard) (r R, ok bool) {
	encoded := s.encode(key, "")
	g.check(encoded)
	value := v.Get(encoded)
	if value == nil {
		return r, false
	}
	return s.load(v, value), true
}

// used tells package statetest that the rules use the table with this space.
func (s *space[R]) used(v Reader) {
	if o := access.Of(v).Observer(); o != nil {
		o.Used(s.name, s)
	}
}

// span is the state's keys with from <= key < to. Both bounds begin with the prefix.
type span struct{ prefix, from, to string }

// span returns the keys that the arguments of All or Page select.
func (s *space[R]) span(v Reader, args []any) span {
	prefix, shape := s.at(""), s.shape
	var bounds Range
	for i, arg := range args {
		if r, ok := arg.(Range); ok && i == len(args)-1 {
			bounds = r
			break
		}
		prefix, shape = s.extend(v, prefix, shape, arg)
	}
	keys := span{prefix, prefix, prefix + afterTags}
	if from := pointee(bounds.From); from != nil {
		keys.from, _ = s.extend(v, prefix, shape, from)
	}
	if to := pointee(bounds.To); to != nil {
		keys.to, _ = s.extend(v, prefix, shape, to)
	}
	return keys
}

// pointee lets an optional field of a query be a bound.
func pointee(bound any) any {
	switch v := reflect.ValueOf(bound); {
	case (v.Kind() == reflect.Pointer || v.Kind() == reflect.Slice) && v.IsNil():
		return nil
	case v.Kind() == reflect.Pointer:
		return v.Elem().Interface()
	default:
		return bound
	}
}

// extend appends fields to a key whose missing fields have a shape. It also returns the shape of those that are still missing.
func (s *space[R]) extend(v Reader, key, missing string, fields any) (longer, rest string) {
	shape, ok := "", false
	if fields != nil {
		shape, ok = shapeOf(reflect.TypeOf(fields))
	}
	if !ok || !strings.HasPrefix(missing, shape) {
		if o := access.Of(v).Observer(); o != nil {
			o.Mistyped(s.name, fields)
		}
		access.Of(v).Fail(in(s.name, errPrefix))
	}
	return key + encodeKey(fields), missing[len(shape):]
}

func (s span) entries(v Reader, descending bool) iter.Seq2[string, []byte] {
	switch {
	case s.from >= s.to:
		return func(func(string, []byte) bool) { access.Of(v).CountRead(0) }
	case descending:
		return access.Of(v).Descend(s.from, s.to)
	}
	return v.Range(s.from, s.to)
}

func (s *space[R]) all(v Reader, prefix []any, g guard) iter.Seq[R] {
	keys := s.span(v, prefix)
	return func(yield func(R) bool) {
		meet := s.watchLoop(v)
		for key, value := range keys.entries(v, false) {
			g.check(key)
			meet(value)
			if !yield(s.load(v, value)) {
				return
			}
		}
	}
}

// watchLoop returns a function for the value of each entry in one loop. It tells package statetest if an index yields a
// record for the second time.
func (s *space[R]) watchLoop(v Reader) func(value []byte) {
	o := access.Of(v).Observer()
	tableName, _, isIndex := strings.Cut(s.name, ".")
	if o == nil || !isIndex {
		return func([]byte) {}
	}
	met := make(map[string]int)
	return func(primary []byte) {
		met[string(primary)]++
		if met[string(primary)] == 2 {
			fields, _ := formatKey(string(primary))
			o.MetTwice(s.name, tableName+fields)
		}
	}
}
