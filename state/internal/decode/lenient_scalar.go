package decode

import (
	"encoding/base64"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"unicode/utf8"
)

var numberType = reflect.TypeFor[json.Number]()

// nameOfValue returns the word that errors have for a value with that first byte.
func nameOfValue(first byte) string {
	switch first {
	case '{':
		return "object"
	case '[':
		return "array"
	case '"':
		return "string"
	case 't', 'f':
		return "bool"
	case 'n':
		return "null"
	}
	return "number"
}

// contents is like unquote, but also replaces each byte that is not UTF-8 with U+FFFD.
func contents(token []byte) []byte {
	text := unquote(token)
	if utf8.Valid(text) {
		return text
	}
	repaired := make([]byte, 0, len(text))
	for _, r := range string(text) {
		repaired = utf8.AppendRune(repaired, r)
	}
	return repaired
}

// scalar stores the token that was just consumed.
func (f *filler) scalar(v reflect.Value, token []byte) {
	f.store(destinationOf(v, token[0] == 'n'), token)
}

func (f *filler) store(d destination, token []byte) {
	v, kind := d.plain, d.plain.Kind()
	switch first := token[0]; {
	case d.fromJSON != nil:
		f.stopAt(d.fromJSON.UnmarshalJSON(slices.Clip(token)))
	case first == 'n':
		if kind == reflect.Pointer || kind == reflect.Interface || kind == reflect.Map || kind == reflect.Slice {
			v.SetZero()
		}
	case kind == reflect.Interface:
		f.dynamic(v, token)
	case first == '"':
		f.text(d, token)
	case isBool(token) && kind == reflect.Bool:
		v.SetBool(first == 't')
	case isNumber(token) && isNumeric(v):
		f.number(v, token, f.at)
	case isNumber(token) && d.typ == numberType:
		v.SetString(string(token))
	default:
		f.mismatch(nameOfValue(first), d.typ, f.at)
	}
}

func isBool(token []byte) bool { return string(token) == "true" || string(token) == "false" }

func isNumeric(v reflect.Value) bool { return v.CanInt() || v.CanUint() || v.CanFloat() }

// dynamic stores a scalar other than null in an interface.
func (f *filler) dynamic(v reflect.Value, token []byte) {
	x := f.untypedScalar(token)
	switch {
	case x == nil: // The number is too large.
	case isAny(v):
		v.Set(reflect.ValueOf(x))
	default:
		f.mismatch(nameOfValue(token[0]), v.Type(), f.at)
	}
}

// untypedScalar returns nil for null, and for a number that is too large for a float64.
func (f *filler) untypedScalar(token []byte) any {
	switch token[0] {
	case 'n':
		return nil
	case 't', 'f':
		return token[0] == 't'
	case '"':
		return string(contents(token))
	}
	x, err := strconv.ParseFloat(string(token), 64)
	if err != nil {
		f.mismatch("number "+string(token), reflect.TypeFor[float64](), f.at+1) // Only this offset lies beyond its token.
		return nil
	}
	return x
}

func (f *filler) text(d destination, token []byte) {
	text := contents(token)
	switch kind := d.plain.Kind(); {
	case d.fromText != nil:
		f.stopAt(d.fromText.UnmarshalText(slices.Clip(text)))
	case d.typ == numberType && !isJSONNumber(text):
		f.stopAt(invalidNumber(token))
	case kind == reflect.String:
		d.plain.SetString(string(text))
	case kind == reflect.Slice && d.typ.Elem().Kind() == reflect.Uint8:
		f.base64(d.plain, text)
	default:
		f.mismatch("string", d.typ, f.at)
	}
}

func (f *filler) base64(v reflect.Value, text []byte) {
	decoded, err := base64.StdEncoding.DecodeString(string(text))
	if err != nil {
		f.note(err)
		return
	}
	v.SetBytes(decoded)
}

// number sets an integer or a float to any text that package strconv accepts for it. Inside a string, that can be a text
// which is no number of JSON, such as 007.
func (f *filler) number(v reflect.Value, text []byte, offset int) (ok bool) {
	bits := v.Type().Bits()
	switch {
	case v.CanInt():
		if n, err := strconv.ParseInt(string(text), 10, bits); err == nil {
			v.SetInt(n)
			return true
		}
	case v.CanUint():
		if n, err := strconv.ParseUint(string(text), 10, bits); err == nil {
			v.SetUint(n)
			return true
		}
	default:
		if x, err := strconv.ParseFloat(string(text), bits); err == nil {
			v.SetFloat(x)
			return true
		}
	}
	f.mismatch("number "+string(text), v.Type(), offset)
	return false
}

// quoted consumes the value of a field with the option "string", which should be null or a string with a scalar in it.
func (f *filler) quoted(v reflect.Value) {
	if opens(f.peek()) {
		f.skip()
		f.note(notQuotable("unquoted value", v.Type()))
		return
	}
	switch token := f.token(); {
	case token[0] == '"':
		f.inner(v, contents(token))
	case f.untypedScalar(token) == nil: // So a number that is too large also counts as null, after its error.
		f.scalar(v, []byte("null"))
	default:
		f.note(notQuotable("unquoted value", v.Type()))
	}
}

// inner stores the text that was inside a string. No grammar has checked it, and its first byte decides what it counts as.
func (f *filler) inner(v reflect.Value, text []byte) {
	if len(text) == 0 {
		f.note(notQuotable(`""`, v.Type()))
		return
	}
	d := destinationOf(v, text[0] == 'n')
	if d.fromJSON != nil {
		text = slices.Clone(text) // Here Go 1.26 passes a copy, so the method cannot change the input.
	}
	if d.fromJSON != nil || fitsInside(d, text) {
		f.store(d, text)
		return
	}
	err := notQuotable(quote(text), d.typ)
	switch found := nameOfValue(text[0]); {
	case found == "null" || found == "bool":
		f.note(err)
	case found == "string" || d.fromText == nil:
		f.stopAt(err)
	default:
		f.note(err)
	}
}

// fitsInside reports whether a text from inside a string can be stored as if it were a token.
func fitsInside(d destination, text []byte) bool {
	switch {
	case isBool(text):
		return d.plain.Kind() == reflect.Bool
	case isNumber(text):
		return isNumeric(d.plain) || d.typ == numberType
	}
	return string(text) == "null" || isInnerString(text)
}
