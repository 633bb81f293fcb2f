package rpc

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLineBreaksInATransactionHoldNoMemory(t *testing.T) {
	c := request{Params: []byte(`{"tx": "YQ==` + strings.Repeat(`\n`, 100_000) + `"}`)}

	tx := c.parse([]string{"tx"}).tx()

	require.Equal(t, "a", string(tx))
	require.Less(t, cap(tx), 100)
}
