package decode

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// checkSyntax returns the fault of data that is wrong for every type. The grammar is left to encoding/json, but only
// its verdict counts, which RFC 8259 fixes. The depth is checked first, because that package has a limit of its own.
func checkSyntax(data []byte) *fault {
	switch {
	case !utf8.Valid(data):
		return refuse(notUTF8)
	case nestedTooDeeply(data):
		return refuse(tooDeep)
	case !json.Valid(data):
		return refuse(notJSON)
	case hasUnpairedSurrogate(data):
		return refuse(unpairedSurrogate)
	}
	return nil
}

func nestedTooDeeply(data []byte) bool {
	depth := 0
	for i := 0; i < len(data) && depth <= depthMax; i++ {
		switch data[i] {
		case '"':
			i = closingQuote(data, i)
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
	}
	return depth > depthMax
}

// closingQuote returns a position beyond data if the string does not end.
func closingQuote(data []byte, opening int) int {
	i := opening + 1
	for ; i < len(data) && data[i] != '"'; i++ {
		if data[i] == '\\' {
			i++
		}
	}
	return i
}

// hasUnpairedSurrogate requires valid JSON.
func hasUnpairedSurrogate(data []byte) bool {
	for {
		i := bytes.IndexByte(data, '\\')
		if i < 0 {
			return false
		}
		var first, second rune
		first, data = cutEscape(data[i:])
		if !utf16.IsSurrogate(first) {
			continue
		}
		if data[0] == '\\' {
			second, data = cutEscape(data)
		}
		if utf16.DecodeRune(first, second) == utf8.RuneError {
			return true
		}
	}
}

// cutEscape removes the valid escape sequence with which data begins. The code is 0 unless it has the form \uXXXX.
func cutEscape(data []byte) (code rune, rest []byte) {
	if data[1] != 'u' {
		return 0, data[2:]
	}
	n, _ := strconv.ParseUint(string(data[2:6]), 16, 16)
	return rune(n), data[6:]
}

// A cursor steps through data that is known to be JSON. It therefore checks nothing, and treats commas and colons as
// white space.
type cursor struct {
	data []byte
	at   int
}

func separates(b byte) bool { return b <= ' ' || b == ',' || b == ':' }
func opens(b byte) bool     { return b == '{' || b == '[' }
func closes(b byte) bool    { return b == '}' || b == ']' }

// peek moves to the next token, and returns its first byte.
func (c *cursor) peek() byte {
	for separates(c.data[c.at]) {
		c.at++
	}
	return c.data[c.at]
}

// token consumes a bracket, a brace, a name or a scalar.
func (c *cursor) token() []byte {
	first := c.peek()
	start := c.at
	switch {
	case first == '"':
		c.at = closingQuote(c.data, start) + 1
	case opens(first) || closes(first):
		c.at++
	default:
		for c.at < len(c.data) && !separates(c.data[c.at]) && !closes(c.data[c.at]) {
			c.at++
		}
	}
	return c.data[start:c.at]
}

// enter consumes the next token if it is the given opening bracket or brace.
func (c *cursor) enter(opening byte) bool {
	if c.peek() != opening {
		return false
	}
	c.at++
	return true
}

// more reports whether the current array or object goes on, and otherwise consumes its end.
func (c *cursor) more() bool {
	if !closes(c.peek()) {
		return true
	}
	c.at++
	return false
}

// skip consumes a value.
func (c *cursor) skip() {
	if opens(c.token()[0]) {
		for c.more() {
			c.skip()
		}
	}
}

// unquote returns the contents of a valid string token, which may share its memory.
func unquote(token []byte) []byte {
	rest := token[1 : len(token)-1]
	i := bytes.IndexByte(rest, '\\')
	if i < 0 {
		return rest
	}
	text := make([]byte, 0, len(rest))
	for ; i >= 0; i = bytes.IndexByte(rest, '\\') {
		text = append(text, rest[:i]...)
		var r rune
		r, rest = cutCharacter(rest[i:])
		text = utf8.AppendRune(text, r)
	}
	return append(text, rest...)
}

// cutCharacter removes the escaped character with which data begins. An unpaired surrogate becomes U+FFFD.
func cutCharacter(data []byte) (r rune, rest []byte) {
	if i := strings.IndexByte("bfnrt", data[1]); i >= 0 {
		return rune("\b\f\n\r\t"[i]), data[2:]
	}
	if data[1] != 'u' {
		return rune(data[1]), data[2:]
	}
	first, rest := cutEscape(data)
	if !utf16.IsSurrogate(first) {
		return first, rest
	}
	if bytes.HasPrefix(rest, []byte(`\u`)) {
		second, afterPair := cutEscape(rest)
		if r := utf16.DecodeRune(first, second); r != utf8.RuneError {
			return r, afterPair
		}
	}
	return utf8.RuneError, rest
}
