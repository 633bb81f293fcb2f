package record

import (
	"bytes"
	"math"
	"math/big"
	"reflect"
	"slices"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// reader decodes any bytes into zero, addressable values. The depth of its calls is that of the type.
type reader struct {
	rest []byte
	old  bool // edition 0 has stored the record
}

func mismatch() *Fault { return &Fault{Err: errStored} }

func mismatchUnless(ok bool) *Fault {
	if ok {
		return nil
	}
	return mismatch()
}

// accept consumes an item of one byte if it comes next.
func (r *reader) accept(item byte) bool {
	if len(r.rest) == 0 || r.rest[0] != item {
		return false
	}
	r.rest = r.rest[1:]
	return true
}

func (r *reader) take(n int) (taken []byte) {
	taken, r.rest = r.rest[:n], r.rest[n:]
	return taken
}

func (r *reader) has(major byte) bool { return len(r.rest) > 0 && r.rest[0]&^numberMask == major }

// head consumes a head, which must have this major type, and returns its number.
func (r *reader) head(major byte) (n uint64, ok bool) {
	if !r.has(major) {
		return 0, false
	}
	low := r.take(1)[0] & numberMask
	if low < follows1 {
		return uint64(low), true
	}
	size := 1 << (low - follows1)
	if low > follows8 || size > len(r.rest) {
		return 0, false
	}
	for _, b := range r.take(size) {
		n = n<<8 | uint64(b)
	}
	return n, true
}

// length is like head for a number of bytes or items, which cannot exceed that of the remaining bytes.
func (r *reader) length(major byte) (int, bool) {
	n, ok := r.head(major)
	if !ok || n > uint64(len(r.rest)) {
		return 0, false
	}
	return int(n), true
}

func (r *reader) text() ([]byte, bool) {
	n, ok := r.length(majorText)
	return r.take(n), ok
}

// delegate has package cbor decode the next item.
func (r *reader) delegate(target any) bool {
	var err error
	r.rest, err = decoder.UnmarshalFirst(r.rest, target)
	return err == nil
}

// whole is like value for all remaining bytes.
func (r *reader) whole(l *layout, v reflect.Value) *Fault {
	if f := r.value(l, v); f != nil {
		return f
	}
	return mismatchUnless(len(r.rest) == 0)
}

func (r *reader) value(l *layout, v reflect.Value) *Fault {
	if l.zeroIsNull() && r.accept(itemNull) {
		return nil
	}
	switch l.kind {
	case kindBool:
		v.SetBool(r.accept(itemTrue))
		return mismatchUnless(v.Bool() || r.accept(itemFalse))
	case kindInteger:
		return mismatchUnless(r.integer(v))
	case kindString:
		text, ok := r.text()
		v.SetString(string(text))
		return mismatchUnless(ok)
	case kindTime:
		text, ok := r.text()
		return mismatchUnless(ok && address[time.Time](v).UnmarshalText(text) == nil)
	case kindBig:
		return mismatchUnless(r.hasNumber() && r.delegate(address[big.Int](v)))
	case kindPointer:
		v.Set(reflect.New(v.Type().Elem()))
		return r.value(l.elem, v.Elem())
	case kindBytes:
		return r.byteList(v)
	case kindList:
		return r.list(l, v)
	case kindMap:
		return r.mapping(l, v)
	}
	return r.structure(l, v)
}

func (r *reader) hasNumber() bool {
	return r.has(majorNatural) || r.has(majorNegative) || len(r.rest) > 0 && (r.rest[0] == tagBig || r.rest[0] == tagNegativeBig)
}

func (r *reader) integer(v reflect.Value) bool {
	if v.CanUint() {
		n, ok := r.head(majorNatural)
		v.SetUint(n)
		return ok && !v.OverflowUint(n)
	}
	major, invert := byte(majorNatural), int64(0)
	if r.has(majorNegative) {
		major, invert = majorNegative, -1
	}
	n, ok := r.head(major)
	signed := int64(n) ^ invert
	v.SetInt(signed)
	return ok && n <= math.MaxInt64 && !v.OverflowInt(signed)
}

// size gives a slice the stored length, or reports whether an array has it.
func (r *reader) size(major byte, v reflect.Value) bool {
	n, ok := r.length(major)
	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), n, n))
	}
	return ok && v.Len() == n
}

func (r *reader) byteList(v reflect.Value) *Fault {
	if !r.size(majorBytes, v) {
		return mismatch()
	}
	copy(v.Bytes(), r.take(v.Len()))
	return nil
}

func (r *reader) list(l *layout, v reflect.Value) *Fault {
	if !r.size(majorArray, v) {
		return mismatch()
	}
	for i := range v.Len() {
		if f := r.value(l.elem, v.Index(i)); f != nil {
			return f
		}
	}
	return nil
}

func (r *reader) mapping(l *layout, v reflect.Value) *Fault {
	n, ok := r.length(majorMap)
	v.Set(reflect.MakeMapWithSize(v.Type(), n))
	key, elem := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	for range n {
		if f := r.value(l.key, key); f != nil {
			return f
		}
		elem.SetZero()
		if f := r.value(l.elem, elem); f != nil {
			return f
		}
		v.SetMapIndex(key, elem)
	}
	return mismatchUnless(ok)
}

// compareName compares the name of the first field with the next stored name. It returns 1 if there is no field. No encoded
// name is the prefix of another, so the length of the stored one does not matter.
func (r *reader) compareName(fields []field) int {
	if len(fields) == 0 {
		return 1
	}
	key := fields[0].key
	return bytes.Compare(key, r.rest[:min(len(key), len(r.rest))])
}

// structure reads a struct. The stored fields are in the order of the layout's, so one pass over both matches them.
//
// An old record may have a field that the application has removed in edition 0, and that one is skipped. But if the record
// also lacks a field that is always stored, the field was probably renamed, and its value must not silently become zero.
func (r *reader) structure(l *layout, v reflect.Value) *Fault {
	n, ok := r.length(majorMap)
	fields, lacks := l.fields, false
	var unknown []byte
	for range n {
		order := r.compareName(fields)
		for ; order < 0; order = r.compareName(fields) {
			lacks, fields = lacks || !fields[0].optional, fields[1:]
		}
		if order == 0 {
			r.take(len(fields[0].key))
			if f := r.value(fields[0].layout, v.Field(fields[0].index)); f != nil {
				return f.in(fields[0].name)
			}
			fields = fields[1:]
			continue
		}
		unknown, ok = r.text()
		if !ok || !r.old || l.hasField(string(unknown)) || !r.delegate(new(cbor.RawMessage)) {
			return mismatch().in(string(unknown))
		}
	}
	if unknown != nil && (lacks || slices.ContainsFunc(fields, func(f field) bool { return !f.optional })) {
		return &Fault{Err: errStored, Field: string(unknown), renamed: true}
	}
	return mismatchUnless(ok)
}
