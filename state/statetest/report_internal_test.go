package statetest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLongValuesLookDifferent(t *testing.T) {
	prefix := strings.Repeat("a", 5000)
	one, other := []byte(prefix+"pay 1"), []byte(prefix+"pay 2")

	results := contrastResults(one, other)

	require.Contains(t, results[0], "pay 1")
	require.Contains(t, results[1], "pay 2")
	require.NotEqual(t, quote(one), quote(other))
}
