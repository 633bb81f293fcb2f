package storeprobe

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
)

// DescribeRecord returns the name of an entry of package state/table in printable ASCII, or "" for another entry. The
// record is for package json, and is nil if it cannot be decoded. That package sets this function.
var DescribeRecord = func(string, []byte) (name string, record any) { return "", nil }

// Entry returns an application's key in printable ASCII. If the value belongs to a table, it also returns that as JSON.
func Entry(key string, value []byte) (name string, record json.RawMessage) {
	name, decoded := DescribeRecord(key, value)
	if name == "" {
		return strconv.QuoteToASCII(key), nil
	}
	if decoded != nil {
		record, _ = JSON(decoded) // without it, the caller shows the bytes
	}
	return name, record
}

// JSON encodes a value on one line of printable ASCII, so that users' text cannot control a terminal.
func JSON(value any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(value); err != nil {
		return nil, err
	}
	text := make([]byte, 0, b.Len())
	for _, r := range strings.TrimSuffix(b.String(), "\n") {
		if r <= '~' {
			text = append(text, byte(r))
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			text = fmt.Appendf(text, `\u%04x`, unit)
		}
	}
	return text, nil
}

// Quote returns any bytes as a Go string in printable ASCII. It prefers backquotes if that saves escapes.
func Quote(data []byte) string {
	plain := !bytes.ContainsFunc(data, func(r rune) bool { return r < ' ' || r > '~' || r == '`' })
	if plain && bytes.ContainsRune(data, '"') {
		return "`" + string(data) + "`"
	}
	return strconv.QuoteToASCII(string(data))
}
