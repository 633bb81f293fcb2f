package logstore

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Removing part by part frees as much as removing all at once, also if records of earlier blocks lie among later ones.
func TestPartsAddUp(t *testing.T) {
	var left []uint64
	for _, atOnce := range []bool{true, false} {
		log, err := wal.Create(t.TempDir(), wal.Options{SegmentBytes: 4096})
		require.NoError(t, err)
		for i := range uint64(60) {
			index := i + 1
			if i%7 == 0 {
				index = max(index, 9) - 8
			}
			require.NoError(t, log.Write([]storage.Record{{Index: index, Data: fmt.Appendf(nil, "%1000d", i)}}))
		}
		if atOnce {
			require.NoError(t, log.Truncate(40))
		}
		sizes := []int{len(log.Parts())}
		for freed := uint64(1); freed > 0 && !atOnce; sizes = append(sizes, len(log.Parts())) {
			freed, err = (&Store{log: log}).RemoveOldest(40)
			require.NoError(t, err)
		}
		require.True(t, slices.IsSortedFunc(sizes, func(a, b int) int { return b - a }))
		require.True(t, atOnce || len(sizes) > 5)
		left = append(left, log.First(), uint64(len(log.Parts())))
		require.NoError(t, log.Close())
	}
	require.Equal(t, left[:2], left[2:])
}
