package decode

import (
	"bytes"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/rangetable"
)

// Edition 0 has the tables of Unicode 15, as Go 1.26 does. They decide which names a tag can give, which names differ only
// in case, and which characters an error escapes. A later release of Unicode adds characters, and changes little else. So
// these functions ask the compiler's tables, and take back what is new. TestFormatOfEdition0Unicode checks each character.

var unicode15 = rangetable.Assigned("15.0.0")

// isUnassigned reports whether Unicode 15 lacks r, which is then no letter, has no case, and is not printable.
func isUnassigned(r rune) bool { return r >= utf8.RuneSelf && !unicode.Is(unicode15, r) }

// hasNoCase reports whether only a later release of Unicode can make r equal to another character. Release 15.1 has paired
// three old characters with others.
func hasNoCase(r rune) bool {
	return r == '\u1fd3' || r == '\u1fe3' || r == '\ufb06' || isUnassigned(r)
}

// equalFold is bytes.EqualFold with Unicode 15.
func equalFold(name string, other []byte) bool {
	equal := bytes.EqualFold([]byte(name), other)
	if !equal || stdJSON {
		return equal
	}
	for _, a := range name {
		b, size := utf8.DecodeRune(other)
		other = other[size:]
		if a != b && (hasNoCase(a) || hasNoCase(b)) {
			return false
		}
	}
	return true
}

// quote is strconv.Quote with Unicode 15.
func quote(text []byte) string {
	var out strings.Builder
	for _, r := range strconv.Quote(string(text)) {
		if isUnassigned(r) {
			out.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}
