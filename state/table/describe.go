package table

import (
	"encoding/hex"
	"fmt"
	"math/big"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
)

// declared has the names of all tables and indexes. Other keys can look like theirs by chance.
var declared sync.Map

func init() { storeprobe.DescribeRecord = describe }

// describe is storeprobe.DescribeRecord. The entry may come from a faulty member, and have any form.
func describe(key string, value []byte) (name string, record any) {
	space, encoded, _ := strings.Cut(key, "/")
	tableName, _, isIndex := strings.Cut(space, ".")
	_, known := declared.Load(space)
	fields, ok := formatKey(encoded)
	if !known || !ok {
		return "", nil
	}
	if !isIndex {
		if decoder.Unmarshal(value, &record) != nil {
			return space + fields, nil
		}
		return space + fields, forJSON(record)
	}
	if primary, ok := formatKey(string(value)); ok {
		record = tableName + primary
	}
	return space + fields, record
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
