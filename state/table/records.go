package table

import (
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strings"

	"github.com/fxamacker/cbor/v2"
)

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

// depthMax bounds the nesting of a record's type, and so excludes recursive types.
const depthMax = 30

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// survey checks that the values of a type can be stored.
type survey struct {
	// inexact means that a value may come back in another form: a time in UTC, or nil for something empty.
	inexact bool
}

// check returns what is wrong with the type at the end of a path of types.
func (s *survey) check(path []reflect.Type, t reflect.Type) error {
	if len(path) == depthMax || slices.Contains(path, t) {
		return fmt.Errorf("%v contains itself, or is nested too deeply; refer to other records by their keys", t)
	}
	path = append(path, t)
	switch k := t.Kind(); {
	case t == timeType:
		s.inexact = true
		return nil
	case t == reflect.TypeFor[big.Int](), k == reflect.String, k == reflect.Bool, isInteger(k):
		return nil
	case k == reflect.Map && t.Key().Kind() != reflect.String && !isInteger(t.Key().Kind()):
		return fmt.Errorf("the keys of %v are neither strings nor integers", t)
	case k == reflect.Map, k == reflect.Pointer, k == reflect.Slice, k == reflect.Array:
		s.inexact = s.inexact || k != reflect.Array
		return s.check(path, t.Elem())
	case k == reflect.Struct:
		return s.checkFields(path, t)
	}
	return fmt.Errorf("%v cannot be stored deterministically; use integers for amounts, and concrete types", t)
}

func (s *survey) checkFields(path []reflect.Type, t reflect.Type) error {
	var names []string
	for field := range t.Fields() {
		name := storedName(field)
		switch {
		case !field.IsExported() || name == "-":
			return fmt.Errorf("the field %s of %v would not be stored; export it, and do not tag it with \"-\"", field.Name, t)
		case field.Anonymous:
			return fmt.Errorf("%v embeds %s, whose fields could be hidden; give that field a name", t, field.Name)
		case slices.Contains(names, name):
			return fmt.Errorf("%v has two fields with the name %q", t, name)
		}
		names = append(names, name)
		if err := s.check(path, field.Type); err != nil {
			return err
		}
	}
	return nil
}

// storedName returns the name under which package cbor stores a field.
func storedName(field reflect.StructField) string {
	tag := field.Tag.Get("cbor")
	if tag == "" {
		tag = field.Tag.Get("json")
	}
	if name, _, _ := strings.Cut(tag, ","); name != "" {
		return name
	}
	return field.Name
}
