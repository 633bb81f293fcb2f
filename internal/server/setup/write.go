package setup

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/twothirds-bft/twothirds/internal/base/durable"
)

// Write creates a TOML file from a struct, with each field's comment tag as a comment. A zero field that has a default
// tag is written as a comment that shows the default.
func Write(path string, v any) error {
	text, err := encode(v)
	if err != nil {
		return err
	}
	return durable.Create(path, text, 0o644)
}

func encode(v any) ([]byte, error) {
	var plain, text bytes.Buffer
	if err := toml.NewEncoder(&plain).Encode(v); err != nil {
		return nil, err
	}
	about := make(map[string]string)
	comments(reflect.TypeOf(v), about)
	open := unset(reflect.ValueOf(v))
	for line := range strings.Lines(plain.String()) {
		if line == "\n" { // the first table follows
			text.WriteString(open)
			open = ""
		}
		if key, _, ok := strings.Cut(strings.TrimSpace(line), " = "); ok && about[key] != "" {
			line = strings.TrimSuffix(line, "\n") + " # " + about[key] + "\n"
		}
		text.WriteString(line)
	}
	text.WriteString(open)
	return text.Bytes(), nil
}

// comments collects the comment tags, which the TOML encoder ignores.
func comments(t reflect.Type, into map[string]string) {
	for _, f := range reflect.VisibleFields(t) {
		into[keyOf(f)] = f.Tag.Get("comment")
		if f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct {
			comments(f.Type.Elem(), into)
		}
	}
}

// unset returns a comment line for each zero field that has a default tag.
func unset(v reflect.Value) string {
	var lines strings.Builder
	for i, f := range reflect.VisibleFields(v.Type()) {
		if d := f.Tag.Get("default"); d != "" && v.Field(i).IsZero() {
			fmt.Fprintf(&lines, "# %s = %s # %s\n", keyOf(f), d, f.Tag.Get("comment"))
		}
	}
	return lines.String()
}

func keyOf(f reflect.StructField) string {
	key, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
	return key
}

// replaceFile creates or replaces a file that everybody may read.
func replaceFile(path, text string) error { return durable.Replace(path, []byte(text), 0o644) }
