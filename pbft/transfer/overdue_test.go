package transfer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Certified snapshots permit a compaction up to block 32. Something else may hold it back, such as a durable application
// that never persists its state (spec S6).
func TestCompactionOverdueDespiteSnapshots(t *testing.T) {
	k := NewKeeper(KeeperConfig{Interval: 16, KeepBytes: 1 << 20}, nil, []Mark{{Seq: 32, Bytes: 1000 << 20}, {Seq: 48, Bytes: 1002 << 20}})
	for _, seq := range []message.Seq{32, 48} {
		k.list = append(k.list, &localSnapshot{Seq: seq, Cert: new(message.SnapshotCert), length: 1000 << 20})
	}
	m := &Machine{keeper: k}

	require.True(t, m.CompactionOverdue(1, 1<<30))
	require.False(t, m.CompactionOverdue(1, 300<<20), "the schedule and the segments explain this size")
	require.False(t, m.CompactionOverdue(32, 1<<30), "nothing more may be removed")
}
