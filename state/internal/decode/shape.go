// Package decode parses JSON into Go types whose fields begin in different versions. It implements state.View.Decode:
// Lenient is edition 0, and Strict is edition 1.
package decode

import (
	"encoding"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"sync"
)

// A shape is a type as one version sees it. The shapes of a recursive type form a cycle.
type shape struct {
	typ       reflect.Type
	custom    bool    // the type decodes itself
	key, elem *shape  // as in reflect.Type
	fields    []field // of a struct in this version
	declared  []field // of a struct as encoding/json sees it, without shapes
}

// A plan has the shapes that are reachable from one type in one version. It is immutable once built.
type plan struct {
	root    *shape
	shapes  map[reflect.Type]*shape
	version uint32
	names   naming

	hasLater     bool   // some field begins in a later version
	hasInterface bool   // so a value may reach further types
	shadowed     string // a field that a later one hides from encoding/json, if there is any
}

type planKey struct {
	typ     reflect.Type
	version uint32
	names   naming
}

// plans is bounded by the program's types and versions.
var plans sync.Map

func planOf(t reflect.Type, version uint32, names naming) *plan {
	key := planKey{t, version, names}
	if cached, ok := plans.Load(key); ok {
		return cached.(*plan)
	}
	p := &plan{shapes: make(map[reflect.Type]*shape), version: version, names: names}
	p.hasLater = newestTag(t, nil, make(map[[2]reflect.Type]bool)) > version
	p.root = p.shapeOf(t)
	plans.Store(key, p)
	return p
}

func (p *plan) shapeOf(t reflect.Type) *shape {
	if s := p.shapes[t]; s != nil {
		return s
	}
	s := &shape{typ: t, custom: decodesItself(t)}
	p.shapes[t] = s
	if s.custom {
		return s
	}
	switch t.Kind() {
	case reflect.Interface:
		p.hasInterface = true
	case reflect.Map:
		s.key = p.shapeOf(t.Key())
		s.elem = p.shapeOf(t.Elem())
	case reflect.Pointer, reflect.Slice, reflect.Array:
		s.elem = p.shapeOf(t.Elem())
	case reflect.Struct:
		p.addFields(s)
	}
	return s
}

func (p *plan) addFields(s *shape) {
	s.fields = fieldsOf(s.typ, p.version, p.names)
	s.declared = fieldsOf(s.typ, math.MaxUint32, p.names)
	for i, f := range s.fields {
		s.fields[i].shape = p.shapeOf(s.typ.FieldByIndex(f.index).Type)
		if !slices.ContainsFunc(s.declared, f.is) {
			p.shadowed = fmt.Sprintf("%q of %v", f.name, s.typ)
		}
	}
}

var (
	jsonUnmarshaler = reflect.TypeFor[json.Unmarshaler]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
)

func decodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(jsonUnmarshaler) || pointer.Implements(textUnmarshaler)
}

// pointee returns T for *T, and any other type unchanged.
func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer && t.Name() == "" {
		return t.Elem()
	}
	return t
}

// misuse reports a mistake in the program. It panics, because rules would take an error for the fault of a client.
func misuse(format string, args ...any) {
	panic("state: Decode: " + fmt.Sprintf(format, args...))
}
