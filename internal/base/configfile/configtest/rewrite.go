// Package configtest tests a file parser with variants of a valid file: equivalent ones that it must accept, and
// mistaken ones that it must reject.
package configtest

import (
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// rewriting produces a variant of a text. It returns the text unchanged if it does not apply.
type rewriting struct {
	name string
	do   func(text string, n int) string // n chooses where
}

// saved lists the encodings and line endings that editors and operating systems produce.
var saved = []rewriting{
	{"byte-order mark", func(s string, _ int) string { return "\ufeff" + s }},
	{"Windows line ends", func(s string, _ int) string { return strings.ReplaceAll(s, "\n", "\r\n") }},
	{"no last line end", func(s string, _ int) string { return strings.TrimRight(s, "\n") }},
	{"lines at the end", func(s string, _ int) string { return s + "\n \n\n" }},
	{"UTF-16", func(s string, _ int) string { return "\xff\xfe" + utf16(s, 0) }},
	{"UTF-16, big-endian", func(s string, _ int) string { return "\xfe\xff" + utf16(s, 1) }},
}

// utf16 encodes s as UTF-16. low is the index of the low byte: 0 for little-endian, 1 for big-endian.
func utf16(s string, low int) string {
	var b []byte
	for _, c := range s {
		pair := [2]byte{}
		pair[low], pair[1-low] = byte(c), byte(c>>8)
		b = append(b, pair[:]...)
	}
	return string(b)
}

var (
	assignment = regexp.MustCompile(`(?m)^( *)([a-z_]+)( = )(.*)$`)
	number     = regexp.MustCompile(`(?m)^( *[a-z_]+ = )(\d+)\b`)
	text       = regexp.MustCompile(`(?m)^( *[a-z_]+ = )"([^"\\\n]+)"`)
	duration   = regexp.MustCompile(`(?m)^( *[a-z_]+ = )"([\d.]+)(ms|s|m)"`)
)

// nth returns a function that replaces the nth match of re.
func nth(re *regexp.Regexp, with string) func(string, int) string {
	return func(s string, n int) string {
		all := re.FindAllStringSubmatchIndex(s, -1)
		if len(all) == 0 {
			return s
		}
		at := all[n%len(all)]
		return s[:at[0]] + string(re.ExpandString(nil, with, s, at)) + s[at[1]:]
	}
}

func upper(s string, n int) string {
	all := assignment.FindAllStringSubmatchIndex(s, -1)
	if len(all) == 0 {
		return s
	}
	at := all[n%len(all)]
	return s[:at[4]] + strings.ToUpper(s[at[4]:at[5]]) + s[at[5]:]
}

// name returns the nth key.
func name(s string, n int) string {
	all := assignment.FindAllStringSubmatch(s, -1)
	return all[n%len(all)][2]
}

// typed lists equivalent TOML notations.
var typed = []rewriting{
	{"comment", nth(assignment, "# note: a = 5\n$0")},
	{"trailing comment", nth(assignment, "$0 # = [note]")},
	{"spaces", nth(assignment, "\t  $2   =\t$4  ")},
	{"no spaces", nth(assignment, "$1$2=$4")},
	{"quoted key", nth(assignment, `$1"$2"$3$4`)},
	{"capitals", upper},
	{"plus", nth(number, "$1+$2")},
	{"single quotes", nth(text, "$1'$2'")},
	{"multi-line string", nth(text, `$1"""$2"""`)},
}

// mistyped lists typing mistakes that a parser must reject.
var mistyped = []rewriting{
	{"number in quotes", nth(number, `$1"$2"`)},
	{"comma in a number", nth(number, "$1$2,000")},
	{"fraction", nth(number, "$1$2.5")},
	{"negative", nth(number, "$1-$2")},
	{"far too large", nth(number, "${1}99999999999999999999")},
	{"letter O", nth(number, "$1${2}O")},
	{"no unit", nth(duration, `$1$2`)},
	{"no unit in quotes", nth(duration, `$1"${2}"`)},
	{"comma in a duration", nth(duration, `$1"1,$2$3"`)},
	{"no quotes", nth(text, "$1$2 x")},
	{"typographic quotes", nth(text, "$1\u201c$2\u201d")},
	{"unterminated string", nth(text, `$1"$2`)},
	{"colon", nth(assignment, "$1$2: $4")},
	{"typo", nth(assignment, "$1${2}x$3$4")},
	{"hyphen", nth(assignment, "$1x-$2$3$4")},
	{"twice", nth(assignment, "$0\n$0")},
	{"twice in two cases", func(s string, n int) string { return nth(assignment, strings.ToUpper(name(s, n))+"$3$4\n$0")(s, n) }},
	{"Markdown fence", func(s string, _ int) string { return "```toml\n" + s + "```\n" }},
	{"C comment", nth(assignment, "// note\n$0")},
	{"another encoding", nth(assignment, "# M\xfcller\n$0")},
	{"zero bytes", func(s string, _ int) string { return s + "\x00\x00" }},
	{"old Mac line ends", func(s string, _ int) string { return strings.ReplaceAll(s, "\n", "\r") }},
	{"UTF-16 without a mark", func(s string, _ int) string { return utf16(s, 0) }},
}

// TOML checks that read returns the same value for all equivalent variants of text, and an error for all mistaken ones.
// No number in text may be zero. The variants are deterministic.
func TOML(t *testing.T, text string, read func(text []byte) (any, error)) {
	t.Helper()
	same(t, text, typed, read)
	for i := range 10 * len(mistyped) {
		way := mistyped[i%len(mistyped)]
		if changed := way.do(text, i/len(mistyped)*7); changed != text {
			refused(t, way.name, changed, read)
		}
	}
}

// JSON is like TOML, for a parser of JSON files.
func JSON(t *testing.T, text string, read func(text []byte) (any, error)) {
	t.Helper()
	same(t, text, nil, read)
	for name, changed := range map[string]string{
		"nothing": "", "cut off": text[:len(text)/2], "twice": text + text, "a list": "[" + text + "]", "a comma too many": strings.TrimRight(text, "}\n ") + ",}",
		"zero bytes": text + "\x00", "another encoding": strings.Replace(text, `"`, "\"\xfc", 1), "a table": "a;b\n1;2\n", "another file": `{"name": "x"}`,
	} {
		refused(t, name, changed, read)
	}
}

func refused(t *testing.T, name, text string, read func([]byte) (any, error)) {
	t.Helper()
	if got, err := read([]byte(text)); err == nil {
		t.Errorf("%s: accepted as %+v\n%s", name, got, text)
	}
}

// same checks 150 equivalent variants of text. Each combines several notations with at most one encoding.
func same(t *testing.T, text string, typed []rewriting, read func([]byte) (any, error)) {
	t.Helper()
	want, err := read([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	chance := rand.New(rand.NewPCG(1, 2))
	for i := range 150 {
		changed, names := text, []string{}
		for k := 0; k <= i/30 && len(typed) > 0; k++ {
			way := typed[(i+k*k)%len(typed)]
			changed, names = way.do(changed, chance.IntN(1000)), append(names, way.name)
		}
		if i%4 > 0 {
			way := saved[i%len(saved)]
			changed, names = way.do(changed, 0), append(names, way.name)
		}
		if got, err := read([]byte(changed)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, %+v instead of %+v\n%q", strings.Join(names, ", "), err, got, want, changed)
		}
	}
}
