package table_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

// Rules may return the errors of package json, so the names in them are results.
func TestErrorsOfJSONKeepTheNamesOfTypes(t *testing.T) {
	require.ErrorContains(t, json.Unmarshal([]byte("1"), new(table.Cursor)), "of type table.Cursor")
	require.ErrorContains(t, json.Unmarshal([]byte("1"), new(table.Page[int])), "of type table.Page[int]")
}

func TestOwnReaderIsRefused(t *testing.T) {
	type own struct{ table.Reader }
	h := newHotel(t, 0, 0).start("a")

	require.NoError(t, h.read(func(v *state.View) {
		const want = "table: a table_test.own is not supported as a Reader; pass a *state.View or a *state.Tx"
		require.PanicsWithValue(t, want, func() { h.guests.Get(own{v}, 0) })
	}))
}
