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

	"github.com/cometbft/cometbft/libs/pubsub/query"
)

// params are the parameters of a call. Each method returns the zero value for one that is absent or malformed, and
// keeps the first mistake in err. Unknown names are ignored, as in CometBFT.
type params struct {
	get func(name string) string // returns the value as it was sent, or ""
	uri bool
	err error

	method string
	parsed map[string]any // if it is not nil, it gets each parameter that is read; see Read.Params
}

// keep adds a parameter to parsed.
func keep[T any](p *params, name string, value T) T {
	if p.parsed != nil {
		p.parsed[name] = value
	}
	return value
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

// number accepts a number with or without quotes.
func (p *params) number(name string) int64 {
	v, ok := p.value(name)
	if !ok {
		return 0
	}
	n, err := strconv.ParseInt(strings.Trim(v, `"`), 10, 64)
	p.check(name, err == nil && n >= 0, "a whole number that is not negative")
	return keep(p, name, n)
}

// positive is like number, but refuses 0.
func (p *params) positive(name string) int64 {
	n := p.number(name)
	_, given := p.value(name)
	p.check(name, !given || n > 0, "greater than 0")
	return n
}

func (p *params) flag(name string) bool {
	v, ok := p.value(name)
	p.check(name, !ok || v == "true" || v == "false", "true or false")
	return keep(p, name, v == "true")
}

// encoding is how a JSON string holds bytes. A URI has its own two forms for all of them.
type encoding struct {
	name   string
	decode func(string) ([]byte, error)
}

var (
	asText   = encoding{"a string", func(s string) ([]byte, error) { return []byte(s), nil }}
	asHex    = encoding{"a string in hex", hex.DecodeString}
	asBase64 = encoding{"a string in base64", decodeBase64}
	asURI    = encoding{`"text" in double quotes, or 0x and hex digits`, asText.decode}
)

// decodeBase64 returns a slice without much spare capacity. The decoder allocates space for the line breaks that it
// skips, so a transaction that the mempool counts as a few bytes could otherwise hold a megabyte.
func decodeBase64(s string) ([]byte, error) {
	b, err := base64.StdEncoding.DecodeString(s)
	return bytes.Clone(b), err
}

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

func (p *params) text(name string) string { return keep(p, name, string(p.bytes(name, asText))) }

func (p *params) tx() []byte {
	p.require("tx")
	return keep(p, "tx", p.bytes("tx", asBase64))
}

// CometBFT's limits. A longer query is refused, and a larger page is shortened.
const (
	queryBytesMax        = 512
	pageDefault, pageMax = 30, 100
)

// query parses a query in CometBFT's language.
func (p *params) query() (text string, q *query.Query) {
	p.require("query")
	text = p.text("query")
	p.check("query", len(text) <= queryBytesMax, fmt.Sprintf("at most %d bytes long", queryBytesMax))
	if p.err != nil {
		return "", nil
	}
	q, err := query.New(text)
	p.check("query", err == nil, fmt.Sprintf("in CometBFT's query language: %v", err))
	return text, q
}

// page selects a part of a list.
type page struct {
	number int64 // from 1
	size   int
}

func (p *params) page() page { return page{max(p.positive("page"), 1), p.pageSize("per_page")} }

func (p *params) pageSize(name string) int {
	return int(min(cmp.Or(p.number(name), pageDefault), pageMax))
}

func (p page) has(index int) bool { return int64(index/p.size) == p.number-1 }

// check returns an error unless a list of a length has the page. An empty list has one.
func (p page) check(length int) error {
	if pages := max(length-1, 0)/p.size + 1; p.number > int64(pages) {
		return fmt.Errorf("page should be within [1, %d] range, given %d", pages, p.number)
	}
	return nil
}
