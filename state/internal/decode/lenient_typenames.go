package decode

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// The errors of edition 0 print Go types. This file keeps their spelling when a program gains a field, or Go renames a type.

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

// rawMessages undoes a change of Go 1.27, in which json.RawMessage is an alias and prints as the type that it stands for.
// A type argument has its whole import path, and an embedded alias also has the name of its field.
var rawMessages = strings.NewReplacer(
	"encoding/json/jsontext.Value", "encoding/json.RawMessage",
	"RawMessage = jsontext.Value", "json.RawMessage",
	"RawMessage = *jsontext.Value", "*json.RawMessage",
	"jsontext.Value", "json.RawMessage",
)

// asInGo126 returns the name or the spelling of a type as Go 1.26 has it.
func asInGo126(text string) string {
	if reflect.TypeFor[json.RawMessage]().Name() == "RawMessage" {
		return text // A jsontext.Value is then some other type.
	}
	return rawMessages.Replace(text)
}

// typeInGo126 returns a type that prints as t does in Go 1.26. t may be nil.
func typeInGo126(t reflect.Type) reflect.Type {
	if t == nil || asInGo126(t.String()) == t.String() {
		return t
	}
	return respelled{t, asInGo126(t.String())}
}

// respellRawMessages corrects an error about a type. A method may have returned an error that it shares, so this writes only
// what changes.
func respellRawMessages(err error) {
	mismatch, ok := err.(*json.UnmarshalTypeError) //nolint:errorlint // An error that wraps it already has its text.
	if !ok || mismatch.Type == nil {
		return
	}
	if name := asInGo126(mismatch.Struct); name != mismatch.Struct {
		mismatch.Struct = name
	}
	if text := asInGo126(mismatch.Type.String()); text != mismatch.Type.String() {
		mismatch.Type = respelled{mismatch.Type, text}
	}
}
