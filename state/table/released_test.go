package table_test

import (
	"encoding/json"
	"slices"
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

func TestReaderWithoutAView(t *testing.T) {
	for adoption := range uint32(2) {
		h := newHotel(t, adoption, 0).start("a")
		later := table.NewIndex(h.guests, "later", mailOf).Since(1)

		require.NoError(t, h.read(func(v *state.View) {
			own := struct{ table.Reader }{v}
			g, _ := h.guests.Get(own, 0)
			require.Equal(t, "a", g.Mail)
			require.Equal(t, []guest{g}, slices.Collect(h.byMail.All(own)))
			require.False(t, later.Ready(own))
		}))
	}
}

// The state may still say that an earlier index of the same name was built.
func TestIndexIsIdleBeforeItsVersion(t *testing.T) {
	for adoption := range uint32(2) {
		h := newHotel(t, adoption, 2).start()
		require.NoError(t, h.do(func(tx *state.Tx) error { tx.Set("guests.mail", []byte("built")); return nil }))

		require.NoError(t, h.put(0, "a"))
		require.NoError(t, h.put(1, "a"))
	}
}
