package decode

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"
)

// This file draws the inputs of TestFormatOfEdition0DrawnInputs, which pins a digest of their outcomes. Any change here
// changes that digest.

// A specimen has a field for each case that edition 0 treats in its own way.
type specimen struct {
	*Exported
	*unexported
	quotedFields

	Flag    bool
	Tiny    int8
	Large   uint64
	Single  float32
	Task    string
	TASK    string
	Number  json.Number
	Bytes   []byte
	Chain   **int16
	Pair    [2]uint8
	Items   []Exported
	Raw     json.RawMessage
	Raws    []json.RawMessage
	Generic envelope[json.RawMessage]
	Unnamed struct{ json.RawMessage }
	When    time.Time
	Grade   grade
	Grades  []*grade
	Ranks   [3]grade
	Tally   tally
	Any     any
	Held    any
	Itself  any
	Err     error
	Func    func()
	ByText  map[string]Exported
	ByInt   map[int8]any
	ByUint  map[uint8][]bool
	ByGrade map[grade]tally
	ByTally map[tally]bool
	ByFloat map[float32]bool
	Next    *specimen `json:"next"`

	Ignored    bool `json:"-"`
	Apostrophe bool `json:"o'clock"` //nolint:staticcheck // The name is invalid on purpose.
	NewLetter  bool `json:"\u1c8a"`  // a letter since Unicode 16
	NewCapital bool `json:"\u019b"`  // has the capital U+A7DC since Unicode 16
	NewPair    bool `json:"\u0390"`  // equals U+1FD3 since Unicode 15.1
}

type Exported struct{ Left, Right int16 }

type unexported struct{ Inside bool }

type envelope[T any] struct {
	ID   uint8
	Body T
}

type quotedFields struct {
	QBool   bool        `json:",string"`
	QInt    *int8       `json:",string"`
	QUint   uint16      `json:",string"`
	QFloat  float64     `json:",string"`
	QText   string      `json:",string"`
	QNumber json.Number `json:",string"`
	QGrade  grade       `json:",string"`
	QTally  *tally      `json:",string"`
}

// A grade has only UnmarshalText.
type grade string

func (g *grade) UnmarshalText(text []byte) error {
	*g += grade(text)
	if len(text) > 3 {
		return errors.New("no grade")
	}
	return nil
}

// A tally has both methods, and keeps what they receive.
type tally string

func (t *tally) UnmarshalText([]byte) error { return errors.New("UnmarshalJSON takes precedence") }

func (t *tally) UnmarshalJSON(data []byte) error {
	*t += tally(data)
	mismatch := &json.UnmarshalTypeError{Value: "surprise", Type: reflect.TypeFor[tally](), Field: "own"}
	switch data[0] {
	case 'f':
		return mismatch
	case '-':
		return fmt.Errorf("wrapped: %w", mismatch)
	}
	return nil
}

func newSpecimen() *specimen {
	s := &specimen{Held: new(*Exported), Any: new(Exported), Items: []Exported{{1, 2}, {3, 4}}[:1]}
	s.Ranks = [3]grade{"a", "b", "c"}
	s.Grades = make([]*grade, 3)
	s.Itself = &s.Itself
	return s
}

var (
	drawnWords = strings.Fields(`null true false 0 -0 5 -5 127 128 65536 2.5 1e1 1E-2 4e38 2e308 18446744073709551615`)
	drawnTexts = append(strings.Fields(`null nil true false tea 5 -5 +5 005 300 2.5 0x1p2 1_1 -Inf 1e QUJD QQ== QR== QQ [5] {}
		\"b\" \"5\" \"b \"b\"c \"long\" \"\\'\" \"\\q\" \b\f\n\r\t\/\\ \u0035 \ud83c\udf4e \ud83c \udf4e\ud83c\u0035 \ud83c\n
		2031-05-06T07:08:09Z 2031-05-06T07:08:09+02:00 2031-05-06 \u0032031-05-06T07:08:09Z`),
		"", " 5", "\xe2\x82", "\xf0\x9f\\n\xff", "\u00ad", "\U0001fadc") // The last is of Unicode 16.
	otherCases = strings.NewReplacer("k", "\u212a", "s", `\u017f`, "\u019b", "\ua7dc", "\u0390", "\u1fd3", "\u1c8a", "\u1c89")
)

