package decode

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Lenient is json.Unmarshal for a type without the fields that begin after version.
//
// The errors and partial results of json.Unmarshal depend on the names of the types and on the release of Go. So Lenient
// calls it with the real type, and only rewrites those names in the input that would select a later field.
func Lenient(data []byte, into any, version uint32) error {
	if into == nil {
		return json.Unmarshal(data, into)
	}
	p := planOf(reflect.TypeOf(into), version, lenientName)
	if p.shadowed != "" {
		misuse("in edition 0, a later field cannot take the name %s; use another name, or one type for each version", p.shadowed)
	}
	if p.hasInterface {
		checkInterfaces(reflect.ValueOf(into), p.root, version, make(map[reflect.Value]bool))
	}
	if !p.hasLater || !json.Valid(data) {
		return json.Unmarshal(data, into)
	}

	r := rewriter{cursor: cursor{data: data}}
	r.value(p.root)
	if r.out != nil {
		data = append(r.out, data[r.copied:]...)
	}
	err := json.Unmarshal(data, into)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && p.shapes[mismatch.Type] != nil {
		mismatch.Type = asOf(mismatch.Type, version)
	}
	return err
}

type rewriter struct {
	cursor
	out    []byte // the replacement of data[:copied]
	copied int
}

func (r *rewriter) value(s *shape) {
	switch kind := s.typ.Kind(); {
	case s.custom:
		r.skip()
	case kind == reflect.Pointer:
		r.value(s.elem)
	case kind == reflect.Struct && r.enter('{'):
		for r.more() {
			r.member(s)
		}
	case kind == reflect.Map && r.enter('{'):
		for r.more() {
			r.token()
			r.value(s.elem)
		}
	case (kind == reflect.Slice || kind == reflect.Array) && r.enter('['):
		for r.more() {
			r.value(s.elem)
		}
	default:
		r.skip()
	}
}

func (r *rewriter) member(s *shape) {
	token := r.token()
	name := unquote(token)
	wanted := match(s.fields, name)
	if !wanted.is(match(s.declared, name)) {
		r.rename(token, wanted.name) // If no field is wanted, this is the empty name, which selects none.
	}
	if wanted.shape == nil {
		r.skip()
		return
	}
	r.value(wanted.shape)
}

// rename replaces the token that was just consumed. It pads a shorter name, to keep the offsets in errors.
func (r *rewriter) rename(token []byte, name string) {
	r.out = append(r.out, r.data[r.copied:r.at-len(token)]...)
	r.out = append(r.out, `"`+name+`"`...)
	for len(r.out) < r.at {
		r.out = append(r.out, ' ')
	}
	r.copied = r.at
}

// match returns the field that encoding/json selects for a name, or the zero field.
func match(fields []field, name []byte) field {
	i := exact(fields, name)
	if i < 0 {
		i = slices.IndexFunc(fields, func(f field) bool { return bytes.EqualFold([]byte(f.name), name) })
	}
	if i < 0 {
		return field{}
	}
	return fields[i]
}

// checkInterfaces panics if an interface in v points to a later field. json.Unmarshal would follow that pointer, but the
// rewriter sees only types. Maps need no check, because their elements are always decoded into new values.
func checkInterfaces(v reflect.Value, s *shape, version uint32, seen map[reflect.Value]bool) {
	if !v.IsValid() || s.custom || v.IsZero() || seen[v] {
		return
	}
	seen[v] = true
	switch v.Kind() {
	case reflect.Interface:
		if v.Elem().Kind() != reflect.Pointer {
			return
		}
		p := planOf(v.Elem().Type(), version, lenientName)
		if p.hasLater {
			misuse("in edition 0, the since tags of %v have no effect inside an interface; decode it separately", p.root.typ)
		}
		checkInterfaces(v.Elem(), p.root, version, seen)
	case reflect.Pointer:
		checkInterfaces(v.Elem(), s.elem, version, seen)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			checkInterfaces(v.Index(i), s.elem, version, seen)
		}
	case reflect.Struct:
		for _, f := range s.fields {
			member, _ := v.FieldByIndexErr(f.index) // It is invalid behind a nil pointer.
			checkInterfaces(member, f.shape, version, seen)
		}
	}
}

// A respelled type prints as an earlier release has declared it.
type respelled struct {
	reflect.Type
	text string
}

func (r respelled) String() string { return r.text }

// asOf keeps later fields out of an error's text, which lists all fields of a struct that has no name.
func asOf(t reflect.Type, version uint32) reflect.Type {
	if t.Name() != "" || !planOf(t, version, lenientName).hasLater {
		return t
	}
	var text string
	if t.Kind() == reflect.Struct {
		text = spellStruct(t, version)
	} else {
		text = strings.TrimSuffix(t.String(), t.Elem().String()) + asOf(t.Elem(), version).String()
	}
	if text == t.String() {
		return t
	}
	return respelled{t, text}
}

func spellStruct(t reflect.Type, version uint32) string {
	var members []string
	for f := range t.Fields() {
		if since(f) > version {
			continue
		}
		text := asOf(f.Type, version).String()
		if !f.Anonymous {
			text = f.Name + " " + text
		} else if f.Name != pointee(f.Type).Name() {
			text = f.Name + " = " + text
		}
		if f.Tag != "" {
			text += " " + strconv.Quote(string(f.Tag))
		}
		members = append(members, text)
	}
	if members == nil {
		return "struct {}"
	}
	return fmt.Sprintf("struct { %s }", strings.Join(members, "; "))
}
