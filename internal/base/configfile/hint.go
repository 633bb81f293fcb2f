package configfile

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/BurntSushi/toml"
)

// instead returns advice for an unknown key: a key with a similar spelling, a top-level key that was placed inside a
// table, or the list of valid keys.
func (d *decoder) instead(fields []field, key, path string) string {
	best, least := "", 3
	for _, f := range fields {
		if n := distance(strings.ToLower(key), f.name); n < least && n < len(f.name) {
			best, least = f.name, n
		}
	}
	if best != "" {
		return fmt.Sprintf("; did you mean %s?", best)
	}
	for _, f := range d.top {
		if path != "" && strings.EqualFold(f.name, key) {
			return fmt.Sprintf("; %s is a top-level key, so move it above the first line that begins with [", f.name)
		}
	}
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.name
	}
	return "; the valid keys are " + strings.Join(names, ", ")
}

// distance returns the Levenshtein distance between a and b.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		corner := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := corner
			if a[i] != b[j] {
				change++
			}
			corner = row[j+1]
			row[j+1] = min(change, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

// syntax converts a parse error to an *Error. If the line has a common typing mistake, the error describes that.
func syntax(name, text string, err error) error {
	p, ok := errors.AsType[toml.ParseError](err)
	if !ok {
		return &Error{File: name, What: err.Error()}
	}
	e := &Error{File: name, Line: p.Position.Line, What: strings.TrimPrefix(p.Message, "toml: ")}
	lines := strings.Split(text, "\n")
	if e.Line < 1 || e.Line > len(lines) {
		return e
	}
	if hint := typed(lines[e.Line-1]); hint != "" {
		e.What = hint
	}
	return e
}

// typed describes the common typing mistake in a line that is not valid TOML. It returns "" if it finds none.
func typed(line string) string {
	s := strings.TrimSpace(line)
	for _, c := range line {
		if unicode.In(c, unicode.Pi, unicode.Pf) || c == '\u201e' || c == '\u201a' {
			return fmt.Sprintf("found the typographic quote %c; write \" instead", c)
		}
		if c != ' ' && c != '\t' && (unicode.IsSpace(c) || unicode.Is(unicode.Cf, c)) {
			return fmt.Sprintf("found the invisible character %U; retype the line", c)
		}
	}
	key, value, assigned := strings.Cut(s, "=")
	value = strings.TrimSpace(value)
	switch {
	case strings.HasPrefix(s, "```"):
		return "``` is Markdown, not TOML; remove this line"
	case strings.HasPrefix(s, "//"), strings.HasPrefix(s, ";"), strings.HasPrefix(s, "/*"), strings.HasPrefix(s, "--"):
		return "comments must begin with #"
	case !assigned && strings.Contains(s, ":"):
		return "invalid TOML: expected KEY = VALUE"
	case strings.ContainsRune(value, '\\'):
		return `a backslash in "double quotes" must be written \\; or use 'single quotes'`
	case assigned && strings.Contains("true false", strings.ToLower(value)) && value != "":
		return fmt.Sprintf("expected %s = %s, in lower case", strings.TrimSpace(key), strings.ToLower(value))
	}
	return ""
}

// printable quotes a key if it has characters that a terminal would interpret or hide.
func printable(key string) string {
	if strings.ContainsFunc(key, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return fmt.Sprintf("%q", key)
	}
	return key
}
