package record

import (
	"encoding/binary"
	"maps"
	"math"
	"math/big"
	"reflect"
	"slices"
	"time"
)

// A CBOR item begins with a head, whose first byte has the major type in its upper three bits. The other five have a
// number below 24, or say that the number follows in 1, 2, 4 or 8 bytes (RFC 8949, section 3).
const (
	majorNatural = iota << 5
	majorNegative
	majorBytes
	majorText
	majorArray
	majorMap

	follows1, follows2, follows4, follows8 = 24, 25, 26, 27
	numberMask                             = 0x1f

	tagBig, tagNegativeBig        = 0xc2, 0xc3
	itemFalse, itemTrue, itemNull = 0xf4, 0xf5, 0xf6
)

// RFC 3339 covers the times from the first of these up to the second.
var firstTime, endOfTime = time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)

func appendHead(b []byte, major byte, n uint64) []byte {
	switch {
	case n < follows1:
		return append(b, major|byte(n))
	case n <= math.MaxUint8:
		return append(b, major|follows1, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, major|follows2), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, major|follows4), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, major|follows8), n)
}

func appendText(b []byte, text string) []byte {
	return append(appendHead(b, majorText, uint64(len(text))), text...)
}

// appendScalar appends a string, an integer or a bool.
func appendScalar(b []byte, v reflect.Value) []byte {
	switch {
	case v.Kind() == reflect.String:
		return appendText(b, v.String())
	case v.CanUint():
		return appendHead(b, majorNatural, v.Uint())
	case v.CanInt() && v.Int() < 0:
		return appendHead(b, majorNegative, uint64(^v.Int()))
	case v.CanInt():
		return appendHead(b, majorNatural, uint64(v.Int()))
	case v.Bool():
		return append(b, itemTrue)
	}
	return append(b, itemFalse)
}

func appendTime(b []byte, at *time.Time) ([]byte, *Fault) {
	if at.Before(firstTime) || !at.Before(endOfTime) {
		return nil, &Fault{Err: errTime}
	}
	return appendText(b, at.UTC().Format(time.RFC3339Nano)), nil
}

func address[T any](v reflect.Value) *T {
	p, _ := reflect.TypeAssert[*T](v.Addr())
	return p
}

// write appends an addressable value.
func (l *layout) write(b []byte, v reflect.Value) ([]byte, *Fault) {
	if l.zeroIsNull() && l.isZero(v) {
		return append(b, itemNull), nil
	}
	return l.writePresent(b, v)
}

func (l *layout) zeroIsNull() bool { return l.nilable || l.kind == kindTime }

// writePresent is like write, but never writes null. Behind a pointer, that would stand for a nil pointer.
func (l *layout) writePresent(b []byte, v reflect.Value) ([]byte, *Fault) {
	if l.nilable && v.IsNil() {
		return nil, &Fault{Err: errPointer}
	}
	switch l.kind {
	case kindTime:
		return appendTime(b, address[time.Time](v))
	case kindBig:
		return append(b, must(encoder.Marshal(address[big.Int](v)))...), nil
	case kindPointer:
		return l.elem.writePresent(b, v.Elem())
	case kindBytes:
		return append(appendHead(b, majorBytes, uint64(v.Len())), v.Bytes()...), nil
	case kindList:
		return l.writeList(b, v)
	case kindMap:
		return l.writeMap(b, v)
	case kindStruct:
		return l.writeStruct(b, v)
	}
	return appendScalar(b, v), nil
}

func (l *layout) writeList(b []byte, v reflect.Value) (_ []byte, f *Fault) {
	b = appendHead(b, majorArray, uint64(v.Len()))
	for i := range v.Len() {
		if b, f = l.elem.write(b, v.Index(i)); f != nil {
			return nil, f
		}
	}
	return b, nil
}

// writeMap sorts the keys before it looks at a value, so that all replicas meet the same fault first.
func (l *layout) writeMap(b []byte, v reflect.Value) (_ []byte, f *Fault) {
	byKey := make(map[string]reflect.Value, v.Len())
	for entry := v.MapRange(); entry.Next(); {
		byKey[string(appendScalar(nil, entry.Key()))] = entry.Value()
	}
	b = appendHead(b, majorMap, uint64(v.Len()))
	elem := reflect.New(v.Type().Elem()).Elem()
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		elem.Set(byKey[key])
		if b, f = l.elem.write(append(b, key...), elem); f != nil {
			return nil, f
		}
	}
	return b, nil
}

func (l *layout) writeStruct(b []byte, v reflect.Value) (_ []byte, f *Fault) {
	present := make([]*field, 0, 32)
	for i := range l.fields {
		if field := &l.fields[i]; !field.optional || !field.isZero(v.Field(field.index)) {
			present = append(present, field)
		}
	}
	b = appendHead(b, majorMap, uint64(len(present)))
	for _, field := range present {
		if b, f = field.write(append(b, field.key...), v.Field(field.index)); f != nil {
			return nil, f.in(field.name)
		}
	}
	return b, nil
}

// isZero reports whether a value equals the zero value. Unlike reflect.Value.IsZero, it ignores the zone of a time and the
// memory of a big.Int.
func (l *layout) isZero(v reflect.Value) bool {
	switch {
	case l.kind == kindTime:
		return address[time.Time](v).IsZero()
	case l.kind == kindBig:
		return address[big.Int](v).Sign() == 0
	case l.kind == kindStruct:
		return !slices.ContainsFunc(l.fields, func(f field) bool { return !f.isZero(v.Field(f.index)) })
	case l.kind == kindList && !l.nilable:
		for i := range v.Len() {
			if !l.elem.isZero(v.Index(i)) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
}
