//go:build !twothirds_stdjson

package decode

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// The values in this file are those of Go 1.26's encoding/json. Never update them: if a release of Go changes one, Lenient
// must make up for that.

// The digests are those of the outcomes that json.Unmarshal has in Go 1.26.
func TestFormatOfEdition0DrawnInputs(t *testing.T) {
	digest := sha256.New()
	for seed := range longtest.Pick(500, 10_000) {
		fmt.Fprintln(digest, drawOutcomes(seed, lenient))
	}

	want := longtest.Pick("387cf922a797bdff", "22b1b4e0c4e3c7f9")
	require.Equal(t, want, fmt.Sprintf("%.8x", digest.Sum(nil)), "to find the input, compare the outcomes with those of a commit and a compiler that pass")
}

// Go 1.27's package has another verdict or another text for each of these inputs.
func TestFormatOfEdition0Values(t *testing.T) {
	const (
		cannot = "json: cannot unmarshal "
		option = "json: invalid use of ,string struct tag, trying to unmarshal "
	)
	for data, want := range map[string]string{
		`{"Items":[{"Left":true}]}`:          cannot + "bool into Go struct field Exported.Items.Left of type int16",
		`{"next":{"Right":""}}`:              cannot + "string into Go struct field specimen.next.Exported.Right of type int16",
		`{"ByInt":{"null":1}}`:               cannot + "number null into Go struct field specimen.ByInt of type int8",
		`{"Raws":1}`:                         cannot + "number into Go struct field specimen.Raws of type []json.RawMessage",
		`{"Generic":{"ID":-1}}`:              cannot + "number -1 into Go struct field envelope[encoding/json.RawMessage].Generic.ID of type uint8",
		`{"Unnamed":1}`:                      cannot + "number into Go struct field specimen.Unnamed of type struct { json.RawMessage }",
		`{"QInt":"+1"}`:                      option + `"+1" into int8`,
		`{"QBool":"\ud83e\udedc"}`:           option + `"\U0001fadc" into bool`,
		`{"Tiny":"","Grade":"long"}`:         "no grade",
		`{"\u1c8a":0,"\ua7dc":0,"\u1fd3":0}`: "<nil>",
	} {
		assert.Equal(t, want, fmt.Sprint(lenient([]byte(data), new(specimen))), data)
	}
}

func TestFormatOfEdition0SyntaxErrors(t *testing.T) {
	for _, c := range []struct {
		data   string
		offset int64
		want   string
	}{
		{``, 0, "unexpected end of JSON input"},
		{`{"a":"b`, 7, "unexpected end of JSON input"},
		{`nul`, 3, "invalid character ' ' in literal null (expecting 'l')"},
		{`1e+`, 3, "invalid character ' ' in exponent of numeric literal"},
		{`"\x"`, 3, "invalid character 'x' in string escape code"},
		{`"\u12"`, 6, `invalid character '"' in \u hexadecimal character escape`},
		{`[1,]`, 4, "invalid character ']' looking for beginning of value"},
		{"1\x00", 2, `invalid character '\x00' after top-level value`},
		{"\ufeff1", 1, "invalid character 'ï' looking for beginning of value"},
		{strings.Repeat("[", 1<<20), 10001, "invalid character '[' exceeded max depth"},
	} {
		err := lenient([]byte(c.data), new(any))

		require.IsType(t, new(json.SyntaxError), err, "Go has changed the private field of this type; adapt withText") //nolint:testifylint // Rules may switch on the type.
		assert.EqualError(t, err, c.want)
		assert.Equal(t, c.offset, err.(*json.SyntaxError).Offset, c.want) //nolint:errorlint // The type is exactly this one.
	}
}

func TestFormatOfEdition0Depth(t *testing.T) {
	type node struct{ N *node }
	nested := func(levels int, innermost string) []byte {
		return []byte(strings.Repeat(`{"N":`, levels) + innermost + strings.Repeat("}", levels))
	}
	for _, into := range []any{new(node), new(any), new(struct{}), new(later)} {
		assert.NoError(t, lenient(nested(10000, "null"), into))
		assert.EqualError(t, lenient(nested(10000, "{}"), into), "invalid character '{' exceeded max depth")
	}
}

func TestFormatOfEdition0Targets(t *testing.T) {
	assert.EqualError(t, lenient([]byte("1"), nil), "json: Unmarshal(nil)")
	assert.EqualError(t, lenient([]byte("1"), 0), "json: Unmarshal(non-pointer int)")
	assert.EqualError(t, lenient([]byte("1"), (*int)(nil)), "json: Unmarshal(nil *int)")
	assert.EqualError(t, lenient([]byte("1"), json.RawMessage{}), "json: Unmarshal(non-pointer json.RawMessage)")
	assert.EqualError(t, lenient([]byte("1"), (*json.RawMessage)(nil)), "json: Unmarshal(nil *json.RawMessage)")
	assert.EqualError(t, lenient(nil, nil), "unexpected end of JSON input")
}

