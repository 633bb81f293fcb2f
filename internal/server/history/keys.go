package history

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"
)

// keyPattern is the value of a --key. It matches each key or name that begins with its text.
//
// People rarely type a name exactly as it is printed, and a miss suggests that nobody has changed the record. So a pattern
// such as bids(Müller, 7) is also compared field by field, in any usual spelling. A surplus match misleads nobody, because
// the output has the exact name.
type keyPattern struct {
	whole  keyField // for plain keys
	space  string   // the table or index
	fields []keyField
}

// keyField is a field of a name, as it is typed or printed.
type keyField struct {
	raw     string
	text    string // without quotes and escapes, and folded
	partial bool   // nothing ends it, so it is a prefix
}

func parseKey(text string) keyPattern {
	p := keyPattern{whole: parseField(text)}
	p.space, p.fields = parseName(text)
	return p
}

var (
	// fieldSyntax matches a field and the comma after it. A comma between quotes belongs to the field.
	fieldSyntax = regexp.MustCompile(`(?s)^\s*("(?:\\.|[^"\\])*"?|'(?:\\.|[^'\\])*'|[^,]*?)\s*(,|\)$|$)`)
	// hexadecimal matches bytes, public keys and digests, but no words such as "Ada".
	hexadecimal = regexp.MustCompile(`0[xX][[:xdigit:]]*|[[:xdigit:]]{8}[[:xdigit:]-]*`)
)

func parseName(name string) (space string, fields []keyField) {
	space, rest, _ := strings.Cut(strings.TrimSpace(name), "(")
	for rest != "" {
		m := fieldSyntax.FindStringSubmatch(rest) // the last alternative matches any text
		f := parseField(m[1])
		f.partial = f.partial && m[2] == ""
		fields, rest = append(fields, f), rest[len(m[0]):]
	}
	return strings.TrimSpace(space), fields
}

func parseField(raw string) keyField {
	for _, quotes := range [][2]string{{`"`, `"`}, {"'", "'"}, {"`", "`"}, {"“", "”"}, {"‘", "’"}} {
		if inner, ok := strings.CutPrefix(raw, quotes[0]); ok {
			inner, closed := strings.CutSuffix(inner, quotes[1])
			return keyField{raw, fold(unescape(inner)), !closed}
		}
	}
	return keyField{raw, fold(unescape(raw)), true}
}

// unescape resolves the escapes of Go, unless the text has an invalid one.
func unescape(text string) string {
	if plain, err := strconv.Unquote(`"` + text + `"`); err == nil {
		return plain
	}
	return text
}

// fold gives a text one Unicode normal form, and lower-case hexadecimal digits.
func fold(text string) string {
	return hexadecimal.ReplaceAllStringFunc(norm.NFC.String(text), strings.ToLower)
}

// matches reports whether the pattern selects a key. The name is empty unless the key belongs to a table.
func (p keyPattern) matches(key, name string) bool {
	switch {
	case strings.HasPrefix(key, p.whole.raw) || strings.HasPrefix(name, p.whole.raw):
		return true
	case name == "":
		return strings.HasPrefix(fold(key), p.whole.text)
	case !strings.HasPrefix(name, p.space+"("):
		return false
	}
	_, stored := parseName(name)
	for _, f := range p.fields {
		switch {
		case len(stored) >= 1 && f.matches(stored[0]):
			stored = stored[1:]
		case len(stored) >= 2 && f.matchesTime(stored[0], stored[1]):
			stored = stored[2:]
		default:
			return false
		}
	}
	return true
}

func (f keyField) matches(stored keyField) bool {
	text := f.text
	switch {
	case strings.HasPrefix(stored.raw, "0x"):
		text = "0x" + strings.TrimPrefix(strings.ToLower(text), "0x")
	case stored.raw == "0" && text == "false", stored.raw == "1" && text == "true":
		return true
	}
	return stored.text == text || f.partial && strings.HasPrefix(stored.text, text)
}

// timeLayouts has the spellings of a time, and the period that each covers. A time without a zone is in UTC.
var timeLayouts = map[string]time.Duration{
	time.DateOnly: 24 * time.Hour, "2006-01-02T15:04": time.Minute, "2006-01-02T15:04:05": time.Second, time.RFC3339: time.Second,
}

// matchesTime compares the field with a time, which a name shows as two numbers.
func (f keyField) matchesTime(seconds, nanoseconds keyField) bool {
	s, errSeconds := strconv.ParseInt(seconds.raw, 10, 64)
	n, errNanoseconds := strconv.ParseInt(nanoseconds.raw, 10, 64)
	if errSeconds != nil || errNanoseconds != nil {
		return false
	}
	for layout, period := range timeLayouts { // at most one fits
		from, err := time.Parse(layout, strings.Replace(f.text, " ", "T", 1))
		if err != nil {
			continue
		}
		since := time.Unix(s, n).Sub(from)
		if strings.Contains(f.text, ".") {
			return since == 0
		}
		return 0 <= since && since < period
	}
	return false
}
