package configfile

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/twothirds-bft/twothirds/internal/base/quote"
)

// A file that exceeds one of these limits is refused.
const (
	marksMax = 1 << 20 // line breaks and punctuation, for each of which the parser may need 100 bytes
	workMax  = 1 << 27 // headers times keys, because the decoder may visit all earlier keys at each header
)

// admission compares the syntax tree of a file with a struct type, before the library decodes the file (ADR 142).
//
// The decoder needs quadratic time for unknown keys, takes the last of two keys that differ in case, and does not tell
// which keys were present. It also takes a time.Duration only in nanoseconds, so it gets a text that has those.
type admission struct {
	*TOML
	spelling map[string]string // of each key, by its path
	headers  map[string]int    // how many tables each array of tables has so far
	out      []byte            // the text for the decoder, up to the offset copied
	copied   int
}

// place is a value of the file, and the type that receives it. The zero place takes anything, and is not looked into.
type place struct {
	path string
	typ  reflect.Type
}

// admit records the keys of the file and their mistakes, and returns the text for the decoder. It fails if it cannot
// parse the file.
func (t *TOML) admit(root reflect.Type) ([]byte, error) {
	marks := 0
	for _, mark := range "\n.,=[{" {
		marks += strings.Count(t.text, string(mark))
	}
	if marks > marksMax {
		return nil, &Error{File: t.name, What: "the file has too many lines or values; check that it is the right one"}
	}
	a := admission{TOML: t, spelling: map[string]string{}, headers: map[string]int{}}
	var p unstable.Parser
	p.Reset([]byte(t.text))
	table := place{typ: root}
	for headers := 0; !t.full() && p.NextExpression(); {
		e := p.Expression()
		if e.Kind == unstable.KeyValue {
			a.value(a.follow(table, e), e.Value())
			continue
		}
		table = a.follow(place{typ: root}, e)
		headers++
		if headers > workMax/max(len(t.keys), 1) {
			return nil, &Error{File: t.name, What: "the file has too many tables; check that it is the right one"}
		}
	}
	if e, ok := errors.AsType[*unstable.ParserError](p.Error()); ok {
		offset := int(p.Range(e.Highlight).Offset)
		what := quote.Line(e.Message)
		if r, size := utf8.DecodeRuneInString(t.text[offset:]); size > 1 { // the parser names only its first byte
			what = fmt.Sprintf("unexpected character %#U", r)
		}
		return nil, &Error{File: t.name, Line: lineAt(t.text, offset), What: "invalid TOML: " + what}
	}
	return append(a.out, t.text[a.copied:]...), nil
}

// follow returns the place that the key of a header or an assignment names.
func (a *admission) follow(at place, e *unstable.Node) place {
	for parts := e.Key(); at.typ != nil && parts.Next(); {
		key := string(parts.Node().Data)
		offset := int(parts.Node().Raw.Offset)
		name := strings.ToLower(key)
		at = place{join(at.path, name), fieldType(at.typ, name)}
		if at.typ == nil {
			at.typ = a.rules.of(at.path).Ignored
		}
		if at.typ == nil {
			a.wrongAt(offset, "unknown key %.100q; check its spelling, and that it is in the right table", plain(strings.TrimSuffix(at.path, name))+key)
			return place{}
		}
		if other := a.spelling[at.path]; other != "" && other != key {
			a.wrongAt(offset, "%q and %q are the same key; remove one of them", other, key)
			return place{}
		}
		a.spelling[at.path] = key
		a.keys[at.path] = offset
		if parts.IsLast() && e.Kind == unstable.KeyValue {
			return at
		}
		at = a.enter(at, offset, parts.IsLast() && e.Kind == unstable.ArrayTable)
	}
	return at
}

