package logstore

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// A value comes out of its entries as it went in, whatever stands beside them: blocks, values of other kinds, and the
// beginning of the same one that a crash cut short.
func TestValuesLongerThanAnEntry(t *testing.T) {
	for _, size := range []int{0, 1, chunkBytes - 1, chunkBytes, chunkBytes + 1, 5 * chunkBytes / 2} {
		value := bytes.Repeat([]byte{7, 8, 9}, size/3+1)[:size]
		var whole [][]byte
		for _, r := range chunked(16, entryTable, value) {
			require.EqualValues(t, 16, r.Index)
			require.LessOrEqual(t, len(r.Data), chunkBytes+1)
			whole = append(whole, r.Data)
		}
		block, other := []byte{entryBlock, 1}, [][]byte{{entrySnapshot, 2}, {entryMore, 3}}
		for cut := range len(whole) + 1 {
			entries := append(append([][]byte{block, {}}, whole[:cut]...), block)
			entries = append(append(append(entries, other...), whole...), other...)
			require.True(t, bytes.Equal(value, bytes.Join(newest(entries, entryTable), nil)), "%d bytes after %d entries", size, cut)
			require.Equal(t, []byte{2, 3}, bytes.Join(newest(entries, entrySnapshot), nil))
		}
	}
	require.Nil(t, newest([][]byte{{entryBlock}, {entryMore, 1}}, entryTable))
}
