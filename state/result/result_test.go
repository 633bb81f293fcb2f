package result_test

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/state/result"
)

func TestDecode(t *testing.T) {
	value, err := result.Decode([]byte("+seat"), nil)
	require.NoError(t, err)
	require.Equal(t, "seat", string(value))

	_, err = result.Decode([]byte("-sold out"), nil)
	require.ErrorIs(t, err, result.Error("sold out"))

	_, err = result.Decode([]byte("=00 succeeded 1 seat"), nil)
	require.ErrorContains(t, err, "may have succeeded")

	_, err = result.Decode([]byte("seat"), nil)
	require.ErrorContains(t, err, "not that of an application on package state")

	_, err = result.Decode([]byte("+seat"), io.EOF)
	require.ErrorIs(t, err, io.EOF)
}

// Other bytes are neither a success nor an Error, which would say that the operation has had no effect.
func TestOtherResultsAreRefused(t *testing.T) {
	for _, other := range []string{"", "seat", "=00 refused 1 no"} {
		_, err := result.Decode([]byte(other), nil)

		require.Error(t, err)
		require.NotErrorAs(t, err, new(result.Error))
	}
}
