package readings

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The form decides results, so a change would make replicas diverge.
func TestReadingHasOneForm(t *testing.T) {
	const text = "twothirds clock reading: 10 to 20 ns, after block 3"
	r, ok := Parse([]byte(text))
	require.True(t, ok)
	require.Equal(t, Reading{10, 20, 3}, r)

	for _, number := range []string{"", "03", "+3", "-3", " 3", "3\n", "3_0", "0x3", "18446744073709551616"} {
		_, ok := Parse([]byte(strings.Replace(text, "3", number, 1)))
		require.False(t, ok, number)
	}
}

func FuzzBytes(f *testing.F) {
	f.Add(Reading{math.MaxUint64, math.MaxUint64, math.MaxUint64}.Op())
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, ok := Parse(b); ok {
			require.Equal(t, b, r.Op())
		}
		a := Decode(b)
		require.Equal(t, a, Decode(a.Bytes()))
	})
}
