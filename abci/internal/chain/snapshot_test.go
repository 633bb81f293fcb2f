package chain_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	abci "github.com/cometbft/cometbft/abci/types"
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
	source := newRig(t).open().heights("a", "b")
	source.app.amend = func(res *abci.ResponseFinalizeBlock) { res.Events = []abci.Event{{Type: strings.Repeat("e", 32<<20)}} }
	source.heights("c")
	snapshot := source.snapshot()
	padding := bytes.Repeat([]byte{' '}, 48<<20)
	size := binary.BigEndian.AppendUint32(nil, binary.BigEndian.Uint32(snapshot)+uint32(len(padding)))

	r := newRig(t).open()
	require.NoError(t, r.restore(slices.Concat(size, padding, snapshot[4:])))
	require.True(t, bytes.Equal(snapshot, r.snapshot()))
}

// The digest covers only a snapshot's first frame. The others must not come from a chain that nobody has decided (spec C7).
func TestSplicedSnapshotIsRefused(t *testing.T) {
	for name, heights := range map[string][2][]string{
		"at the application's snapshot": {{"a", "b", "c"}, {"x", "y", "z"}},
		"with later heights":            {{"a", "b", "c", "d"}, {"x", "y", "z", "w"}},
	} {
		head, tail := newRig(t).open().heights(heights[0]...).snapshot(), newRig(t).open().heights(heights[1]...).snapshot()

		err := newRig(t).refusesSnapshot(slices.Concat(head[:4+binary.BigEndian.Uint32(head)], tail[4+binary.BigEndian.Uint32(tail):]))

		require.ErrorContains(t, err, "does not lead to the certified state", name)
	}
}
