package state

import "github.com/twothirds-bft/twothirds/state/internal/decode"

// Decode parses the JSON of an operation or a query, and stores it in the value that into points to. Use it in place
// of json.Unmarshal, whose tags and methods it supports. After an error, the value may be partly filled.
//
// A struct field at any depth can name the version of the rules in which it begins:
//
//	Reserve uint64 `json:"reserve" since:"2"`
//
// In earlier versions, Decode acts as if the type lacked the field, so old and new releases return the same results.
//
// From edition 1 on, Decode refuses input that two readers could understand differently:
//
//   - unknown or repeated names, and names in another case than that of their field;
//   - invalid UTF-8, unpaired surrogates, and data after the value;
//   - null for a type that cannot be nil, and the wrong number of elements for an array;
//   - unusual forms of integers, times and base64, such as the map key "01", and integers that a float would round.
//
// It also refuses more than 64 levels of nesting, and numbers of more than 512 characters. Its errors name the path of
// the field, and their texts never change, so rules may return them. Your own UnmarshalJSON method receives null, and
// no names that differ only in case. It must refuse unknown names itself, and Decode replaces the text of its error.
//
// In edition 0, Decode has the results and errors of Go 1.26's json.Unmarshal, also in a program that a later compiler has
// built. docs/editions.md explains the build tag twothirds_stdjson, which selects the compiler's json.Unmarshal instead.
// The error of an UnmarshalJSON method keeps its text, so that method must not return an error of encoding/json/v2.
// In three cases the outcome still depends on the compiler, so treat a new compiler as a change of the rules:
//
//   - An UnmarshalJSON method calls json.Unmarshal. Later editions fix only the text of its error.
//   - A JSON name has only digits, or ends in a dot and digits. Go 1.27 words a *json.UnmarshalTypeError differently.
//   - A method quotes the input in its error, as that of big.Int does, and the input is newer than Unicode 15.
//
// Decode panics, whatever the data, if a since tag is malformed, or is inside a type that has an UnmarshalJSON or
// UnmarshalText method. In edition 0, it also panics if a later field takes the exact name of a present one, or is
// behind a pointer in an interface value.
//
// A missing field stays zero, so use a pointer for an optional value. A time has the form 2030-01-31T12:00:00Z.
func (v *View) Decode(data []byte, into any) error {
	if v.edition() == 0 {
		return decode.Lenient(data, into, v.Version())
	}
	return decode.Strict(data, into, v.Version())
}
