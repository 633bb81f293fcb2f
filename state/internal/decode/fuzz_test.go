package decode

import (
	"bytes"
	"encoding/json"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

// Common has the fields that both releases share.
type Common struct {
	Amount uint8 `json:"amount"`
	Count  *int8 `json:"count,string"`
	Text   string
	Flag   bool
	Real   float32
	Bytes  []byte
	Pair   [2]int8
	Any    any
	Raw    json.RawMessage
	Own    own
	When   time.Time
	Big    big.Int
	Rat    *big.Rat
	Hosts  map[netip.Addr]bool
}

type own struct{ Amount int }

func (o *own) UnmarshalJSON(data []byte) error {
	type plain own
	return json.Unmarshal(data, (*plain)(o))
}

// The two releases declare their types locally, so that errors give them the same name.
func oldOrder() reflect.Type {
	type order struct {
		Common
		Parts []order
		ByID  map[uint8]*order
		Inner []struct {
			*Common
			A int `json:"a" since:"1"`
		}
	}
	return reflect.TypeFor[order]()
}

func nextOrder() reflect.Type {
	type Extra struct{ Note string }
	type order struct {
		Loud string `json:"AMOUNT" since:"2"`
		Common
		*Extra `since:"2"`
		Parts  []order
		ByID   map[uint8]*order
		Inner  []struct {
			*Common
			A int       `json:"a" since:"1"`
			B time.Time `since:"2"`
		}
	}
	return reflect.TypeFor[order]()
}

func addSeeds(f *testing.F) {
	for _, c := range strictCases {
		f.Add([]byte(c.data))
	}
}

func FuzzLenient(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, data []byte) { checkLenient(t, oldOrder(), nextOrder(), data) })
}

func FuzzStrict(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		accepted := checkStrict(t, oldOrder(), nextOrder(), data)
		if !accepted && Strict(data, new(any), 1) != nil && Strict(data, new(json.RawMessage), 1) != nil {
			return
		}
		require.True(t, utf8.Valid(data))
		require.True(t, json.Valid(data))
		tokens := json.NewDecoder(bytes.NewReader(data))
		tokens.UseNumber()
		var text strings.Builder
		requireUniqueNames(t, tokens, &text)
		if !bytes.ContainsRune(data, utf8.RuneError) && !bytes.Contains(bytes.ToLower(data), []byte(`\ufffd`)) {
			require.NotContains(t, text.String(), "\ufffd", "an unpaired surrogate was accepted")
		}
	})
}

// requireUniqueNames reads a value, adds its strings to text, and returns its first token.
func requireUniqueNames(t *testing.T, tokens *json.Decoder, text *strings.Builder) json.Token {
	first, err := tokens.Token()
	require.NoError(t, err)
	switch first := first.(type) {
	case string:
		text.WriteString(first)
	case json.Delim:
		seen := make(map[json.Token]bool)
		for tokens.More() {
			if first == '{' {
				name := requireUniqueNames(t, tokens, text)
				require.False(t, seen[name], "%q is repeated", name)
				seen[name] = true
			}
			requireUniqueNames(t, tokens, text)
		}
		_, err = tokens.Token()
		require.NoError(t, err)
	}
	return first
}
