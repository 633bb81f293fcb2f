package decode

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// The errors of edition 0 have the types, the fields and the texts of Go 1.26's encoding/json. Rules may return them or
// switch on their types, so none of that may change.

// syntaxError returns the error for data that is not JSON.
func syntaxError(data []byte) error {
	// The end of the input counts as a space. So it is an invalid character in the middle of a number, a word or an escape
	// sequence, and an unexpected end wherever a space may stand.
	g := grammar{data: append(slices.Clip(data), ' ')}
	where := g.document()
	text := "unexpected end of JSON input"
	if g.at < len(g.data) {
		text = "invalid character " + strconv.QuoteRune(rune(g.data[g.at])) + " " + where
	}
	return withText(&json.SyntaxError{Offset: int64(min(g.at+1, len(data)))}, text)
}

// withText gives a text to err, which points to a struct. A json.SyntaxError has no constructor, and keeps its text in the
// private field msg, so this writes through a pointer. It does that only if the field is a string.
//
// If a release of Go changes the field, TestFormatOfEdition0SyntaxErrors fails. A program that is built with that release
// still gets the right text, from an error that wraps err.
func withText(err error, text string) error {
	msg := reflect.ValueOf(err).Elem().FieldByName("msg")
	if msg.Kind() == reflect.String {
		*(*string)(msg.Addr().UnsafePointer()) = text
	}
	if err.Error() != text {
		return reworded{err, text}
	}
	return err
}

type reworded struct {
	cause error
	text  string
}

func (r reworded) Error() string { return r.text }
func (r reworded) Unwrap() error { return r.cause }

// notQuotable is the error for a field with the option "string", whose input is described by what.
func notQuotable(what string, t reflect.Type) error {
	return fmt.Errorf("json: invalid use of ,string struct tag, trying to unmarshal %s into %s", what, asInGo126(t.String()))
}

func invalidNumber(token []byte) error {
	return fmt.Errorf("json: invalid number literal, trying to unmarshal %s into Number", quote(token))
}

func unexportedPointer(t reflect.Type) error {
	return fmt.Errorf("json: cannot set embedded pointer to unexported struct: %s", asInGo126(t.Elem().String()))
}

// A step leads from a struct to one of its fields.
type step struct {
	owner reflect.Type
	field *field
}

// locate adds the place to an error about a type, even if that comes from a method. The place consists of the innermost
// struct, and of the names of all fields and embedded structs on the way. It omits indexes and the keys of maps.
func locate(err error, path []step) error {
	mismatch, ok := err.(*json.UnmarshalTypeError) //nolint:errorlint // An error that wraps it stays as it is.
	if !ok || len(path) == 0 {
		return err
	}
	var names []string
	for _, s := range path {
		for depth := 1; depth < len(s.field.index); depth++ {
			names = append(names, s.owner.FieldByIndex(s.field.index[:depth]).Name)
		}
		names = append(names, s.field.name)
	}
	if mismatch.Field != "" {
		names = append(names, mismatch.Field)
	}
	mismatch.Struct = path[len(path)-1].owner.Name()
	mismatch.Field = strings.Join(names, ".")
	return mismatch
}
