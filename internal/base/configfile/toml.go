package configfile

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// TOML records the line of each key in a decoded file, and collects the errors found in it.
type TOML struct {
	name  string
	lines map[string]int
	wrong []*Error
}

// ReadTOML decodes b into a struct with toml tags. Fields may be strings, booleans, integers, structs and slices, or of
// type Address, Path, Size or time.Duration. The error joins one *Error for each mistake.
func ReadTOML(name string, b []byte, rules Rules, into any) (*TOML, error) {
	text, err := Text(b)
	if e, ok := errors.AsType[*Error](err); ok {
		e.File = name
		return nil, e
	}
	var content map[string]any
	if _, err := toml.Decode(text, &content); err != nil {
		return nil, syntax(name, text, err)
	}
	t := &TOML{name: name, lines: lines(text)}
	v := reflect.ValueOf(into).Elem()
	d := decoder{TOML: t, rules: rules, top: fieldsOf(v.Type())}
	d.table(v, content, "", "")
	if len(content) == 0 && len(t.wrong) > 0 {
		t.wrong = []*Error{{File: name, What: "the file is empty"}}
	}
	return t, t.Err()
}

// Err joins all recorded errors. It returns nil if there are none.
func (t *TOML) Err() error { return errors.Join(t.Errors()...) }

// Errors returns the recorded errors in line order. Each is an *Error.
func (t *TOML) Errors() []error {
	slices.SortStableFunc(t.wrong, func(a, b *Error) int { return cmp.Compare(a.Line, b.Line) })
	list := make([]error, len(t.wrong))
	for i, e := range t.wrong {
		list[i] = e
	}
	return list
}

// Has reports whether the file has the key at a path, such as member[2].address.
func (t *TOML) Has(path string) bool { return t.lines[path] > 0 }

// Wrong records an error for the key at a path, such as member[2].address. If the key is absent, the error has the line
// of its table.
func (t *TOML) Wrong(path, format string, args ...any) {
	line := t.lines[path]
	for at := path; line == 0 && at != ""; line = t.lines[at] {
		at = at[:max(strings.LastIndexAny(at, ".["), 0)]
	}
	t.wrong = append(t.wrong, &Error{File: t.name, Line: line, What: fmt.Sprintf(format, args...)})
}
