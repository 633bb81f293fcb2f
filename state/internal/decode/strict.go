package decode

import (
	"fmt"
	"reflect"
	"strings"
	"time"
)

// Strict decodes data that has only one meaning, as if the type lacked the fields that begin after version. It reports
// a fault of the syntax before it stores anything, and otherwise the first fault in the order of the input.
func Strict(data []byte, into any, version uint32) error {
	v := reflect.ValueOf(into)
	if v.Kind() != reflect.Pointer || v.IsNil() {
		misuse("the target of type %T must be a pointer that is not nil", into)
	}
	root := planOf(v.Type(), version, strictName).root
	if f := checkSyntax(data); f != nil {
		return f
	}
	d := decoder{cursor{data: data}, version}
	if f := d.value(v.Elem(), root.elem); f != nil {
		return f
	}
	return nil
}

type decoder struct {
	cursor
	version uint32
}

func (d *decoder) value(v reflect.Value, s *shape) *fault {
	kind := v.Kind()
	switch {
	case !v.CanSet() && (s.custom || kind != reflect.Struct): // an embedded field that is not exported
		return refuse(unsupported)
	case s.custom:
		return d.custom(v)
	case d.null(v):
		return nil
	case kind == reflect.Pointer:
		return d.value(allocate(v), s.elem)
	case kind == reflect.Interface:
		return d.dynamic(v)
	case kind == reflect.Struct:
		return d.structure(v, s)
	case kind == reflect.Map:
		return d.mapping(v, s)
	case kind == reflect.Array:
		return d.array(v, s)
	case kind == reflect.Slice:
		return d.slice(v, s)
	}
	return setScalar(v, d.token())
}

// null consumes and stores the next value if it is null and v can be nil.
func (d *decoder) null(v reflect.Value) bool {
	kind := v.Kind()
	nullable := kind == reflect.Pointer || kind == reflect.Interface || kind == reflect.Map || kind == reflect.Slice
	if !nullable || d.peek() != 'n' {
		return false
	}
	d.token()
	v.SetZero()
	return true
}

// allocate returns the target of a pointer, which it creates if necessary.
func allocate(pointer reflect.Value) reflect.Value {
	if pointer.IsNil() {
		pointer.Set(reflect.New(pointer.Type().Elem()))
	}
	return pointer.Elem()
}

// dynamic decodes into the pointer that an interface holds, and otherwise chooses a type as encoding/json does.
func (d *decoder) dynamic(v reflect.Value) *fault {
	held := v.Elem()
	if held.Kind() == reflect.Pointer && !held.IsNil() && !held.Equal(v.Addr()) {
		return d.value(held.Elem(), planOf(held.Type(), d.version, strictName).root.elem)
	}
	if v.NumMethod() > 0 {
		return refuse(unsupported)
	}
	t := reflect.TypeFor[float64]()
	switch d.peek() {
	case '{':
		t = reflect.TypeFor[map[string]any]()
	case '[':
		t = reflect.TypeFor[[]any]()
	case '"':
		t = reflect.TypeFor[string]()
	case 't', 'f':
		t = reflect.TypeFor[bool]()
	}
	chosen := reflect.New(t).Elem()
	f := d.value(chosen, planOf(t, d.version, strictName).root)
	v.Set(chosen)
	return f
}

func (d *decoder) structure(v reflect.Value, s *shape) *fault {
	if !d.enter('{') {
		return refuse(wantObject)
	}
	seen := make([]bool, len(s.fields))
	for d.more() {
		name := unquote(d.token())
		i := exact(s.fields, name)
		if i < 0 {
			return unknown(s.fields, name).inMember(name)
		}
		if seen[i] {
			return refuse(repeatedName).inMember(name)
		}
		seen[i] = true
		if f := d.field(v, &s.fields[i]); f != nil {
			return f.inMember(name)
		}
	}
	return nil
}

