package table_test

import (
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

func storeOfEdition(t testing.TB, edition int) *store {
	return open(t, statedb.InMemory, state.Config{Migrate: func(tx *state.Tx) error {
		tx.AdoptEdition(edition)
		return nil
	}})
}

type invoice struct {
	Due   *time.Time `json:"due"`
	Rest  big.Int    `json:"rest,omitzero"`
	Lines *[]string  `json:"lines,omitempty"`
}

var (
	invoices = table.New("invoices", func(invoice) int { return 0 })
	byHour   = table.NewIndex(invoices, "hour", func(i invoice) int { return i.Due.Hour() }).Where(func(i invoice) bool { return i.Due != nil })
)

// These bytes are part of applications' rules. Never update them.
func TestRecordsOfBothEditionsArePinned(t *testing.T) {
	const key = "invoices/n\x00"
	for edition, want := range []struct{ value, shown string }{
		{"\xa2\x63due\xf6\x64rest\x00", `{"due":null,"rest":0}`},
		{"\xd9\xd9\xf7\xa1\x63due\x740001-01-01T00:00:00Z", `{"due":"0001-01-01T00:00:00Z"}`},
	} {
		i := invoice{Due: new(time.Time)}
		i.Rest.SetInt64(5).Sub(&i.Rest, big.NewInt(5))
		require.NoError(t, storeOfEdition(t, edition).do(func(tx *state.Tx) error {
			require.NoError(t, invoices.Put(tx, i))
			require.Equal(t, want.value, string(tx.Get(key)))
			return nil
		}))
		_, shown := storeprobe.Entry(key, []byte(want.value))
		require.Equal(t, want.shown, string(shown))
	}
}

func TestKeysSeeTimesInUTC(t *testing.T) {
	due := time.Date(2030, 1, 1, 12, 0, 0, 0, time.FixedZone("", 3600))
	require.NoError(t, storeOfEdition(t, 1).do(func(tx *state.Tx) error {
		require.NoError(t, invoices.Put(tx, invoice{Due: &due}))
		require.Len(t, slices.Collect(byHour.All(tx, 11)), 1)
		return nil
	}))
	require.Equal(t, 12, due.Hour(), "Put has changed the caller's time")
}

// These texts are results. Never update them.
func TestRefusalsNameTheField(t *testing.T) {
	s := storeOfEdition(t, 1)
	for want, i := range map[string]invoice{
		`table: a pointer to a nil pointer, slice or map cannot be stored (invoices, field "lines")`: {Lines: new([]string)},
		`table: a time is outside the years 0 to 9999 (invoices, field "due")`:                       {Due: new(time.Unix(1<<40, 0))},
	} {
		require.EqualError(t, s.do(func(tx *state.Tx) error { return invoices.Put(tx, i) }), want)
	}
}

// The entries of an index cannot be found without the old record, so a write would leave them behind.
func TestMismatchingRecordIsReplacedOnlyWithoutIndexes(t *testing.T) {
	type other struct{ Sum int }
	s, others := storeOfEdition(t, 1), table.New("invoices", func(other) int { return 0 })
	require.NoError(t, s.do(func(tx *state.Tx) error { return invoices.Put(tx, invoice{}) }))

	require.NoError(t, s.do(func(tx *state.Tx) error { return others.Put(tx, other{}) }))
	err := s.do(func(tx *state.Tx) error { return invoices.Put(tx, invoice{}) })

	require.EqualError(t, err, `table: a stored record does not match its Go type (invoices, field "Sum")`)
}

// BenchmarkEditions uses the records of the guide's auction.
func BenchmarkEditions(b *testing.B) {
	type lot struct {
		ID, Price             uint64
		Title, Seller, Leader string
		Opened                time.Time
		Closed                bool
		Raises                int `json:",omitzero"`
	}
	type bid struct {
		Key            struct{ Lot, Number uint64 }
		Bidder, Status string
		Amount         uint64
	}
	user := strings.Repeat("a", 64)
	benchmarkEditions(b, "lot", lot{7, 500, "vase", user, user, time.Unix(1<<31, 5e6), false, 3})
	benchmarkEditions(b, "bid", bid{Bidder: user, Status: "pending", Amount: 500})
}

func benchmarkEditions[R any](b *testing.B, name string, r R) {
	records := table.New(name, func(R) int { return 0 })
	for call, f := range map[string]func(*state.Tx){
		"Put": func(tx *state.Tx) { _ = records.Put(tx, r) },
		"Get": func(tx *state.Tx) { records.Get(tx, 0) },
	} {
		for edition := range 2 {
			b.Run(fmt.Sprintf("%s/%s/edition=%d", name, call, edition), func(b *testing.B) {
				s := storeOfEdition(b, edition)
				require.NoError(b, s.do(func(tx *state.Tx) error { return records.Put(tx, r) }))
				b.ResetTimer()
				for left := b.N; left > 0; left -= 1000 {
					require.NoError(b, s.do(func(tx *state.Tx) error {
						for range min(left, 1000) {
							f(tx)
						}
						return nil
					}))
				}
			})
		}
	}
}
