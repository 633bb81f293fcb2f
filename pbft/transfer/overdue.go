package transfer

import (
	"math"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// segmentSlack is how much a log's files may exceed its blocks, because it is allocated and removed in segments.
const segmentSlack = 128 << 20

// CompactionOverdue reports whether a log of the given size, which begins at block first, is longer than its retention
// and the schedule of snapshots explain (spec S6). Either certified snapshots are lacking, or they would permit a
// compaction that has not happened.
func (m *Machine) CompactionOverdue(first message.Seq, bytes uint64) bool {
	k := m.keeper
	return k.overlong() || k.KeepFrom(math.MaxUint64) > first && bytes >= k.overdueBytes()+4*k.worth()+segmentSlack
}
