package decode

import (
	"encoding/json"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// strictCases pins the texts of edition 1, for nextOrder in version 1. They are results of operations: never update them.
var strictCases = []struct{ data, want string }{
	{` {"\u0061mount":255,"count":"-128","Text":"\ud83d\ude00\\ud800","Flag":true,"Real":0.1,"Bytes":"AA==","Pair":[1,2]} `, ""},
	{`{"Any":{"a":[1,null,"",false],"A":{}},"Raw": {"a":1,"A":2},"Own":{"Amount":1},"count":null,"Parts":[]}`, ""},
	{`{"When":"2030-01-02T03:04:05.6+01:00","Big":-5,"Rat":"1/3","Hosts":{"::1":true},"ByID":{"1":{"Inner":[{"a":1}]}}}`, ""},
	{`{"Any":` + strings.Repeat("[", 63) + strings.Repeat("]", 63) + `,"Big":` + strings.Repeat("9", 512) + `}`, ""},
	{strings.Repeat("[", 65), ": more than 64 levels of nesting"},
	{``, ": expected exactly one well-formed value"},
	{`{"x":1}{}`, ": expected exactly one well-formed value"},
	{"{\"Raw\":\"\xff\"", ": the text is not UTF-8"},
	{`{"Raw":"\ud800"}`, ": a string has an unpaired surrogate"},
	{`{"Text":"\udc00\ud800"}`, ": a string has an unpaired surrogate"},
	{`null`, ": expected an object"},
	{`{"Note":1,"Flag":1}`, " at Note: unknown field"},
	{`{"Parts":[{},{"ByID":{"7":{"Inner":[{"B":0}]}}}]}`, " at Parts[1].ByID.7.Inner[0].B: unknown field"},
	{`{"é\n":1}`, ` at "\u00e9\n": unknown field`},
	{`{"` + strings.Repeat("x", 41) + `":1}`, ` at "` + strings.Repeat("x", 40) + `...": unknown field`},
	{strings.Repeat(`{"Parts":[`, 30) + "1" + strings.Repeat("]}", 30), " at ...0]" + strings.Repeat(".Parts[0]", 22) + ": expected an object"},
	{`{"amount":9,"AMOUNT":1}`, " at AMOUNT: the field is spelled amount"},
	{`{"amount":9,"\u0061mount":1}`, " at amount: the name is repeated"},
	{`{"Any":[{"a":1,"a":1}]}`, " at Any[0].a: the name is repeated"},
	{`{"Raw":[{"a":1,"a":1}]}`, " at Raw[0].a: the name is repeated"},
	{`{"Own":{"amount":9,"AMOUNT":1}}`, " at Own.AMOUNT: the name is repeated"},
	{`{"Own":{"sk":9,"\u017f\u212a":1}}`, ` at Own."\u017f\u212a": the name is repeated`},
	{`{"Hosts":{"::1":true,"::01":false}}`, ` at Hosts."::01": the name is repeated`},
	{`{"ByID":{"01":null}}`, " at ByID.01: expected an integer from 0 to 255 in plain decimal form"},
	{`{"amount":null}`, " at amount: expected an integer from 0 to 255 in plain decimal form"},
	{`{"count":"128"}`, " at count: expected an integer from -128 to 127 in plain decimal form"},
	{`{"count":"010"}`, " at count: expected a string that contains the value as JSON"},
	{`{"count":"null"}`, " at count: expected a string that contains the value as JSON"},
	{`{"count":" 1"}`, " at count: expected a string that contains the value as JSON"},
	{`{"count":1}`, " at count: expected a string that contains the value as JSON"},
	{`{"Pair":[1]}`, " at Pair: expected an array of length 2"},
	{`{"Pair":[1,2,3]}`, " at Pair: expected an array of length 2"},
	{`{"Inner":1}`, " at Inner: expected an array"},
	{`{"Text":{}}`, " at Text: expected a string"},
	{`{"Flag":0}`, " at Flag: expected true or false"},
	{`{"Big":null}`, " at Big: expected a number"},
	{`{"Big":` + strings.Repeat("9", 513) + `}`, " at Big: the number has more than 512 characters"},
	{`{"Any":9007199254740993}`, " at Any: the number is too large for a floating-point field"},
	{`{"Real":1e39}`, " at Real: the number is too large for a floating-point field"},
	{`{"Bytes":"AB=="}`, " at Bytes: expected a string in padded standard base64"},
	{`{"Bytes":"AA\n=="}`, " at Bytes: expected a string in padded standard base64"},
	{`{"When":"2030-01-02T03:04:05+24:00"}`, " at When: expected a time such as 2006-01-02T15:04:05Z"},
	{`{"Rat":"1e9999"}`, " at Rat: the value is not valid for this field"},
	{`{"Rat":"010/1"}`, " at Rat: the value is not valid for this field"},
	{`{"Own":[]}`, " at Own: the value is not valid for this field"},
}

func TestStrict(t *testing.T) {
	for _, c := range strictCases {
		err := Strict([]byte(c.data), reflect.New(nextOrder()).Interface(), 1)
		if c.want == "" {
			assert.NoError(t, err, c.data)
		} else {
			assert.EqualError(t, err, "state: invalid JSON"+c.want, c.data)
		}
	}
}

func TestUnsettableFields(t *testing.T) {
	type hidden struct{ A int }
	var into struct {
		*hidden
		B chan int
		C error
	}
	for _, name := range []string{"A", "B", "C"} {
		err := Strict([]byte(`{"`+name+`":1}`), &into, 0)
		assert.EqualError(t, err, "state: invalid JSON at "+name+": the field accepts no value")
	}
	assert.Nil(t, into.hidden)
}

func TestTimes(t *testing.T) {
	var got time.Time
	require.NoError(t, Strict([]byte(time.Unix(0, 0).Format(`"2006-01-02T15:04:05-07:00"`)), &got, 0))
	require.NotSame(t, time.Local, got.Location())

	err := Strict([]byte(`{"2030-01-01T00:00:00Z":1,"2030-01-01T01:00:00+01:00":2}`), new(map[time.Time]int), 0)
	require.ErrorContains(t, err, repeatedName)
}

type later struct {
	A int `since:"2"`
}

func TestPointerInInterface(t *testing.T) {
	data := []byte(`{"Params":{"A":1}}`)
	var params later
	into := &struct{ Params any }{&params}

	require.ErrorContains(t, Strict(data, into, 1), unknownName)
	require.Panics(t, func() { _ = Lenient(nil, into, 1) })
	for _, decode := range []func([]byte, any, uint32) error{Lenient, Strict} {
		params.A = 0
		require.NoError(t, decode(data, into, 2))
		require.Equal(t, 1, params.A)
	}
}

func TestTagsThatCannotBeHonoured(t *testing.T) {
	types := []reflect.Type{
		reflect.TypeFor[struct {
			time.Time
			Below []later
		}](),
		reflect.TypeFor[struct {
			big.Int
			time.Time `since:"2"`
		}](),
	}
	for _, tag := range []reflect.StructTag{
		`since:""`, `since:"v2"`, `since:"-1"`, `since:"4294967296"`, `since:2`, `since: "2"`, `Since:"2"`,
		`json:"a",since:"2"`, `json:"a,since=2"`, `since:"1" since:"2"`,
	} {
		types = append(types, reflect.StructOf([]reflect.StructField{{Name: "A", Type: reflect.TypeFor[int](), Tag: tag}}))
	}
	for _, typ := range types {
		into := reflect.New(reflect.SliceOf(typ)).Interface()
		assert.Panics(t, func() { _ = Lenient(nil, into, 9) }, "%v", typ)
		assert.Panics(t, func() { _ = Strict(nil, into, 9) }, "%v", typ)
	}
	assert.Zero(t, since(reflect.StructField{Tag: `json:"since,omitempty"`}))
}

func BenchmarkDecode(b *testing.B) {
	type bid struct {
		Title  string `json:"title"`
		Lot    uint64 `json:"lot"`
		Amount uint64 `json:"amount"`
		Limit  uint64 `json:"limit" since:"2"`
	}
	type invoice struct {
		Customer string
		Due      time.Time
		Taxes    map[string]int64
		Lines    []struct {
			Text            string
			Quantity, Cents int64
		}
	}
	const line = `{"Text":"A crate of \"Golden\" apples","Quantity":12,"Cents":1850}`
	b.Run("bid", benchmarkDecode[bid](`{"lot":7,"amount":1000}`))
	b.Run("invoice", benchmarkDecode[invoice](`{"Customer":"Orchard & Sons","Due":"2030-01-02T03:04:05Z",`+
		`"Taxes":{"state":7,"city":2},"Lines":[`+strings.Repeat(line+",", 4)+line+`]}`))
}

func benchmarkDecode[T any](text string) func(*testing.B) {
	data := []byte(text)
	return func(b *testing.B) {
		run := func(name string, decode func([]byte, any, uint32) error) {
			b.Run(name, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if err := decode(data, new(T), 1); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
		run("Unmarshal", func(data []byte, into any, _ uint32) error { return json.Unmarshal(data, into) })
		run("Lenient", Lenient)
		run("Strict", Strict)
	}
}
