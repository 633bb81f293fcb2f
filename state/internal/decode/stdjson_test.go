//go:build twothirds_stdjson

package decode

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStdJSONHasTheCompilersOutcomes(t *testing.T) {
	outcomes := func(seed int, decode func([]byte, any) error) []string {
		return drawOutcomes(seed, func(data []byte, into any) error {
			into.(*specimen).Itself = nil // An interface that points to itself overflows the stack of Go 1.27's package.
			return decode(data, into)
		})
	}
	for seed := range 300 {
		require.Equal(t, outcomes(seed, json.Unmarshal), outcomes(seed, lenient), "seed %d", seed)
	}
}

// Lenient must hide a later field from all names with which the compiler's package would select it.
func TestStdJSONHidesLaterFieldsWithTheCompilersUnicode(t *testing.T) {
	var into struct {
		NewLetter  bool `json:"\u1c8a" since:"2"`
		NewCapital bool `json:"\u019b" since:"2"`
	}

	require.NoError(t, lenient([]byte(`{"\u1c8a":true,"\ua7dc":true}`), &into))

	require.Zero(t, into)
}
