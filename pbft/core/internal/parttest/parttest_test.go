package parttest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReplica(t *testing.T) {
	r := Start(t, Options{N: 4, Self: 2})
	r.Enter(1)

	n := r.Decide(Operation(1, 1, 64<<10))

	require.Len(t, n.Requests(), 1)
	require.Len(t, r.Turn().Execute, 1)
}
