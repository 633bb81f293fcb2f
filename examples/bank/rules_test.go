package bank

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHeldMoneyCannotBeSpentTwice(t *testing.T) {
	b := New()

	require.Equal(t, "held 60", b.apply(Encode(Hold, 0, 0, 60)))
	require.Equal(t, "refused: not enough", b.apply(Encode(Hold, 0, 0, 60)))
	require.Equal(t, "released 60", b.apply(Encode(Release, 0, 1, 0)))
	require.Equal(t, "released 0", b.apply(Encode(Release, 0, 2, 0)))

	require.Equal(t, []int64{40, 160, 100}, b.Balance[:3])
}
