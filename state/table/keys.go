package table

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/google/orderedcode"
)

// An encoded key is a sequence of fields (docs/format.md). Each has one of these tags, and then its ordered code.
const (
	tagNegative = 'i' // sorts before tagNatural
	tagNatural  = 'n'
	tagString   = 's'
	tagBytes    = 'x'

	afterTags = "\xff"
)

var timeType = reflect.TypeFor[time.Time]()

// shapeOf returns a letter for each field in the keys of a type, or false if the type cannot be a key.
func shapeOf(t reflect.Type) (shape string, ok bool) {
	switch k := t.Kind(); {
	case t == timeType:
		return "t", true
	case k == reflect.String:
		return "s", true
	case k == reflect.Bool || isInteger(k):
		return "n", true
	case k == reflect.Array || k == reflect.Slice:
		return "x", t.Elem().Kind() == reflect.Uint8
	case k != reflect.Struct:
		return "", false
	}
	for field := range t.Fields() {
		inner, ok := shapeOf(field.Type)
		if !ok || !field.IsExported() {
			return "", false
		}
		shape += inner
	}
	return shape, shape != ""
}

func isInteger(k reflect.Kind) bool { return reflect.Int <= k && k <= reflect.Uint64 }

func mustShape[K any](name string) string {
	shape, ok := shapeOf(reflect.TypeFor[K]())
	if !ok {
		panic(fmt.Sprintf("table: %s has keys of type %v; use strings, integers, bools, times, bytes, or a struct of such exported fields", name, reflect.TypeFor[K]()))
	}
	return shape
}

// keyBuffer is the length up to which a key is encoded on the stack.
const keyBuffer = 128

// encodeKey encodes a value whose type shapeOf accepts.
func encodeKey(key any) string {
	return string(appendKey(make([]byte, 0, keyBuffer), reflect.ValueOf(key)))
}

func appendKey(b []byte, v reflect.Value) []byte {
	switch k := v.Kind(); {
	case k == reflect.String:
		return appendField(b, tagString, v.String())
	case v.CanUint():
		return appendField(b, tagNatural, v.Uint())
	case v.CanInt():
		return appendInt(b, v.Int())
	case k == reflect.Bool && v.Bool():
		return appendInt(b, 1)
	case k == reflect.Bool:
		return appendInt(b, 0)
	case k == reflect.Array || k == reflect.Slice:
		raw := make([]byte, v.Len())
		for i := range raw {
			raw[i] = byte(v.Index(i).Uint())
		}
		return appendField(b, tagBytes, string(raw))
	case v.Type() == timeType:
		at, _ := reflect.TypeAssert[time.Time](v)
		return appendInt(appendInt(b, at.Unix()), int64(at.Nanosecond()))
	}
	for i := range v.NumField() {
		b = appendKey(b, v.Field(i))
	}
	return b
}

// appendInt encodes a number as an unsigned type would, so that an untyped constant can be the prefix of either.
func appendInt(b []byte, n int64) []byte {
	if n < 0 {
		return appendField(b, tagNegative, n)
	}
	return appendField(b, tagNatural, uint64(n))
}

func appendField(b []byte, tag byte, value any) []byte {
	b, _ = orderedcode.Append(append(b, tag), value) // it supports all types that appendKey passes
	return b
}

// formatKey returns any bytes as a list of fields in printable ASCII, or false if they are no encoded key.
func formatKey(key string) (text string, ok bool) {
	var fields []string
	for key != "" {
		field, rest, err := formatField(key[0], key[1:])
		if err != nil {
			return "", false
		}
		fields, key = append(fields, field), rest
	}
	return "(" + strings.Join(fields, ",") + ")", fields != nil
}

func formatField(tag byte, code string) (text, rest string, err error) {
	switch tag {
	case tagNegative:
		var n int64
		rest, err = orderedcode.Parse(code, &n)
		return strconv.FormatInt(n, 10), rest, err
	case tagNatural:
		var n uint64
		rest, err = orderedcode.Parse(code, &n)
		return strconv.FormatUint(n, 10), rest, err
	case tagString:
		rest, err = orderedcode.Parse(code, &text)
		return strconv.QuoteToASCII(text), rest, err
	case tagBytes:
		rest, err = orderedcode.Parse(code, &text)
		return fmt.Sprintf("0x%x", text), rest, err
	}
	return "", "", fmt.Errorf("unknown tag %d", tag)
}