// enter returns the table at a place. Of an array of tables, it returns the last, after adding one if begins is set.
func (a *admission) enter(at place, offset int, begins bool) place {
	list := at.typ.Kind() == reflect.Slice && at.typ.Elem().Kind() == reflect.Struct
	switch {
	case list && begins:
		a.keys[fmt.Sprintf("%s[%d]", at.path, a.headers[at.path])] = offset
		a.headers[at.path]++
	case at.typ.Kind() == reflect.Struct && !begins:
		return at
	case a.headers[at.path] == 0:
		_, want := expected(at)
		a.wrongAt(offset, "%s: expected %s", plain(at.path), want)
		return place{}
	}
	return place{fmt.Sprintf("%s[%d]", at.path, a.headers[at.path]-1), at.typ.Elem()}
}

func (a *admission) value(at place, v *unstable.Node) {
	if at.typ == nil {
		return
	}
	kind, want := expected(at)
	switch {
	case want == wantDuration || want == wantSize:
		a.quantity(at, v, want)
	case v.Kind != kind:
		a.mismatch(at, v, want)
	case v.Kind == unstable.InlineTable:
		a.keys[at.path] = int(v.Raw.Offset)
		for pairs := v.Children(); !a.full() && pairs.Next(); {
			a.value(a.follow(at, pairs.Node()), pairs.Node().Value())
		}
	case v.Kind == unstable.Array:
		for i, list := 0, v.Children(); !a.full() && list.Next(); i++ {
			a.value(place{fmt.Sprintf("%s[%d]", at.path, i), at.typ.Elem()}, list.Node())
		}
	}
}

// quantity checks that a duration or a size has a unit, which only zero may lack.
func (a *admission) quantity(at place, v *unstable.Node, want string) {
	text := strings.Join(strings.Fields(string(v.Data)), "")
	d, err := time.ParseDuration(cmp.Or(text, "0"))
	switch {
	case v.Kind == unstable.Integer && err == nil:
	case v.Kind != unstable.String || want == wantDuration && err != nil:
		a.mismatch(at, v, want)
	case want == wantDuration:
		a.out = append(a.out, a.text[a.copied:v.Raw.Offset]...)
		a.out = strconv.AppendInt(a.out, int64(d), 10)
		a.copied = int(v.Raw.Offset + v.Raw.Length)
		if text == "" { // as if the key were absent
			delete(a.keys, at.path)
		}
	}
}

func (a *admission) mismatch(at place, v *unstable.Node, want string) {
	written := fmt.Sprintf("%.100s", a.text[v.Raw.Offset:][:v.Raw.Length]) // a list has no range
	a.Wrong(at.path, "%s = %s: expected %s", plain(at.path), quote.Line(cmp.Or(written, "[...]")), want)
}

const (
	wantDuration = `a number and a unit in quotes, such as "1500ms" or "1.5s"`
	wantSize     = `a number and a unit in quotes, such as "1GiB" or "500MB"`
)

// expected returns the kind of value that a place takes, and its description.
func expected(at place) (unstable.Kind, string) {
	switch kind := at.typ.Kind(); {
	case at.typ == reflect.TypeFor[time.Duration]():
		return unstable.String, wantDuration
	case at.typ == reflect.TypeFor[Size]():
		return unstable.String, wantSize
	case kind == reflect.String:
		return unstable.String, "a string in quotes"
	case kind == reflect.Bool:
		return unstable.Bool, "true or false, without quotes"
	case kind == reflect.Struct:
		return unstable.InlineTable, "a table"
	case kind == reflect.Slice && at.typ.Elem().Kind() == reflect.Struct:
		return unstable.Array, "tables that each begin with [[" + plain(at.path) + "]]"
	case kind == reflect.Slice:
		return unstable.Array, "a list in brackets"
	}
	return unstable.Integer, "an integer, without quotes"
}

// fieldType returns the type that a struct has for a key, or nil. A pointer is an optional table.
func fieldType(t reflect.Type, key string) reflect.Type {
	for f := range t.Fields() {
		if KeyOf(f) != key {
			continue
		}
		if f.Type.Kind() == reflect.Pointer {
			return f.Type.Elem()
		}
		return f.Type
	}
	return nil
}
