package configfile

import (
	"fmt"
	"reflect"
	"strings"
	"time"
)

// Rules maps a key's path without indices, such as "cuts.from", to its constraints. A key without a rule is optional
// and may hold any value of its type.
type Rules map[string]Rule

// Rule constrains the value of one key.
type Rule struct {
	Least, Most int64  // bounds of a number, or of a duration in nanoseconds; both 0 means unbounded
	Needed      bool   // the key must be present and not empty
	Unless      string // a key of the same table whose presence lifts Needed
	Ignored     bool   // the key has no field, and is accepted because stored files have it
}

// Bounds returns the rule for a number or duration between least and most, inclusive.
func Bounds[T ~int | ~int64 | ~uint64](least, most T) Rule {
	return Rule{Least: int64(least), Most: int64(most)}
}

// Need is the rule for a required key.
var Need = Rule{Needed: true}

// Ignore is the rule for a key that has no effect.
var Ignore = Rule{Ignored: true}

// And combines two rules. If both have bounds, those of o apply.
func (r Rule) And(o Rule) Rule {
	if o.Least != 0 || o.Most != 0 {
		r.Least, r.Most = o.Least, o.Most
	}
	r.Needed, r.Unless = r.Needed || o.Needed, r.Unless+o.Unless
	return r
}

func (r Rule) bounded() bool { return r.Least != 0 || r.Most != 0 }

// check returns what is wrong with a number or duration, or "".
func (r Rule) check(n int64, t reflect.Type) string {
	if !r.bounded() || n >= r.Least && n <= r.Most {
		return ""
	}
	if t == typeDuration {
		return fmt.Sprintf("must be between %v and %v", time.Duration(r.Least), time.Duration(r.Most))
	}
	return fmt.Sprintf("must be between %d and %d", r.Least, r.Most)
}

// of returns the rule for the key at a path.
func (r Rules) of(path string) Rule { return r[plain(path)] }

// plain returns a path without its indices.
func plain(path string) string {
	for {
		head, rest, ok := strings.Cut(path, "[")
		if !ok {
			return path
		}
		_, rest, _ = strings.Cut(rest, "]")
		path = head + rest
	}
}

// Check returns an error for the first field of a struct with toml tags that is out of bounds. It treats zero fields as
// unset.
func (r Rules) Check(v any) error {
	if path, what := r.first(reflect.ValueOf(v), ""); what != "" {
		return &Error{What: strings.TrimPrefix(plain(path), ".") + " = " + what}
	}
	return nil
}

func (r Rules) first(v reflect.Value, path string) (at, what string) {
	switch k := v.Kind(); {
	case k == reflect.Struct:
		for _, f := range fieldsOf(v.Type()) {
			if at, what = r.first(v.Field(f.index), path+"."+f.name); what != "" {
				return at, what
			}
		}
	case k == reflect.Slice:
		for i := range v.Len() {
			if at, what = r.first(v.Index(i), fmt.Sprintf("%s[%d]", path, i)); what != "" {
				return at, what
			}
		}
	case v.IsZero() || !v.CanInt() && !v.CanUint():
	case v.CanInt():
		what = r.of(path[1:]).check(v.Int(), v.Type())
	default:
		what = r.of(path[1:]).check(int64(min(v.Uint(), 1<<63-1)), v.Type())
	}
	if what != "" {
		what = fmt.Sprintf("%v: %s", v, what)
	}
	return path, what
}
