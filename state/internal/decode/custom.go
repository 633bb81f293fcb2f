package decode

import (
	"encoding"
	"encoding/json"
	"math/big"
	"reflect"
	"regexp"
	"time"
)

// custom decodes a type that has an UnmarshalJSON or UnmarshalText method.
func (d *decoder) custom(v reflect.Value) *fault {
	target := v.Addr().Interface()
	if _, takesNull := target.(json.Unmarshaler); !takesNull && d.null(v) {
		return nil
	}
	// Most methods call json.Unmarshal, which ignores case. A raw message may instead be meant for a map.
	_, raw := target.(*json.RawMessage)
	d.peek()
	start := d.at
	if f := d.opaque(!raw); f != nil {
		return f
	}
	return unmarshal(target, d.data[start:d.at:d.at])
}

// opaque consumes a value, and checks the rules that need no type.
func (d *decoder) opaque(ignoreCase bool) *fault {
	switch token := d.token(); {
	case token[0] == '{':
		seen := make(map[string]bool)
		for d.more() {
			name := unquote(d.token())
			key := string(name)
			if ignoreCase {
				key = fold(key)
			}
			if seen[key] {
				return refuse(repeatedName).inMember(name)
			}
			seen[key] = true
			if f := d.opaque(ignoreCase); f != nil {
				return f.inMember(name)
			}
		}
	case token[0] == '[':
		for i := 0; d.more(); i++ {
			if f := d.opaque(ignoreCase); f != nil {
				return f.inElement(i)
			}
		}
	case isNumber(token) && len(token) > numberMax:
		return refuse(longNumber)
	}
	return nil
}

// plainFraction excludes other bases, in which "010/1" is 8, and exponents with which ten bytes yield a million digits.
var plainFraction = regexp.MustCompile(`^"-?(0|[1-9]\d*)(/[1-9]\d*|(\.\d+)?([eE][+-]?\d{1,3})?)"$`)

// unmarshal passes a value to the method of target. It guards those types of the standard library that accept too much.
func unmarshal(target any, value []byte) *fault {
	switch target := target.(type) {
	case *time.Time:
		return setTime(target, value)
	case *big.Int:
		if !isNumber(value) {
			return refuse(wantNumber)
		}
	case *big.Rat, *big.Float:
		if len(value) > numberMax+len(`""`) || !plainFraction.Match(value) {
			return refuse(invalidValue)
		}
	}

	var err error
	switch target := target.(type) {
	case json.Unmarshaler:
		err = target.UnmarshalJSON(value)
	case encoding.TextUnmarshaler:
		if value[0] != '"' {
			return refuse(wantString)
		}
		err = target.UnmarshalText(unquote(value))
	}
	if err != nil {
		return refuse(invalidValue) // The method's text may change with any release of its module.
	}
	detachLocalZone(reflect.ValueOf(target))
	return nil
}

// detachLocalZone corrects a type that embeds time.Time, and so inherits the method that setTime avoids. The time gets the
// zone that this method would have chosen on a machine with another offset.
func detachLocalZone(target reflect.Value) {
	v := target.Elem()
	if v.Kind() != reflect.Struct {
		return
	}
	f, found := v.Type().FieldByName("Time")
	if !found || pointee(f.Type) != reflect.TypeFor[time.Time]() {
		return
	}
	v, _ = v.FieldByIndexErr(f.Index) // The value is invalid if a pointer on the way is nil.
	v = reflect.Indirect(v)
	if !v.CanSet() {
		return
	}
	if t, _ := reflect.TypeAssert[time.Time](v); t.Location() == time.Local {
		_, offset := t.Zone()
		v.Set(reflect.ValueOf(t.In(time.FixedZone("", offset))))
	}
}

// rfc3339 fixes the grammar of times. Package time accepts more, such as offsets that it cannot encode again.
var rfc3339 = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$`)

// setTime avoids Time.UnmarshalJSON, which attaches the machine's time zone if that has the same offset. Replicas in
// different zones would then disagree about the result of AddDate.
func setTime(target *time.Time, value []byte) *fault {
	if value[0] != '"' {
		return refuse(wantTime)
	}
	text := unquote(value)
	t, err := time.ParseInLocation(time.RFC3339, string(text), time.UTC)
	if err != nil || !rfc3339.Match(text) {
		return refuse(wantTime)
	}
	*target = t
	return nil
}
