package statetest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// document is a payload with a JSON object or array in it.
type document struct {
	prefix, suffix []byte
	root           any
}

// parseDocument finds the JSON that begins at the first bracket of a payload. Its root is nil if there is none.
func parseDocument(payload []byte) document {
	start := bytes.IndexAny(payload, "{[")
	if start < 0 {
		return document{}
	}
	decoder := json.NewDecoder(bytes.NewReader(payload[start:]))
	decoder.UseNumber()
	var root any
	if decoder.Decode(&root) != nil {
		return document{}
	}
	return document{payload[:start], payload[start+int(decoder.InputOffset()):], root}
}

// with returns the payload with another root.
func (d document) with(root any) []byte {
	text, err := json.Marshal(root)
	must(err)
	return slices.Concat(d.prefix, text, d.suffix)
}

// field is a value in a document, at any depth.
type field struct {
	name, parent string // the elements of an array share their name
	path         []any  // a string for each object, and an int for each array
	value        any
}

// flatten returns the field and all fields within it, in a fixed order.
func (f field) flatten() []field {
	list := []field{f}
	add := func(name string, key, value any) {
		child := field{f.name + name, f.name, append(slices.Clip(f.path), key), value}
		list = append(list, child.flatten()...)
	}
	switch v := f.value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			add(fmt.Sprintf(".%q", key), key, v[key])
		}
	case []any:
		for i, element := range v {
			add("[]", i, element)
		}
	}
	return list
}

// absent stands for the removal of a field.
const absent = ""

// oddValues has every JSON type, the zero values of Go's types, and extreme numbers and times.
var oddValues = []string{
	absent, `null`, `true`, `false`, `[]`, `[null]`, `{}`, `""`, `"x"`,
	`0`, `1`, `-1`, `0.5`, `9223372036854775807`, `-9223372036854775808`, `18446744073709551615`,
	`"0001-01-01T00:00:00Z"`, `"9999-12-31T23:59:59Z"`,
}

// replace returns a copy of root with one of oddValues at a path. It creates the objects and arrays on the way.
func replace(root any, path []any, value string) any {
	if len(path) == 0 {
		return json.RawMessage(value)
	}
	removes := len(path) == 1 && value == absent
	if key, ok := path[0].(string); ok {
		old, _ := root.(map[string]any)
		object := make(map[string]any)
		maps.Copy(object, old)
		object[key] = replace(old[key], path[1:], value)
		if removes {
			delete(object, key)
		}
		return object
	}
	old, _ := root.([]any)
	array := make([]any, max(len(old), 1))
	copy(array, old)
	i := min(path[0].(int), len(array)-1)
	if removes {
		return slices.Delete(array, i, i+1)
	}
	array[i] = replace(array[i], path[1:], value)
	return array
}