// The checksum covers, for each character, whether a tag accepts it, how an error quotes it, and which others it equals.
func TestFormatOfEdition0Unicode(t *testing.T) {
	longtest.Slow(t)
	sum := crc32.NewIEEE()
	for r := range rune(unicode.MaxRune + 1) {
		text := string(r)
		line := quote([]byte(text)) + strconv.FormatBool(lenientName.accepts(text))
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			if equalFold(text, []byte(string(other))) {
				line += string(other)
			}
		}
		sum.Write([]byte(line))
	}
	require.Equal(t, "9a6cde31", fmt.Sprintf("%08x", sum.Sum32()))
}

type renamedText struct{ text string }

func (e *renamedText) Error() string { return e.text }

type retypedText struct{ msg, _ uint64 }

func (e *retypedText) Error() string { return strconv.FormatUint(e.msg, 10) }

// These types stand for a json.SyntaxError that a release of Go has changed.
func TestTextOfAChangedSyntaxError(t *testing.T) {
	for _, changed := range []error{new(renamedText), new(retypedText)} {
		err := withText(changed, "text")

		assert.EqualError(t, err, "text")
		assert.ErrorIs(t, err, changed)
		assert.True(t, reflect.ValueOf(changed).Elem().IsZero(), "%T was written to", changed)
	}
}

// padded appends to its argument, as a method does that accepts base64 without padding.
type padded string

func (p *padded) UnmarshalText(text []byte) error {
	for len(text)%4 != 0 {
		text = append(text, '=')
	}
	*p = padded(text)
	return nil
}

type terminated string

func (l *terminated) UnmarshalJSON(data []byte) error {
	*l = terminated(append(data, ';'))
	return nil
}

func TestMethodMayAppendToItsArgument(t *testing.T) {
	type payment struct {
		Key    padded
		Line   terminated
		Inner  *payment
		Amount int
	}
	for data, want := range map[string]payment{
		`{"Key":"QQ","Amount":5}`:           {Key: "QQ==", Amount: 5},
		`{"Amount":5,"Key":"QQ"}`:           {Key: "QQ==", Amount: 5},
		`{"Inner":{"Key":"QQ"},"Amount":5}`: {Inner: &payment{Key: "QQ=="}, Amount: 5},
		`{"Line":1}`:                        {Line: "1;"},
		`{"Line":[1]}`:                      {Line: "[1];"},
	} {
		var got payment

		assert.NotPanics(t, func() { assert.NoError(t, lenient([]byte(data), &got), data) }, data)

		assert.Equal(t, want, got, data)
	}
}

// These types keep their argument, and then overwrite it.
type (
	wipedText string
	wipedJSON string
)

func (w *wipedText) UnmarshalText(text []byte) error { return (*wipedJSON)(w).UnmarshalJSON(text) }

func (w *wipedJSON) UnmarshalJSON(data []byte) error {
	*w = wipedJSON(data)
	copy(data, strings.Repeat("#", len(data)))
	return nil
}

// Rules may use the input again, so it also matters which of its bytes a method reaches.
func TestMethodMayOverwriteItsArgument(t *testing.T) {
	type target struct {
		Text   wipedText
		JSON   wipedJSON
		QText  wipedText `json:",string"`
		QJSON  wipedJSON `json:",string"`
		ByText map[wipedText]wipedJSON
		Amount int
	}
	for _, c := range []struct {
		member, after string
		want          target
	}{
		{`"Text":"ab"`, `"Text":"##"`, target{Text: "ab"}},
		{`"Text":"a\n"`, `"Text":"a\n"`, target{Text: "a\n"}},
		{`"JSON":"ab"`, `"JSON":####`, target{JSON: `"ab"`}},
		{`"JSON":[{}]`, `"JSON":####`, target{JSON: `[{}]`}},
		{`"QText":"\"ab\""`, `"QText":"\"ab\""`, target{QText: "ab"}},
		{`"QJSON":"12"`, `"QJSON":"12"`, target{QJSON: "12"}},
		{`"ByText":{"a":1,"b":2}`, `"ByText":{"#":#,"#":#}`, target{ByText: map[wipedText]wipedJSON{"a": "1", "b": "2"}}},
	} {
		c.want.Amount = 5
		data := []byte(`{` + c.member + `,"Amount":5}`)
		var got target

		require.NoError(t, lenient(data, &got))

		assert.Equal(t, c.want, got)
		assert.Equal(t, `{`+c.after+`,"Amount":5}`, string(data))
	}
}

func TestInterfaceWithANamedPointerToItself(t *testing.T) {
	type pointer *any
	var x any
	x = pointer(&x)

	require.NoError(t, lenient([]byte("1"), &x))

	require.Equal(t, any(1.0), x)
}

// A struct has the address of its first field, but is another destination.
func TestInterfaceWithAPointerToItsStruct(t *testing.T) {
	var s struct {
		First  any
		Amount int
	}
	s.First = &s

	require.NoError(t, lenient([]byte(`{"First":{"Amount":5}}`), &s))

	require.Equal(t, 5, s.Amount)
}
