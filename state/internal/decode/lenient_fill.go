package decode

import (
	"encoding"
	"encoding/json"
	"math"
	"reflect"
	"slices"
	"sync"
)

// fill has the results and errors that json.Unmarshal has in Go 1.26, whichever compiler builds it. Go 1.27 accepts other
// inputs, words its errors differently, and leaves other values behind after an error. Rules see all of that, so fill also
// keeps the oddities of Go 1.26.
func fill(data []byte, into any) error {
	if !isJSON(data) {
		return syntaxError(data)
	}
	v := reflect.ValueOf(into)
	if v.Kind() != reflect.Pointer || v.IsNil() {
		return &json.InvalidUnmarshalError{Type: typeInGo126(reflect.TypeOf(into))}
	}
	f := filler{cursor: cursor{data: data}}
	f.value(v)
	return f.err
}

// A filler stores valid JSON in a Go value. It knows two kinds of fault:
//
//   - After most faults, such as a value of the wrong type, it notes the error and goes on. The first such error counts.
//   - After others, such as the error of a method, it stops. That error replaces one that it has noted.
type filler struct {
	cursor
	path    []step // to the current value
	err     error
	stopped bool
}

func (f *filler) note(err error) {
	if f.err == nil {
		f.err = locate(err, f.path)
	}
}

// stopAt does nothing if err is nil.
func (f *filler) stopAt(err error) {
	if err != nil {
		f.err = locate(err, f.path)
		f.stopped = true
	}
}

// mismatch notes that the input has something that does not fit the type t.
func (f *filler) mismatch(found string, t reflect.Type, offset int) {
	if f.err == nil { // An input with many faults allocates only one error.
		f.note(&json.UnmarshalTypeError{Value: found, Type: t, Offset: int64(offset)})
	}
}

// goesOn reports whether the current array or object has another item to store.
func (f *filler) goesOn() bool { return !f.stopped && f.more() }

// A destination receives one value. At most one of its methods is set.
//
// A method gets a part of the input, which the filler does not read again. So it may overwrite that part, as in Go 1.26. It
// gets no spare capacity, because an append would then overwrite what the filler has yet to read.
type destination struct {
	plain    reflect.Value // is invalid if there is a method
	typ      reflect.Type  // for errors
	fromJSON json.Unmarshaler
	fromText encoding.TextUnmarshaler
}

// destinationOf follows and allocates pointers until it finds a method that decodes, or else a plain value. For null, it
// ignores UnmarshalText, and ends at the first pointer or interface that it can clear.
func destinationOf(v reflect.Value, null bool) destination {
	d := destination{typ: v.Type()}
	if v.Kind() != reflect.Pointer && d.typ.Name() != "" && d.findMethod(v.Addr(), null) {
		return d
	}
	for {
		pointer, ok := pointerToFollow(v, null)
		if !ok {
			return destination{plain: v, typ: v.Type()}
		}
		v = allocate(pointer)
		if d.findMethod(pointer, null) {
			return d
		}
	}
}

func pointerToFollow(v reflect.Value, null bool) (pointer reflect.Value, ok bool) {
	if v.Kind() != reflect.Interface {
		return v, v.Kind() == reflect.Pointer && !(null && v.CanSet())
	}
	held := v.Elem()
	if held.Kind() != reflect.Pointer || held.IsNil() || pointsTo(held, v) {
		return held, false
	}
	return held, !null || held.Elem().Kind() == reflect.Pointer
}

// pointsTo reports whether a pointer of any type leads to the interface v. A struct or an array can have the same address.
func pointsTo(pointer, v reflect.Value) bool {
	return pointer.Elem().Kind() == reflect.Interface && pointer.UnsafePointer() == v.Addr().UnsafePointer()
}

func (d *destination) findMethod(pointer reflect.Value, null bool) (found bool) {
	if pointer.Type().NumMethod() == 0 || !pointer.CanInterface() {
		return false
	}
	d.fromJSON, found = reflect.TypeAssert[json.Unmarshaler](pointer)
	if !found && !null {
		d.fromText, found = reflect.TypeAssert[encoding.TextUnmarshaler](pointer)
	}
	return found
}

func isAny(v reflect.Value) bool { return v.Kind() == reflect.Interface && v.NumMethod() == 0 }

