package seats

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCancellationBeginsWithVersionOne(t *testing.T) {
	var s Seats
	require.Equal(t, "booked", s.apply("book 7 ann"))
	require.Equal(t, "refused: malformed", s.apply("cancel 7 ann"))

	s.Version = 1

	require.Equal(t, "refused: not yours", s.apply("cancel 7 bob"))
	require.Equal(t, "cancelled", s.apply("cancel 7 ann"))
	require.Equal(t, "booked", s.apply("book 7 bob"))
}
