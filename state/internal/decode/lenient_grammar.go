package decode

import (
	"fmt"
	"strings"
)

// levelsMax bounds the recursion of the grammar and of all that follows it. Edition 0 refuses input with more levels of
// arrays and objects.
const levelsMax = 10000

// A grammar finds the first byte at which data stops being JSON. Each of its methods for a part of JSON either consumes
// that part and returns "", or stops at the offending byte and returns the words that edition 0 has for that place.
type grammar struct {
	data        []byte
	at          int
	apostrophes bool // a string may contain \'
}

func isJSON(data []byte) bool {
	g := grammar{data: data}
	return g.document() == ""
}

func isJSONNumber(text []byte) bool {
	g := grammar{data: text}
	return g.number() == "" && g.at == len(text)
}

// isInnerString checks a string that was inside another string. Only such a string may escape an apostrophe.
func isInnerString(text []byte) bool {
	g := grammar{data: text, apostrophes: true}
	return g.take('"') && g.text() == "" && g.at == len(text)
}

// next returns the current byte. At the end it returns 0, which is valid nowhere.
func (g *grammar) next() byte {
	if g.at == len(g.data) {
		return 0
	}
	return g.data[g.at]
}

// take consumes the current byte if it is b.
func (g *grammar) take(b byte) bool {
	if g.next() != b {
		return false
	}
	g.at++
	return true
}

// takeAny consumes the current byte if it is in set.
func (g *grammar) takeAny(set string) bool {
	if strings.IndexByte(set, g.next()) < 0 {
		return false
	}
	g.at++
	return true
}

// takeDigits consumes all decimal digits, and reports whether there was any.
func (g *grammar) takeDigits() bool {
	start := g.at
	for isDigit(g.next()) {
		g.at++
	}
	return g.at > start
}

// takeClosing consumes white space, and then the given bracket or brace if that follows.
func (g *grammar) takeClosing(b byte) bool {
	g.skipSpace()
	return g.take(b)
}

func (g *grammar) skipSpace() {
	for isSpace(g.next()) {
		g.at++
	}
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }
func isSpace(b byte) bool { return b == ' ' || b == '\t' || b == '\r' || b == '\n' }

func (g *grammar) document() (where string) {
	if where := g.value(0); where != "" {
		return where
	}
	g.skipSpace()
	if g.at < len(g.data) {
		return "after top-level value"
	}
	return ""
}

// value consumes a value that is inside so many levels of arrays and objects.
func (g *grammar) value(levels int) (where string) {
	g.skipSpace()
	switch first := g.next(); {
	case opens(first) && levels == levelsMax:
		return "exceeded max depth"
	case g.take('['):
		return g.array(levels + 1)
	case g.take('{'):
		return g.object(levels + 1)
	case g.take('"'):
		return g.text()
	case first == 't':
		return g.word("true")
	case first == 'f':
		return g.word("false")
	case first == 'n':
		return g.word("null")
	case first == '-' || isDigit(first):
		return g.number()
	}
	return "looking for beginning of value"
}

// array consumes the rest of an array.
func (g *grammar) array(levels int) (where string) {
	for first := true; !g.takeClosing(']'); first = false {
		if !first && !g.take(',') {
			return "after array element"
		}
		if where := g.value(levels); where != "" {
			return where
		}
	}
	return ""
}

// object consumes the rest of an object.
func (g *grammar) object(levels int) (where string) {
	for first := true; !g.takeClosing('}'); first = false {
		if !first && !g.take(',') {
			return "after object key:value pair"
		}
		if where := g.member(levels); where != "" {
			return where
		}
	}
	return ""
}

func (g *grammar) member(levels int) (where string) {
	g.skipSpace()
	if !g.take('"') {
		return "looking for beginning of object key string"
	}
	if where := g.text(); where != "" {
		return where
	}
	g.skipSpace()
	if !g.take(':') {
		return "after object key"
	}
	return g.value(levels)
}

// text consumes the rest of a string, which need not be UTF-8.
func (g *grammar) text() (where string) {
	for {
		b := g.next()
		if b < ' ' {
			return "in string literal"
		}
		g.at++
		switch b {
		case '"':
			return ""
		case '\\':
			if where := g.escape(); where != "" {
				return where
			}
		}
	}
}

// escape consumes what follows a backslash.
func (g *grammar) escape() (where string) {
	if g.takeAny(`"\/bfnrt`) || g.apostrophes && g.take('\'') {
		return ""
	}
	if !g.take('u') {
		return "in string escape code"
	}
	for range 4 {
		if !g.takeAny("0123456789abcdefABCDEF") {
			return `in \u hexadecimal character escape`
		}
	}
	return ""
}

func (g *grammar) word(word string) (where string) {
	for i := range len(word) {
		if !g.take(word[i]) {
			return fmt.Sprintf("in literal %s (expecting '%c')", word, word[i])
		}
	}
	return ""
}

func (g *grammar) number() (where string) {
	g.take('-')
	if !g.take('0') && !g.takeDigits() {
		return "in numeric literal"
	}
	if g.take('.') && !g.takeDigits() {
		return "after decimal point in numeric literal"
	}
	if !g.take('e') && !g.take('E') {
		return ""
	}
	g.takeAny("+-")
	if !g.takeDigits() {
		return "in exponent of numeric literal"
	}
	return ""
}
