package record

import (
	"bytes"
	"cmp"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// depthMax bounds the nesting of a record's type, and so excludes recursive types.
const depthMax = 30

// kind says how the values of a type are stored.
type kind int

const (
	kindBool kind = iota
	kindInteger
	kindString
	kindTime
	kindBig
	kindPointer
	kindBytes // an array or a slice of bytes
	kindList  // any other array or slice
	kindMap
	kindStruct
)

// layout describes a type within a record.
type layout struct {
	kind      kind
	nilable   bool
	key, elem *layout
	fields    []field // in the order of their keys
}

type field struct {
	*layout

	index    int
	name     string
	key      []byte // the encoded name
	optional bool   // it is left out if it is zero
}

func (l *layout) hasField(name string) bool {
	return slices.ContainsFunc(l.fields, func(f field) bool { return f.name == name })
}

func isInteger(t reflect.Type) bool { return reflect.Int <= t.Kind() && t.Kind() <= reflect.Uint64 }

// survey returns the layout of the type at the end of a path of types, or what is wrong with it.
func (c *Codec) survey(path []reflect.Type, t reflect.Type) (*layout, error) {
	if len(path) == depthMax || slices.Contains(path, t) {
		return nil, fmt.Errorf("%v contains itself, or is nested too deeply; refer to other records by their keys", t)
	}
	path = append(path, t)
	c.hasMethod = c.hasMethod || reflect.PointerTo(t).Implements(reflect.TypeFor[cbor.Unmarshaler]())
	switch k := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		c.hasTime = true
		return &layout{kind: kindTime}, nil
	case t == reflect.TypeFor[big.Int]():
		return &layout{kind: kindBig}, nil
	case k == reflect.String:
		return &layout{kind: kindString}, nil
	case k == reflect.Bool:
		return &layout{kind: kindBool}, nil
	case isInteger(t):
		return &layout{kind: kindInteger}, nil
	case k == reflect.Map && t.Key().Kind() != reflect.String && !isInteger(t.Key()):
		return nil, fmt.Errorf("the keys of %v are neither strings nor integers", t)
	case k == reflect.Map, k == reflect.Pointer, k == reflect.Slice, k == reflect.Array:
		return c.surveyContainer(path, t)
	case k == reflect.Struct:
		return c.surveyStruct(path, t)
	}
	return nil, fmt.Errorf("%v cannot be stored deterministically; use integers for amounts, and concrete types", t)
}

func (c *Codec) surveyContainer(path []reflect.Type, t reflect.Type) (*layout, error) {
	elem, err := c.survey(path, t.Elem())
	if err != nil {
		return nil, err
	}
	l := &layout{kind: kindList, nilable: t.Kind() != reflect.Array, elem: elem}
	c.hasNilable = c.hasNilable || l.nilable
	switch {
	case t.Kind() == reflect.Pointer:
		l.kind = kindPointer
	case t.Kind() == reflect.Map:
		l.kind = kindMap
		l.key, err = c.survey(path, t.Key())
	case t.Elem().Kind() == reflect.Uint8:
		l.kind = kindBytes
	}
	return l, err
}

func (c *Codec) surveyStruct(path []reflect.Type, t reflect.Type) (*layout, error) {
	l := &layout{kind: kindStruct}
	for f := range t.Fields() {
		name, options := parseTag(f)
		switch {
		case !f.IsExported():
			return nil, fmt.Errorf("the field %s of %v would not be stored; use a string, an integer, a big.Int or a time.Time "+
				"in place of that type, or export the field if it is your own", f.Name, t)
		case name == "-":
			return nil, fmt.Errorf("the field %s of %v would not be stored; do not tag it with \"-\"", f.Name, t)
		case f.Anonymous:
			return nil, fmt.Errorf("%v embeds %s, whose fields could be hidden; give that field a name", t, f.Name)
		case l.hasField(name):
			return nil, fmt.Errorf("%v has two fields with the name %q", t, name)
		}
		inner, err := c.survey(path, f.Type)
		if err != nil {
			return nil, err
		}
		c.hasIntName = c.hasIntName || slices.Contains(options, "keyasint")
		optional := slices.Contains(options, "omitzero") || slices.Contains(options, "omitempty")
		l.fields = append(l.fields, field{inner, f.Index[0], name, appendText(nil, name), optional})
	}
	slices.SortFunc(l.fields, func(a, b field) int { return bytes.Compare(a.key, b.key) })
	return l, nil
}

// parseTag reads a field's tag as package cbor does.
func parseTag(f reflect.StructField) (name string, options []string) {
	parts := strings.Split(cmp.Or(f.Tag.Get("cbor"), f.Tag.Get("json")), ",")
	return cmp.Or(parts[0], f.Name), parts[1:]
}
