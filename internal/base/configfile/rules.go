package configfile

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
)

// Rules maps a key's path without indices, such as "cuts.from", to its constraints. A key without a rule is optional
// and may hold any value of its type.
type Rules map[string]Rule

// Rule constrains the value of one key.
type Rule struct {
	Least, Most int64        // bounds of a number, or of a duration in nanoseconds; both 0 means unbounded
	Needed      bool         // the key must be present and not empty
	Unless      string       // a key of the same table whose presence lifts Needed
	Ignored     reflect.Type // of a key that has no field, and is accepted because stored files have it
}

// Bounds returns the rule for a number or duration between least and most, inclusive.
func Bounds[T ~int | ~int64 | ~uint64](least, most T) Rule {
	return Rule{Least: int64(least), Most: int64(most)}
}

// Need is the rule for a required key.
var Need = Rule{Needed: true}

// Ignore returns the rule for a key of type T that has no effect.
func Ignore[T any]() Rule { return Rule{Ignored: reflect.TypeFor[T]()} }

// And combines two rules. If both have bounds, those of o apply.
func (r Rule) And(o Rule) Rule {
	if o.Least != 0 || o.Most != 0 {
		r.Least, r.Most = o.Least, o.Most
	}
	r.Needed, r.Unless = r.Needed || o.Needed, r.Unless+o.Unless
	return r
}

// of returns the rule for the key at a path.
func (r Rules) of(path string) Rule { return r[plain(path)] }

// plain returns a path without its indices.
func plain(path string) string {
	head, rest, indexed := strings.Cut(path, "[")
	if !indexed {
		return path
	}
	_, rest, _ = strings.Cut(rest, "]")
	return head + plain(rest)
}

// Check returns an error if a field of a struct with toml tags is out of bounds. It treats zero fields as unset. Pass a
// pointer if the struct has an Address or a Path, which it normalizes.
func (r Rules) Check(v any) error {
	t := TOML{rules: r}
	t.check(reflect.ValueOf(v), "", "")
	return t.Err()
}

// check applies the rules to the decoded value at a path, and normalizes addresses and paths. words names the value in
// errors, such as "member 2: address". If t has no keys, a program has built the value, and only the bounds apply.
func (t *TOML) check(v reflect.Value, path, words string) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		for i := 0; i < v.Len() && !t.full(); i++ {
			t.check(v.Index(i), fmt.Sprintf("%s[%d]", path, i), words)
		}
	case reflect.Struct:
		if t.Has(join(path, "id")) {
			words += fmt.Sprint(" ", v.FieldByName("ID"))
		}
		for f, field := range v.Fields() {
			at := join(path, KeyOf(f))
			name := strings.TrimPrefix(words+": "+KeyOf(f), ": ")
			if t.Has(at) || !field.IsZero() {
				t.check(field, at, name)
			} else if t.keys != nil && t.rules.of(at).Needed && !t.Has(join(path, t.rules.of(at).Unless)) {
				t.Wrong(at, "%s is missing", name)
			}
		}
	case reflect.String:
		text := v.String()
		if err := t.normalize(v, path); err != nil {
			t.Wrong(path, "%s = %.100q: %v", words, text, err)
		}
	case reflect.Bool:
	default:
		r := t.rules.of(path)
		n := v.Convert(reflect.TypeFor[int64]()).Int()
		if (r.Least != 0 || r.Most != 0) && (n < r.Least || n > r.Most) {
			t.Wrong(path, "%s = %v: must be between %v and %v", words, v, reflect.ValueOf(r.Least).Convert(v.Type()), reflect.ValueOf(r.Most).Convert(v.Type()))
		}
	}
}

// normalize checks a string. It parses an Address, and resolves a Path.
func (t *TOML) normalize(v reflect.Value, path string) (err error) {
	if t.rules.of(path).Needed && strings.TrimSpace(v.String()) == "" {
		return errors.New("must not be empty")
	}
	switch text := v.Interface().(type) {
	case Address:
		text, err = ParseAddress(string(text))
		v.SetString(string(text))
	case Path:
		var resolved string
		resolved, err = text.Beside(t.name, os.LookupEnv)
		v.SetString(resolved)
	}
	return err
}
