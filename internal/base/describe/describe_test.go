package describe

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

// trusting describes an operation without its first byte, and so panics on an empty one.
type trusting struct{}

func (trusting) DescribeOp(op []byte) string { return string(op[1:]) }

func TestPanickingDescriptionIsReplaced(t *testing.T) {
	require.Equal(t, "b", Op(trusting{}, []byte("ab")))
	require.Equal(t, `""`, Op(trusting{}, nil))
}

// A client's operation may have any bytes at the place where its description is cut.
func TestLongOperationIsCut(t *testing.T) {
	for _, unit := range []string{"a", "€", "\x80"} {
		op := []byte(strings.Repeat(unit, 2*valueMax))
		for n := range len(op) {
			text := Op(nil, op[:n])

			require.True(t, utf8.ValidString(text))
			require.Less(t, len(text), 2*valueMax)
		}
	}
	require.Equal(t, strings.Repeat("€", valueMax/3)+"...", cut(strings.Repeat("€", valueMax), valueMax))
}

// Transactions that begin with their sender's certificate differ only after the place where they are cut.
func TestCutValuesLookDifferent(t *testing.T) {
	for _, app := range []any{nil, trusting{}} {
		for _, unit := range []string{"a", "\x30\x82\x01"} {
			prefix := strings.Repeat(unit, 2*valueMax)

			one, other := Op(app, []byte(prefix+"pay 1")), Op(app, []byte(prefix+"pay 2"))

			require.NotEqual(t, one, other)
		}
	}
}
