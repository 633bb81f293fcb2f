package rpc

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// params are the parameters of a call. Each method returns the zero value for one that is absent or malformed, and
// keeps the first mistake in err. Unknown names are ignored, as in CometBFT.
type params struct {
	get func(name string) string // returns the value as it was sent, or ""
	uri bool
	err error
}

// uriParams parses the query of a URI, and a form in the body.
func uriParams(query string, form []byte) *params {
	values, err := url.ParseQuery(query + "&" + string(form))
	return &params{get: values.Get, uri: true, err: err}
}

// namesMax bounds the names in an object of parameters, because short ones take far more memory than their text.
const namesMax = 32

// jsonParams parses an object, or an array in the order of names. The text is valid JSON, or empty.
func jsonParams(text json.RawMessage, names []string) *params {
	named := make(map[string]json.RawMessage)
	p := &params{get: func(name string) string { return string(named[name]) }}
	d := json.NewDecoder(bytes.NewReader(text))
	first, _ := d.Token()
	limit := map[json.Token]int{json.Delim('{'): namesMax, json.Delim('['): len(names)}[first]
	for i := 0; i < limit && d.More(); i++ {
		var name json.Token
		if first == json.Delim('[') {
			name = names[i]
		} else {
			name, _ = d.Token()
		}
		var value json.RawMessage
		_ = d.Decode(&value)
		named[fmt.Sprint(name)] = value
	}
	if _, nested := first.(json.Delim); d.More() || !nested && len(text) > 0 && string(text) != "null" {
		p.err = fmt.Errorf("params must be an object with at most %d names, or an array of at most %d values %v", namesMax, len(names), names)
	}
	return p
}

// value returns a parameter as it was sent, and whether it is present.
func (p *params) value(name string) (string, bool) {
	v := p.get(name)
	return v, v != "" && v != "null"
}

func (p *params) check(name string, ok bool, want string) {
	if !ok {
		p.err = cmp.Or(p.err, errors.New(name+" must be "+want))
	}
}

func (p *params) require(name string) {
	_, ok := p.value(name)
	p.check(name, ok, "given")
}

// height accepts a number with or without quotes.
func (p *params) height(name string) int64 {
	v, ok := p.value(name)
	if !ok {
		return 0
	}
	n, err := strconv.ParseInt(strings.Trim(v, `"`), 10, 64)
	p.check(name, err == nil && n >= 0, "a whole number that is not negative")
	return n
}

func (p *params) flag(name string) bool {
	v, ok := p.value(name)
	p.check(name, !ok || v == "true" || v == "false", "true or false")
	return v == "true"
}

// encoding is how a JSON string holds bytes. A URI has its own two forms for all of them.
type encoding struct {
	name   string
	decode func(string) ([]byte, error)
}

var (
	asText   = encoding{"a string", func(s string) ([]byte, error) { return []byte(s), nil }}
	asHex    = encoding{"a string in hex", hex.DecodeString}
	asBase64 = encoding{"a string in base64", base64.StdEncoding.DecodeString}
	asURI    = encoding{`"text" in double quotes, or 0x and hex digits`, asText.decode}
)

func (p *params) bytes(name string, e encoding) (b []byte) {
	v, ok := p.value(name)
	if !ok {
		return nil
	}
	if p.uri {
		e = asURI
	}
	var text string
	var err error
	if p.uri && (strings.HasPrefix(v, "0x") || strings.HasPrefix(v, "0X")) {
		b, err = hex.DecodeString(v[2:])
	} else if err = json.Unmarshal([]byte(v), &text); err == nil {
		b, err = e.decode(text)
	}
	p.check(name, err == nil, e.name)
	return b
}