func unknown(fields []field, name []byte) *fault {
	folded := fold(string(name))
	for _, f := range fields {
		if fold(f.name) == folded {
			return refuse(misspelledName + printable([]byte(f.name)))
		}
	}
	return refuse(unknownName)
}

// fold maps all cases of the ASCII letters to one. It leaves other letters alone, because their cases depend on the
// release of Unicode.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case 'A' <= r && r <= 'Z':
			return r - 'A' + 'a'
		case r == '\u212a': // the Kelvin sign
			return 'k'
		case r == '\u017f': // the long s
			return 's'
		}
		return r
	}, name)
}

func (d *decoder) field(v reflect.Value, f *field) *fault {
	for _, i := range f.index {
		if v.Kind() == reflect.Pointer {
			if v.IsNil() && !v.CanSet() {
				return refuse(unsupported)
			}
			v = allocate(v)
		}
		v = v.Field(i)
	}
	if f.quoted && d.peek() != 'n' {
		return d.quoted(v, f.shape)
	}
	return d.value(v, f.shape)
}

// quoted decodes a field with the option "string". The string must contain one scalar other than null, and no spaces
// around it.
func (d *decoder) quoted(v reflect.Value, s *shape) *fault {
	if d.peek() != '"' {
		return refuse(wantQuoted)
	}
	text := unquote(d.token())
	if checkSyntax(text) != nil || text[0] == 'n' {
		return refuse(wantQuoted)
	}
	probe := cursor{data: text}
	if len(probe.token()) != len(text) {
		return refuse(wantQuoted)
	}
	inner := decoder{cursor{data: text}, d.version}
	return inner.value(v, s)
}

func (d *decoder) mapping(v reflect.Value, s *shape) *fault {
	if !d.enter('{') {
		return refuse(wantObject)
	}
	if v.IsNil() {
		v.Set(reflect.MakeMap(s.typ))
	}
	seen := make(map[any]bool) // The map itself may have the caller's defaults.
	for d.more() {
		token := d.token()
		if f := d.entry(v, s, token, seen); f != nil {
			return f.inMember(unquote(token))
		}
	}
	return nil
}

// entry decodes the member of a map whose name is token.
func (d *decoder) entry(v reflect.Value, s *shape, token []byte, seen map[any]bool) *fault {
	key := reflect.New(s.key.typ).Elem()
	if f := setKey(key, token); f != nil {
		return f
	}
	identity := key.Interface()
	if t, ok := identity.(time.Time); ok {
		identity = t.UTC()
	}
	// A key that contains a pointer differs from all others, so the names are compared too.
	type spelling string
	name := spelling(unquote(token))
	if seen[identity] || seen[name] {
		return refuse(repeatedName)
	}
	seen[identity] = true
	if s.key.custom {
		seen[name] = true
	}

	elem := reflect.New(s.elem.typ).Elem()
	if f := d.value(elem, s.elem); f != nil {
		return f
	}
	v.SetMapIndex(key, elem)
	return nil
}

func (d *decoder) array(v reflect.Value, s *shape) *fault {
	wrongLength := func() *fault { return refuse(fmt.Sprintf(wantLength, v.Len())) }
	if !d.enter('[') {
		return wrongLength()
	}
	for i := range v.Len() {
		if !d.more() {
			return wrongLength()
		}
		if f := d.value(v.Index(i), s.elem); f != nil {
			return f.inElement(i)
		}
	}
	if d.more() {
		return wrongLength()
	}
	return nil
}

func (d *decoder) slice(v reflect.Value, s *shape) *fault {
	if s.elem.typ.Kind() == reflect.Uint8 && !s.elem.custom && d.peek() != '[' {
		return setBytes(v, d.token())
	}
	if !d.enter('[') {
		return refuse(wantArray)
	}
	v.Set(reflect.MakeSlice(s.typ, 0, 0))
	for i := 0; d.more(); i++ {
		v.Grow(1)
		v.SetLen(i + 1)
		if f := d.value(v.Index(i), s.elem); f != nil {
			return f.inElement(i)
		}
	}
	return nil
}
