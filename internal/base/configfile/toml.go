package configfile

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// errorsMax is the number of mistakes that are reported for one file.
const errorsMax = 10

// TOML knows which keys a decoded file has, and collects the errors found in it.
type TOML struct {
	name  string
	text  string
	rules Rules
	keys  map[string]int // the offset of each key by its path, such as member[2].address
	wrong []error
}

// ReadTOML decodes b into a struct with toml tags. Fields may be strings, booleans, integers, structs and slices, or of
// type Address, Path, Size or time.Duration. The error joins one *Error for each mistake.
func ReadTOML(name string, b []byte, rules Rules, into any) (*TOML, error) {
	text, err := Text(name, b)
	if err != nil {
		return nil, err
	}
	t := &TOML{name: name, text: text, rules: rules, keys: map[string]int{}}
	admitted, err := t.admit(reflect.TypeOf(into).Elem())
	if err != nil {
		return nil, err
	}
	if len(t.wrong) > 0 {
		return t, t.Err()
	}
	err = toml.Unmarshal(admitted, into)
	if e, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := e.Position()
		what := strings.TrimPrefix(e.Error(), "toml: ")
		return nil, &Error{File: name, Line: line, What: strings.TrimPrefix(strings.Join(e.Key(), ".")+": "+what, ": ")}
	}
	if err != nil {
		return nil, &Error{File: name, What: err.Error()}
	}
	t.check(reflect.ValueOf(into), "", "")
	if len(t.keys) == 0 && len(t.wrong) > 0 {
		return t, &Error{File: name, What: "the file is empty"}
	}
	return t, t.Err()
}

// Err joins all recorded errors. It returns nil if there are none.
func (t *TOML) Err() error { return errors.Join(t.wrong...) }

// Errors returns the recorded errors. Each is an *Error.
func (t *TOML) Errors() []error { return t.wrong }

// Has reports whether the file has the key at a path, such as member[2].address.
func (t *TOML) Has(path string) bool {
	_, ok := t.keys[path]
	return ok
}

// Wrong records an error for the key at a path, such as member[2].address. If the key is absent, the error has the line
// of its table.
func (t *TOML) Wrong(path, format string, args ...any) {
	for path != "" && !t.Has(path) {
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	offset := -1
	if path != "" {
		offset = t.keys[path]
	}
	t.wrongAt(offset, format, args...)
}

// wrongAt records an error at an offset of the text. A negative offset stands for the whole file.
func (t *TOML) wrongAt(offset int, format string, args ...any) {
	if len(t.wrong) < errorsMax {
		t.wrong = append(t.wrong, &Error{File: t.name, Line: lineAt(t.text, offset), What: fmt.Sprintf(format, args...)})
	} else if !t.full() {
		t.wrong = append(t.wrong, &Error{File: t.name, What: "further mistakes are not shown"})
	}
}

// full reports whether it is pointless to look for further mistakes.
func (t *TOML) full() bool { return len(t.wrong) > errorsMax }

func lineAt(text string, offset int) int {
	if offset < 0 {
		return 0
	}
	return 1 + strings.Count(text[:offset], "\n")
}

// KeyOf returns the name of a field in a file.
func KeyOf(f reflect.StructField) string {
	key, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
	return key
}

func join(path, key string) string { return strings.TrimPrefix(path+"."+key, ".") }
