package chain_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
)

func TestCutTransactionsLookDifferent(t *testing.T) {
	prefix := strings.Repeat("a", 100)

	one, other := chain.DescribeBytes([]byte(prefix+"pay 1")), chain.DescribeBytes([]byte(prefix+"pay 2"))

	require.NotEqual(t, one, other)
	require.Len(t, one, 45, "three must fit into the description of a proposal")
}