// value consumes a value, and stores it in v.
func (f *filler) value(v reflect.Value) {
	first := f.peek()
	if !opens(first) {
		f.scalar(v, f.token())
		return
	}
	start := f.at
	d := destinationOf(v, false)
	switch kind := d.plain.Kind(); {
	case d.fromJSON != nil:
		f.skip()
		f.stopAt(d.fromJSON.UnmarshalJSON(slices.Clip(f.data[start:f.at])))
	case isAny(d.plain):
		d.plain.Set(reflect.ValueOf(f.untyped()))
	case kind == reflect.Slice && f.enter('['):
		f.slice(d.plain)
	case kind == reflect.Array && f.enter('['):
		f.array(d.plain)
	case kind == reflect.Struct && f.enter('{'):
		f.structure(d.plain)
	case kind == reflect.Map && isKey(d.typ.Key()) && f.enter('{'):
		f.mapping(d.plain)
	default:
		f.mismatch(nameOfValue(first), d.typ, start+1)
		f.skip()
	}
}

// untyped consumes a value, and chooses its type.
func (f *filler) untyped() any {
	switch {
	case f.enter('['):
		list := []any{}
		for f.more() {
			list = append(list, f.untyped())
		}
		return list
	case f.enter('{'):
		object := map[string]any{}
		for f.more() {
			name := string(contents(f.token()))
			object[name] = f.untyped()
		}
		return object
	}
	return f.untypedScalar(f.token())
}

// slice decodes over the old elements, even over those between the length and the capacity.
func (f *filler) slice(v reflect.Value) {
	n := 0
	for ; f.goesOn(); n++ {
		if n == v.Len() {
			v.Grow(1)
			v.SetLen(n + 1)
		}
		f.value(v.Index(n))
	}
	switch {
	case n == 0:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	case !f.stopped:
		v.SetLen(n)
	}
}

// array drops the elements that do not fit, and clears those that the input lacks.
func (f *filler) array(v reflect.Value) {
	n := 0
	for ; f.goesOn(); n++ {
		if n < v.Len() {
			f.value(v.Index(n))
		} else {
			f.skip()
		}
	}
	for ; n < v.Len() && !f.stopped; n++ {
		v.Index(n).SetZero()
	}
}

func isKey(t reflect.Type) bool {
	integer := reflect.Int <= t.Kind() && t.Kind() <= reflect.Uintptr
	return integer || t.Kind() == reflect.String || reflect.PointerTo(t).Implements(textUnmarshaler)
}

// mapping decodes each value before its key, so a fault of the value comes first.
func (f *filler) mapping(v reflect.Value) {
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	var elem reflect.Value
	for f.goesOn() {
		name := f.token()
		offset := f.at - len(name) + 1
		if !elem.IsValid() {
			elem = reflect.New(v.Type().Elem()).Elem()
		}
		elem.SetZero()
		f.value(elem)
		if f.stopped {
			return
		}
		if key, ok := f.key(v.Type().Key(), name, offset); ok {
			v.SetMapIndex(key, elem)
		}
	}
}

// key converts the name of a member to a type that isKey accepts.
func (f *filler) key(t reflect.Type, name []byte, offset int) (key reflect.Value, ok bool) {
	pointer := reflect.New(t)
	key = pointer.Elem()
	switch {
	case pointer.Type().Implements(textUnmarshaler):
		f.scalar(pointer, name) // This prefers UnmarshalJSON if the type has both methods.
		return key, !f.stopped
	case t.Kind() == reflect.String:
		key.SetString(string(contents(name)))
		return key, true
	}
	return key, f.number(key, contents(name), offset)
}

// declaredFields has the fields of each struct type in all versions. It is bounded by the program's types.
var declaredFields sync.Map

func declaredFieldsOf(t reflect.Type) []field {
	cached, ok := declaredFields.Load(t)
	if !ok {
		cached = fieldsOf(t, math.MaxUint32, lenientName)
		declaredFields.Store(t, cached)
	}
	return cached.([]field)
}

// structure ignores unknown names, and decodes a repeated one over its earlier value.
func (f *filler) structure(v reflect.Value) {
	fields := declaredFieldsOf(v.Type())
	for f.goesOn() {
		i := find(fields, contents(f.token()))
		if i < 0 {
			f.skip()
			continue
		}
		f.path = append(f.path, step{v.Type(), &fields[i]})
		f.field(v, &fields[i])
		f.path = f.path[:len(f.path)-1]
	}
}

func (f *filler) field(v reflect.Value, chosen *field) {
	for _, i := range chosen.index {
		if v.Kind() == reflect.Pointer {
			if v.IsNil() && !v.CanSet() {
				f.note(unexportedPointer(v.Type()))
				f.skip()
				return
			}
			v = allocate(v)
		}
		v = v.Field(i)
	}
	if chosen.quoted {
		f.quoted(v)
	} else {
		f.value(v)
	}
}
