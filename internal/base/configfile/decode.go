package configfile

import (
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/BurntSushi/toml"
)

// decoder fills a struct from a parsed TOML file.
type decoder struct {
	*TOML
	rules Rules
	top   []field // the top-level keys
}

var (
	typeDuration = reflect.TypeFor[time.Duration]()
	typeAddress  = reflect.TypeFor[Address]()
	typePath     = reflect.TypeFor[Path]()
	typeSize     = reflect.TypeFor[Size]()
)

// field is a field of a struct and its name in a file.
type field struct {
	name  string
	index int
}

func fieldsOf(t reflect.Type) []field {
	out := make([]field, t.NumField())
	for i := range out {
		name, _, _ := strings.Cut(t.Field(i).Tag.Get("toml"), ",")
		out[i] = field{name, i}
	}
	return out
}

// table fills a struct from the table at path. words is the prefix of its errors, such as "member 2: ".
func (d *decoder) table(into reflect.Value, content map[string]any, path, words string) {
	fields := fieldsOf(into.Type())
	taken := map[string]string{}
	for _, key := range sortedKeys(content) {
		i := slices.IndexFunc(fields, func(f field) bool { return strings.EqualFold(f.name, key) })
		if d.rules.of(join(path, strings.ToLower(key))).Ignored {
			continue
		}
		if i < 0 {
			d.Wrong(join(path, key), "%sunknown key %s%s", words, printable(key), d.instead(fields, key, path))
			continue
		}
		f := fields[i]
		if other, twice := taken[f.name]; twice {
			d.Wrong(join(path, f.name), "%s%s and %s are the same key; remove one of them", words, other, key)
			continue
		}
		taken[f.name] = key
		d.value(into.Field(f.index), content[key], join(path, f.name), words+f.name)
	}
	for _, f := range fields {
		r := d.rules.of(join(path, f.name))
		if _, there := taken[f.name]; !there && r.Needed && (r.Unless == "" || taken[r.Unless] == "") {
			d.Wrong(join(path, f.name), "%s%s is missing", words, f.name)
		}
	}
}

func join(path, key string) string { return strings.TrimPrefix(path+"."+key, ".") }

func sortedKeys(m map[string]any) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// value fills a field from the value at path.
func (d *decoder) value(into reflect.Value, v any, path, words string) {
	switch into.Kind() {
	case reflect.Struct:
		if content, ok := v.(map[string]any); ok {
			d.table(into, content, path, words+": ")
			return
		}
		d.Wrong(path, "%s must be a table: write [%s] with its keys on the following lines", words, path)
	case reflect.Pointer: // an optional table
		into.Set(reflect.New(into.Type().Elem()))
		d.value(into.Elem(), v, path, words)
	case reflect.Slice:
		d.list(into, v, path, words)
	default:
		what := d.single(into, v, d.rules.of(path))
		if what != "" {
			d.Wrong(path, "%s = %s: %s", words, shown(v), what)
		}
	}
}

// list fills a slice. Errors identify a table in the list by its id, if it has one.
func (d *decoder) list(into reflect.Value, v any, path, words string) {
	elem := into.Type().Elem()
	tables, ok := v.([]map[string]any)
	list, plain := v.([]any)
	for _, t := range tables {
		list = append(list, t)
	}
	switch {
	case ok || plain:
	case elem.Kind() == reflect.Struct:
		d.Wrong(path, "%s is an array of tables: write [[%s]]", words, path)
		return
	default:
		d.Wrong(path, "%s = %s: expected a list, such as [%s]", words, shown(v), shown(v))
		return
	}
	into.Set(reflect.MakeSlice(into.Type(), len(list), len(list)))
	for i, x := range list {
		name := words
		if t, ok := x.(map[string]any); ok && t["id"] != nil {
			name += fmt.Sprintf(" %v", t["id"])
		}
		d.value(into.Index(i), x, fmt.Sprintf("%s[%d]", path, i), name)
	}
}

// single fills a field with a scalar value. It returns what is wrong with the value, or "".
func (d *decoder) single(into reflect.Value, v any, r Rule) string {
	text, isText := v.(string)
	if isText {
		text = strings.TrimSpace(text)
		if text == "" && r.Needed {
			return "must not be empty"
		}
	}
	switch t := into.Type(); {
	case t == typeDuration:
		n, what := duration(v)
		into.SetInt(int64(n))
		if what == "" && !(isText && text == "") {
			what = r.check(int64(n), t)
		}
		return what
	case t == typeSize:
		n, what := size(v)
		into.SetInt(int64(n))
		return what
	case into.Kind() == reflect.String && !isText:
		return "expected a string in quotes"
	case t == typeAddress:
		a, err := ParseAddress(text)
		into.SetString(string(a))
		return errorText(err)
	case t == typePath:
		p, err := Path(text).Beside(d.name, os.LookupEnv)
		into.SetString(p)
		return errorText(err)
	case into.Kind() == reflect.String:
		into.SetString(v.(string))
		return ""
	case into.Kind() == reflect.Bool:
		b, ok := v.(bool)
		into.SetBool(b)
		if !ok {
			return "expected true or false, without quotes"
		}
		return ""
	}
	return number(into, v, r)
}

func errorText(err error) string {
	if err != nil {
		return err.Error()
	}
	return ""
}

// number fills an integer field.
func number(into reflect.Value, v any, r Rule) string {
	n, ok := v.(int64)
	if !ok {
		return "expected an integer, without quotes"
	}
	if what := r.check(n, into.Type()); what != "" {
		return what
	}
	switch {
	case into.CanInt() && !into.OverflowInt(n):
		into.SetInt(n)
	case into.CanUint() && n < 0:
		return "must not be negative"
	case into.CanUint() && !into.OverflowUint(uint64(n)):
		into.SetUint(uint64(n))
	default:
		return fmt.Sprintf("must be at most %d", uint64(math.MaxUint64)>>(64-into.Type().Bits()))
	}
	return ""
}

// duration parses a duration. Every value except zero needs a unit.
func duration(v any) (time.Duration, string) {
	const want = `expected a number and a unit in quotes, such as "1500ms" or "1.5s"`
	text, ok := v.(string)
	if text = strings.ReplaceAll(text, " ", ""); ok && text == "" || v == int64(0) {
		return 0, ""
	}
	n, err := time.ParseDuration(text)
	if !ok || err != nil {
		return 0, want
	}
	return n, ""
}

// shown formats a value in TOML syntax.
func shown(v any) string {
	b, err := toml.Marshal(map[string]any{"v": v})
	if _, value, ok := strings.Cut(string(b), "v = "); err == nil && ok {
		return strings.TrimSpace(value)
	}
	return fmt.Sprint(v)
}
