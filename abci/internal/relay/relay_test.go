package relay

import (
	"crypto/sha256"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

var (
	someItems   = []Item{{Hash: sha256.Sum256([]byte("a")), Tx: []byte("a"), Since: 5, Ordered: true}, {Hash: sha256.Sum256(nil), Tx: []byte{}}, {Since: 1}}
	someReports = []Report{{State: Executed, Height: 6}, {State: Refused, Code: 7, Codespace: "c", Log: "l"}}
)

// Gateways and replicas of different releases exchange these bytes.
func TestEncoding(t *testing.T) {
	b := append([]byte("\x03\x05\x01a\x02\x00\x00\x00\x01\x20"), make([]byte, 32)...)
	require.Equal(t, b, EncodeItems(someItems))
	items, err := DecodeItems(b)
	require.NoError(t, err)
	require.Equal(t, someItems, items)

	b = []byte("\x03\x06\x00\x00\x00\x04\x00\x07\x01c\x01l")
	require.Equal(t, b, EncodeReports(someReports))
	reports, err := DecodeReports(b, 2)
	require.NoError(t, err)
	require.Equal(t, someReports, reports)
}

func TestLimits(t *testing.T) {
	require.LessOrEqual(t, len(EncodeItems([]Item{{Since: math.MaxInt64}})), ItemOverhead)
	for name, b := range map[string][]byte{
		"too many items":  EncodeItems(make([]Item, ItemsMax+1)),
		"too many offers": EncodeItems(slices.Repeat(someItems[:1], OffersMax+1)),
		"negative height": EncodeItems([]Item{{Since: -1}}),
		"short hash":      {0, 0, 1, 0},
		"cut off":         {2, 0, 1},
	} {
		_, err := DecodeItems(b)
		require.Error(t, err, name)
	}
	for name, b := range map[string][]byte{
		"too few":       nil,
		"too many":      EncodeReports(someReports),
		"unknown state": EncodeReports([]Report{{State: Refused + 1}}),
		"long log":      journal.AppendField([]byte{4, 0, 0, 0}, make([]byte, textBytesMax+1)),
	} {
		_, err := DecodeReports(b, 1)
		require.Error(t, err, name)
	}
	reports, err := DecodeReports(EncodeReports([]Report{{Log: strings.Repeat("x", 1<<20)}}), 1)
	require.NoError(t, err)
	require.Len(t, reports[0].Log, textBytesMax)
}

func FuzzDecode(f *testing.F) {
	f.Add(EncodeItems(someItems))
	f.Add(EncodeReports(someReports))
	f.Fuzz(func(t *testing.T, b []byte) {
		if items, err := DecodeItems(b); err == nil {
			again, _ := DecodeItems(EncodeItems(items))
			require.Equal(t, items, again)
		}
		if reports, err := DecodeReports(b, 2); err == nil {
			again, _ := DecodeReports(EncodeReports(reports), 2)
			require.Equal(t, reports, again)
		}
	})
}

func TestReasonsAreBounded(t *testing.T) {
	var r Reasons
	hash, why := func(i int) journal.Hash { return journal.Hash{byte(i), byte(i >> 8)} }, errors.New(strings.Repeat("x", 1000))
	for i := range 2*reasonsMin + 1 {
		r.Set(hash(i), why)
	}
	require.Empty(t, r.Get(hash(reasonsMin-1)))
	for _, i := range []int{reasonsMin, 2 * reasonsMin} {
		require.Len(t, r.Get(hash(i)), reasonBytesMax)
		r.Set(hash(i), nil)
		require.Empty(t, r.Get(hash(i)))
	}
}