// drawInput returns an input for a specimen. One in four has a damaged byte, or ends early.
func drawInput(r *rand.Rand) []byte {
	data := []byte(drawValue(r, reflect.TypeFor[specimen](), 0))
	i := r.IntN(len(data))
	switch r.IntN(8) {
	case 0:
		data[i] = oneOf(r, []byte("\x00\t\n \"'+,-.0:E[\\]aeu{}\x7f\xa0\xe9")...)
	case 1:
		data = data[:i]
	}
	return data
}

// drawValue returns JSON that has the structure of t in most places.
func drawValue(r *rand.Rand, t reflect.Type, depth int) string {
	if r.IntN(10) == 0 || t.Kind() == reflect.Interface || t == reflect.TypeFor[tally]() {
		t = reflect.TypeOf(oneOf[any](r, 0, 0, []any{}, map[string]any{}, Exported{}))
	}
	var items []string
	switch kind := t.Kind(); {
	case depth > 4:
		return "null"
	case kind == reflect.Pointer:
		return drawValue(r, t.Elem(), depth)
	case kind == reflect.Array || kind == reflect.Slice && (t.Elem().Kind() != reflect.Uint8 || r.IntN(3) == 0):
		for range r.IntN(4) {
			items = append(items, drawValue(r, t.Elem(), depth+1))
		}
		return "[" + strings.Join(items, " ,") + "]"
	case kind == reflect.Map:
		for range r.IntN(3) {
			items = append(items, `"`+oneOf(r, "5", oneOf(r, drawnTexts...))+`":`+drawValue(r, t.Elem(), depth+1))
		}
		return "{" + strings.Join(items, ",") + "}"
	case kind == reflect.Struct && t != reflect.TypeFor[time.Time]():
		for range 1 + r.IntN(3) {
			items = append(items, drawMember(r, oneOf(r, reflect.VisibleFields(t)...), depth))
		}
		return "{ " + strings.Join(items, ",\r\n") + "\t}"
	case r.IntN(4) == 0 != (kind <= reflect.Float64):
		return oneOf(r, drawnWords...)
	}
	return `"` + oneOf(r, drawnTexts...) + `"`
}

func drawMember(r *rand.Rand, f reflect.StructField, depth int) string {
	name, option, _ := strings.Cut(f.Tag.Get("json"), ",")
	if name == "" || r.IntN(4) == 0 {
		name = f.Name
	}
	if r.IntN(3) == 0 {
		name = otherCases.Replace(name)
	}
	if option == "string" {
		f.Type = reflect.TypeFor[string]()
	}
	return `"` + name + `" : ` + drawValue(r, f.Type, depth+1)
}

// outcome prints all that rules can see after a call of a decoder.
func outcome(into any, err error) string {
	text := fmt.Sprintf("%s %T %+q", contentsOf(reflect.ValueOf(into).Elem()), err, fmt.Sprint(err))
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		text += fmt.Sprint(" ", e.Offset)
	}
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		text += fmt.Sprintf(" %d %+q", e.Offset, []string{e.Value, e.Struct, e.Field})
	}
	return text
}

// contentsOf prints a value in ASCII and without addresses. It distinguishes nil from empty.
func contentsOf(v reflect.Value) string {
	var parts []string
	switch kind := v.Kind(); {
	case v.IsZero():
		return "_"
	case v.Type() == reflect.TypeFor[time.Time]():
		text, _ := v.Interface().(encoding.TextMarshaler).MarshalText()
		return string(text)
	case kind == reflect.Interface && v.CanAddr() && v.Elem().Equal(v.Addr()):
		return "itself"
	case kind == reflect.Pointer || kind == reflect.Interface:
		return "&" + contentsOf(v.Elem())
	case kind == reflect.String:
		return fmt.Sprintf("%+q", v)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			parts = append(parts, contentsOf(v.Field(i)))
		}
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			parts = append(parts, contentsOf(v.Index(i)))
		}
	case kind == reflect.Map:
		for key, elem := range v.Seq2() {
			parts = append(parts, contentsOf(key)+":"+contentsOf(elem))
		}
		slices.Sort(parts)
	default:
		return fmt.Sprint(v)
	}
	return "{" + strings.Join(parts, " ") + "}"
}

// drawOutcomes decodes four inputs into one specimen, so that the later ones meet the values of the earlier ones.
func drawOutcomes(seed int, decode func([]byte, any) error) (outcomes []string) {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	into := newSpecimen()
	for range 4 {
		data := drawInput(r)
		err := decode(data, into)
		outcomes = append(outcomes, fmt.Sprintf("%+q gives %s", data, outcome(into, err)))
	}
	return outcomes
}

func lenient(data []byte, into any) error { return Lenient(data, into, 1) }
