package table

import (
	"encoding/hex"
	"fmt"
	"math/big"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/state/table/internal/record"
)

// declared has the names of all tables and indexes. Other keys can look like theirs by chance.
var declared sync.Map

func init() { storeprobe.DescribeRecord = describe }

// describe is storeprobe.DescribeRecord. The entry may come from a faulty member, and have any form.
func describe(key string, value []byte) (name string, shown any) {
	space, encoded, _ := strings.Cut(key, "/")
	tableName, _, isIndex := strings.Cut(space, ".")
	_, known := declared.Load(space)
	fields, ok := formatKey(encoded)
	if !known || !ok {
		return "", nil
	}
	if !isIndex {
		return space + fields, forJSON(record.Untyped(value))
	}
	if primary, ok := formatKey(string(value)); ok {
		shown = tableName + primary
	}
	return space + fields, shown
}

// forJSON converts a decoded record so that package json loses none of its bytes.
func forJSON(v any) any {
	switch v := v.(type) {
	case map[any]any:
		object := make(map[string]any, len(v))
		for key, value := range v {
			object[fmt.Sprint(forJSON(key))] = forJSON(value)
		}
		return object
	case []any:
		for i := range v {
			v[i] = forJSON(v[i])
		}
	case []byte:
		return "0x" + hex.EncodeToString(v)
	case string:
		if !utf8.ValidString(v) {
			return map[string]any{"base64": []byte(v)}
		}
	case big.Int:
		return &v
	}
	return v
}
