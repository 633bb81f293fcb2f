package decode

import (
	"encoding/json"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// decoded prints the value that Strict makes of data, or its error without the common beginning.
func decoded[T any](data string) string {
	var into T
	if err := Strict([]byte(data), &into, 1); err != nil {
		return strings.TrimPrefix(err.Error(), "state: invalid JSON")
	}
	return fmt.Sprint(into)
}

// TestStrict pins each text. These cases pin the decoded values, the order of the checks, and the verdicts that Strict
// takes from the standard library. Never update them: if a release of Go changes one, Strict must make up for that.
func TestFormatOfEdition1Values(t *testing.T) {
	const (
		syntax   = ": expected exactly one well-formed value"
		signed   = ": expected an integer from -9223372036854775808 to 9223372036854775807 in plain decimal form"
		unsigned = ": expected an integer from 0 to 18446744073709551615 in plain decimal form"
		inexact  = ": the number is too large for a floating-point field"
		invalid  = ": the value is not valid for this field"
		noTime   = ": expected a time such as 2006-01-02T15:04:05Z"
	)
	type names struct {
		Letter int8 `json:"é"`
		Symbol int8 `json:"€"`
		Recent int8 `json:"\u1c89"` // a letter since Unicode 16
		Quote  int8 `json:"a'b"`    //nolint:staticcheck // The name is invalid on purpose.
	}
	name, one := strings.Repeat("n", 39), "1."+strings.Repeat("0", 510)
	for _, c := range []struct {
		decode     func(string) string
		data, want string
	}{
		{decoded[any], "\t\r\n " + `{"a":[1,null,true,"\/\u00E9\ud83d\ude00"]}`, "map[a:[1 <nil> true /é\U0001f600]]"},
		{decoded[any], "\ufeff1", syntax},
		{decoded[any], "\"\t\"", syntax},
		{decoded[any], `["\ud800",]`, syntax},
		{decoded[any], strings.Repeat("[", 65) + "\xff", ": the text is not UTF-8"},

		{decoded[[]int64], `[-9223372036854775808,9223372036854775807]`, "[-9223372036854775808 9223372036854775807]"},
		{decoded[int], `-0`, signed},
		{decoded[int], `1.0`, signed},
		{decoded[int], `9223372036854775808`, signed},
		{decoded[uint], `-1`, unsigned},
		{decoded[uintptr], `1e1`, unsigned},

		{decoded[[]float64], `[-0,1e-999,9007199254740993.0]`, "[-0 0 9.007199254740992e+15]"},
		{decoded[[]float64], `[100000000000000000000000,99999999999999991611392]`, "[1e+23 1e+23]"},
		{decoded[float32], `16777217`, inexact},
		{decoded[json.Number], one, one},
		{decoded[json.Number], one + "0", ": the number has more than 512 characters"},
		{decoded[json.Number], `"1"`, ": expected a number"},
		{decoded[[]*big.Int], `[-0,18446744073709551616,null]`, "[0 18446744073709551616 <nil>]"},
		{decoded[*big.Int], `1e3`, invalid},
		{decoded[[]*big.Rat], `["2/4","-1.5E+002","` + one + `"]`, "[1/2 -150/1 1/1]"},
		{decoded[*big.Rat], `"` + one + `0"`, invalid},
		{decoded[*big.Float], `"0.12345678901234567890123"`, "0.1234567890123456789"},
		{decoded[*big.Float], `"1/2"`, invalid},

		{decoded[time.Time], `"0000-02-29T23:59:59.123456789-23:59"`, "0000-02-29 23:59:59.123456789 -2359 -2359"},
		{decoded[time.Time], `"2030-01-01T00:00:00-00:00"`, "2030-01-01 00:00:00 +0000 UTC"},
		{decoded[time.Time], `"2030-01-01T00:00:00.1234567890Z"`, noTime},
		{decoded[time.Time], `"2016-12-31T23:59:60Z"`, noTime},
		{decoded[time.Time], `"2030-01-01T24:00:00Z"`, noTime},
		{decoded[time.Time], `"2100-02-29T00:00:00Z"`, noTime},

		{decoded[[][]byte], `["+/8=","",[1]]`, "[[251 255] [] [1]]"},
		{decoded[[]byte], `"AA"`, ": expected a string in padded standard base64"},

		{decoded[names], `{"é":1,"€":2,"\u1c89":3,"Quote":4}`, "{1 2 3 4}"},
		{decoded[names], `{"É":1}`, ` at "\u00c9": unknown field`},
		{decoded[names], `{"\u007f\u0007\"\ud83d\ude00":1}`, ` at "\x7f\a\"\U0001f600": unknown field`},
		{decoded[names], `{"` + name + `-":1}`, " at " + name + "-: unknown field"},
		{decoded[names], `{"` + name + `é":1}`, ` at "` + name + `\xc3...": unknown field`},
	} {
		assert.Equal(t, c.want, c.decode(c.data), c.data)
	}
}

func TestFormatOfEdition1LargeInt(t *testing.T) {
	want := [2]string{"2147483648", "4294967296"}
	if strconv.IntSize == 32 {
		want[0] = ": expected an integer from -2147483648 to 2147483647 in plain decimal form"
		want[1] = ": expected an integer from 0 to 4294967295 in plain decimal form"
	}
	require.Equal(t, want, [2]string{decoded[int]("2147483648"), decoded[uint]("4294967296")})
}

// Time.UnmarshalJSON attaches the machine's zone to a time with the machine's offset.
func TestFormatOfEdition1EmbeddedTime(t *testing.T) {
	type date struct{ time.Time }
	local := time.Unix(1e9, 0)
	var got struct{ date }

	require.NoError(t, Strict([]byte(local.Format(`"2006-01-02T15:04:05-07:00"`)), &got, 0))

	require.Empty(t, got.Location().String())
	require.Equal(t, local.Format(time.RFC3339), got.Format(time.RFC3339))
}
