// Package record encodes the records of package state/table as deterministic CBOR.
//
// Edition 0 leaves that to package cbor, which loses information: it writes a pointer to a zero time as null, omits
// pointers to empty values, cuts or pads arrays, and reads null into any type. It has no options against these. So edition
// 1 walks the few types that a record may have by itself, and calls none of their methods.
//
// A record of edition 1 begins with a mark, and must match its type. One without the mark may have been stored with an
// older type, which edition 0 tolerated. It reads as it did then, unless a field seems to have been renamed.
package record

import (
	"bytes"
	"math"
	"reflect"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"github.com/twothirds-bft/twothirds/state/result"
)

// These errors become results, so their texts never change.
const (
	errTime    result.Error = "table: a time is outside the years 0 to 9999"
	errPointer result.Error = "table: a pointer to a nil pointer, slice or map cannot be stored"
	errStored  result.Error = "table: a stored record does not match its Go type"
)

// Fault says why a record cannot be stored or read.
type Fault struct {
	Err   error
	Field string // the stored names that lead to the value, with dots between them; empty in edition 0

	renamed bool // see reader.structure
}

func (f *Fault) in(field string) *Fault {
	f.Field = strings.TrimSuffix(field+"."+f.Field, ".")
	return f
}

// mark is the tag of self-described CBOR, which other decoders ignore (RFC 8949, section 3.4.6).
const mark = "\xd9\xd9\xf7"

// These options decide the stored bytes, and must never change.
var (
	encoder = must(cbor.EncOptions{
		Sort: cbor.SortCoreDeterministic, IndefLength: cbor.IndefLengthForbidden, Time: cbor.TimeRFC3339NanoUTC,
		BinaryMarshaler: cbor.BinaryMarshalerNone,
	}.EncMode())
	// The decoder accepts all that fits into a value, including strings that are not UTF-8.
	decoder = must(cbor.DecOptions{
		MaxArrayElements: math.MaxInt32, MaxMapPairs: math.MaxInt32, MaxNestedLevels: depthMax + 2, UTF8: cbor.UTF8DecodeInvalid,
		FieldNameMatching: cbor.FieldNameMatchingCaseSensitive, BinaryUnmarshaler: cbor.BinaryUnmarshalerNone,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Codec encodes the records of one type. It is safe for concurrent use.
type Codec struct {
	root       *layout
	hasTime    bool
	hasNilable bool // the type contains a pointer, a slice or a map
	hasMethod  bool // it contains a cbor.Unmarshaler
	hasIntName bool // it contains a field with the option keyasint, whose name only edition 0 stores as a number
}

// New returns the codec of a type, or says why its values cannot be stored.
func New(t reflect.Type) (c *Codec, err error) {
	c = new(Codec)
	c.root, err = c.survey(nil, t)
	return c, err
}

// Encode encodes the record to which r points, and replaces it with the form in which it will come back. It changes nothing
// to which the record refers.
func (c *Codec) Encode(edition int, r any) ([]byte, *Fault) {
	v := reflect.ValueOf(r).Elem()
	if edition == 0 {
		return c.encodeOld(v)
	}
	value, f := c.root.write(append(make([]byte, 0, 256), mark...), v)
	if f != nil || !c.hasTime {
		return value, f
	}
	v.SetZero()
	return value, c.Decode(edition, value, r)
}

func (c *Codec) encodeOld(v reflect.Value) ([]byte, *Fault) {
	value, err := encoder.Marshal(v.Interface())
	if err == nil && (c.hasTime || c.hasNilable) {
		v.SetZero()
		if r := v.Addr().Interface(); !c.DecodeExact(value, r) {
			err = decoder.Unmarshal(value, r)
		}
	}
	if err != nil { // edition 0 has this one result for all causes
		return nil, &Fault{Err: errTime}
	}
	return value, nil
}

// DecodeExact is a fast path of Decode for a value that matches its type exactly, and so reads the same in all editions.
// If it returns false, the record is still zero, and Decode must decide.
func (c *Codec) DecodeExact(value []byte, r any) bool {
	if c.hasMethod || c.hasIntName {
		return false
	}
	v := reflect.ValueOf(r).Elem()
	in := reader{rest: bytes.TrimPrefix(value, []byte(mark))}
	if in.whole(c.root, v) != nil {
		v.SetZero()
		return false
	}
	return true
}

// Decode decodes a value into the zero record to which r points.
func (c *Codec) Decode(edition int, value []byte, r any) *Fault {
	body, marked := bytes.CutPrefix(value, []byte(mark))
	if edition == 0 || !marked && c.hasMethod {
		return decodeOld(value, r)
	}
	v := reflect.ValueOf(r).Elem()
	in := reader{rest: body, old: !marked}
	f := in.whole(c.root, v)
	if f == nil || marked || f.renamed {
		return f
	}
	v.SetZero()
	return decodeOld(value, r)
}

// Salvage follows a Decode that has failed, and also fills the fields after the fault as far as it can.
func (c *Codec) Salvage(value []byte, r any) {
	if !c.hasMethod { // package cbor would pass that method bytes which it has not written
		_ = decodeOld(value, r)
	}
}

func decodeOld(value []byte, r any) *Fault {
	return mismatchUnless(decoder.Unmarshal(value, r) == nil)
}

// Untyped decodes a value of either edition without its type, as package cbor does. It returns nil for other bytes.
func Untyped(value []byte) (r any) {
	if decodeOld(value, &r) != nil {
		return nil
	}
	return r
}
