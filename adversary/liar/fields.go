package liar

import (
	"reflect"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A place identifies a field of the schema, such as the signature of a vote in the certificate of a NEW-VIEW. The
// elements of a list share their places. It is a hash of the message's kind and of the path to the field.
type place uint64

func (p place) below(i int) place { return (p + place(i) + 1) * 0x9e3779b97f4a7c15 }

func (p place) has(x field) bool { return x.place == p }

// A field is a value within a message that can be changed.
type field struct {
	value  reflect.Value
	holder reflect.Value // the innermost struct around it
	place  place
}

// fieldsOf appends the fields of m to list.
func fieldsOf(m message.Message, list []field) []field {
	return appendFields(list, field{value: reflect.ValueOf(m), place: place(0).below(int(m.Kind()))})
}

// appendFields appends x if it can be changed, and then the fields within it. It leaves out parsed payloads and
// unexported fields, which the validator sets.
func appendFields(list []field, x field) []field {
	v := x.value
	if v.Type() == payloadType {
		return list
	}
	if v.CanSet() && operators[v.Kind()] != nil {
		list = append(list, x)
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			return appendFields(list, field{v.Elem(), x.holder, x.place.below(0)})
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && !isBytes(v); i++ {
			list = appendFields(list, field{v.Index(i), x.holder, x.place.below(0)})
		}
	case reflect.Struct:
		for i := range v.NumField() {
			list = appendFields(list, field{v.Field(i), v, x.place.below(i)})
		}
	}
	return list
}

func isBytes(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8
}

var payloadType = reflect.TypeFor[*message.Payload]()

// clone returns a deep copy of v, without what appendFields leaves out.
func clone(v reflect.Value) reflect.Value {
	switch {
	case v.Type() == payloadType:
		return reflect.Zero(payloadType)
	case v.Kind() == reflect.Pointer && !v.IsNil():
		p := reflect.New(v.Type().Elem())
		p.Elem().Set(clone(v.Elem()))
		return p
	case v.Kind() == reflect.Interface && !v.IsNil():
		return clone(v.Elem()).Convert(v.Type())
	case v.Kind() == reflect.Slice && !v.IsNil():
		s := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(s, v)
		for i := 0; i < v.Len() && !isBytes(v); i++ {
			s.Index(i).Set(clone(v.Index(i)))
		}
		return s
	case v.Kind() == reflect.Struct:
		s := reflect.New(v.Type()).Elem()
		for i := range v.NumField() {
			if s.Field(i).CanSet() {
				s.Field(i).Set(clone(v.Field(i)))
			}
		}
		return s
	}
	return v
}
