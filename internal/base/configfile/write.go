package configfile

import (
	"bytes"
	"encoding/json/jsontext"
	"reflect"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// Marshal encodes a struct that ReadTOML can decode. A comment tag becomes a comment above its key. A zero field that
// has a default tag is written as a comment that shows the default. indent begins each line within a table.
func Marshal(v any, indent string) ([]byte, error) {
	var text bytes.Buffer
	encoder := toml.NewEncoder(&text).EnableMarshalerInterface().SetIndentTables(true).SetIndentSymbol(indent)
	err := encoder.Encode(spelled(reflect.ValueOf(v)).Interface())
	return text.Bytes(), err
}

// Assignment encodes one key with its value, which must be of a type that ReadTOML can decode.
func Assignment(key string, value any) string {
	var text strings.Builder
	encoder := toml.NewEncoder(&text).EnableMarshalerInterface().SetTablesInline(true).SetArraysMultiline(true)
	_ = encoder.Encode(map[string]any{key: spelled(reflect.ValueOf(value)).Interface()})
	return text.String()
}

// spelled returns a copy of v whose durations have a unit, and whose strings have the double quotes that users' scripts
// look for. The library would write nanoseconds and single quotes.
func spelled(v reflect.Value) reflect.Value {
	switch x := v.Interface().(type) {
	case time.Duration:
		return spelled(reflect.ValueOf(x.String()))
	case Size:
		text, _ := x.MarshalText()
		return spelled(reflect.ValueOf(string(text)))
	}
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.String:
		quoted, _ := jsontext.AppendQuote(nil, v.String()) // TOML has the escapes of JSON, and also needs one for DEL
		return reflect.ValueOf(unstable.RawMessage(bytes.ReplaceAll(quoted, []byte{0x7f}, []byte(`\u007f`))))
	case reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = spelled(v.Index(i)).Interface()
		}
		return reflect.ValueOf(list)
	case reflect.Struct:
		return spelledTable(v)
	}
	return v
}

func spelledTable(v reflect.Value) reflect.Value {
	var fields []reflect.StructField
	var values []reflect.Value
	for f, value := range v.Fields() {
		tag := f.Tag
		absent := strings.Contains(tag.Get("toml"), ",omit") || value.Kind() == reflect.Pointer || value.Kind() == reflect.Slice
		switch {
		case value.IsZero() && tag.Get("default") != "":
			value = reflect.ValueOf(unstable.RawMessage(tag.Get("default")))
			tag += ` commented:"true"`
		case value.IsZero() && absent:
			continue
		default:
			value = spelled(value)
		}
		fields = append(fields, reflect.StructField{Name: f.Name, Type: value.Type(), Tag: tag})
		values = append(values, value)
	}
	table := reflect.New(reflect.StructOf(fields)).Elem()
	for i, value := range values {
		table.Field(i).Set(value)
	}
	return table
}
