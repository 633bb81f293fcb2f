package chain_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func (r *rig) savedState() []byte {
	state, err := r.cfg.Journal.State()
	require.NoError(r.t, err)
	return state
}

func TestSnapshotCarriesTheLargestStateAndHeight(t *testing.T) {
	longtest.Slow(t)
	source := newRig(t).open().heights("a", "b", "c")
	h, err := source.cfg.Journal.Height(3)
	require.NoError(t, err)
	h.Request.Txs = [][]byte{make([]byte, 32<<20)} // the height of the application's snapshot is not executed
	require.NoError(t, source.cfg.Journal.Reset())
	require.NoError(t, source.cfg.Journal.Append(h))
	snapshot := source.snapshot()
	padding := bytes.Repeat([]byte{' '}, 48<<20)
	size := binary.BigEndian.AppendUint32(nil, binary.BigEndian.Uint32(snapshot)+uint32(len(padding)))

	r := newRig(t).open()
	require.NoError(t, r.restore(slices.Concat(size, padding, snapshot[4:])))
	require.True(t, bytes.Equal(snapshot, r.snapshot()))
}
