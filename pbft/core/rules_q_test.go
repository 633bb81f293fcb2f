package core_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
)

func (s *script) readPoint(replica int) core.ReadPoint { return s.hosts[replica].core.ReadPoint() }

// A block that only has this replica's PREPARE delays no read. Once it has the replica's COMMIT, others may have
// executed it, so reads wait for it, also after a crash (spec Q1).
func TestReadPointIsTheLastCommit(t *testing.T) {
	s := play(t, "new n=4", "submit 0 a", "run", "mute 1,2->3 PREPARE", "mute *->3 COMMIT", "submit 0 b", "run")
	require.Equal(t, core.ReadPoint{Seq: 1, Tip: 2}, s.readPoint(3))

	s = play(t, "new n=4", "submit 0 a", "run", "mute *->3 COMMIT", "submit 0 b", "run", "expect 0 executed=2", "expect 3 executed=1!")
	require.Equal(t, core.ReadPoint{Seq: 2, Tip: 2}, s.readPoint(3))

	s.play(t, "crash 3", "restart 3")
	require.Equal(t, core.ReadPoint{Seq: 2, Tip: 2}, s.readPoint(3))
}

// Replica 0 alone decides a block. The others enter the next view and send no COMMIT in it, so only the base keeps
// their reads from missing the block. Replica 3 has never sent a COMMIT at all (spec Q1).
func TestReadPointIncludesTheBase(t *testing.T) {
	s := play(t, "new n=4", "mute *->1,2,3 COMMIT", "mute 1,2->3 PREPARE", "submit 0 a", "run", "expect 0 executed=1", "expect 3 commits=0!")

	s.play(t, "crash 0", "mute *->* PREPARE,BLOCKS", "run in=5s view=1", "expect 1,2,3 view=1! executed=0!")

	for replica := 1; replica <= 3; replica++ {
		require.Equal(t, core.ReadPoint{Seq: 1, Tip: 1}, s.readPoint(replica), replica)
	}
	s.play(t, "crash 2", "restart 2")
	require.Equal(t, core.ReadPoint{Seq: 1, Tip: 1}, s.readPoint(2))
}

// Only replica 3 sends a COMMIT for a block, and the next view begins below it. Reads must no longer wait for that
// block, because an idle cluster would never decide another (spec Q1).
func TestReadPointLeavesAbandonedBlocks(t *testing.T) {
	s := play(t, "new n=4", "submit 0 a", "run", "mute 1,2,3->0,1,2 PREPARE", "mute 3->*", "submit 0 b", "run")
	require.EqualValues(t, 2, s.readPoint(3).Seq)

	s.play(t, "mute *->* PREPARE", "run in=5s view=1")

	require.EqualValues(t, 1, s.readPoint(3).Seq)
}

// A replica that switches before it has the blocks of the previous epoch waits for all of them (spec Q1, G7).
func TestReadPointBeginsAtTheRoot(t *testing.T) {
	s := changing(t, 0, "mute *->3 PRE-PREPARE,BODY,BLOCKS", "change 0 2,1,1,1", "run in=2s epoch=1", "expect 3 executed=0!")

	require.Equal(t, core.ReadPoint{Epoch: 1, Seq: 8, Tip: 8}, s.readPoint(3))
}

// A replica whose votes do not count, or that may have forgotten some, cannot vouch for a read (spec Q2).
func TestOnlyVotersAnswerReads(t *testing.T) {
	s := changing(t, 1, "change 0 1,1,1,1,0", "run", "join 4 from=0", "run in=2s", "expect 4 executed=8")
	require.False(t, s.readPoint(3).Abstains)
	require.True(t, s.readPoint(4).Abstains, "an observer")

	s.play(t, "crash 2", "wipe 2", "join 2 from=0")
	require.True(t, s.readPoint(2).Abstains, "a new log")

	s = play(t, "new n=4", "crash 3", "wipe 3", "learn 3", "restart 3", "submit 0 a", "run in=2s", "expect 3 executed=1")
	require.True(t, s.readPoint(3).Abstains, "a learner")
}

// A replica that has switched reaches the new epoch only with the checkpoint that has ended the old one (spec G16).
func TestEpochIsReachedWithItsRoot(t *testing.T) {
	s := changing(t, 0, "busy 3", "change 0 2,1,1,1", "run in=2s", "expect 3 epoch=1! executed=0!")
	require.EqualValues(t, 1, s.hosts[0].core.ReachedEpoch())
	require.EqualValues(t, 0, s.hosts[3].core.ReachedEpoch())

	s.play(t, "busy 3", "run in=2s epoch=1", "expect 3 executed=8!")
	require.EqualValues(t, 1, s.hosts[3].core.ReachedEpoch())

	s.order(0, 5)
	s.play(t, "crash 3", "restart 3", "expect 3 stable=12!")
	require.EqualValues(t, 1, s.hosts[3].core.ReachedEpoch())
}

// The next epoch may decide blocks as soon as this replica's last CHECKPOINT is out. It abstains from then on, also
// while it executes its log again after a restart (spec Q2).
func TestEndOfEpochEndsReads(t *testing.T) {
	s := changing(t, 0)
	s.loseCheckpoints(8)
	s.play(t, "busy 3", "change 0 2,1,1,1", "run", "expect 3 decided=8")
	require.False(t, s.readPoint(3).Abstains)

	s.play(t, "busy 3", "run", "expect 3 epoch=0! executed=8!")
	require.True(t, s.readPoint(3).Abstains)

	s.play(t, "crash 3", "restart 3", "expect 3 executed=4!")
	require.True(t, s.readPoint(3).Abstains)

	s.play(t, "unmute", "run in=2s epoch=1")
	require.False(t, s.readPoint(3).Abstains)
}

// A replica has signed the end of its epoch, loses its snapshot, and executes old blocks again. The log keeps only two
// of its CHECKPOINTs, so it must not replace the last one with old ones, even in a new recovery generation (spec Q2,
// R7, C6).
func TestEndOfEpochOutlastsALostSnapshot(t *testing.T) {
	for _, mend := range []string{"", "mend 3 again=1"} {
		s := changing(t, 0)
		s.order(0, 9)
		s.loseCheckpoints(16)
		s.play(t, "change 0 2,1,1,1", "run", "expect 3 executed=16! stable=12!", "cutlog 3 at=8", "stop 3", "forget 3", mend)
		h := s.hosts[3]
		before := len(h.disk)

		s.play(t, "restart 3", "expect 3 executed=0!", "run in=5s executed=16", "crash 3")

		for log := h.disk; len(log) >= before; log = log[:len(log)-1] { // a crash after any of these records
			h.disk = slices.Clone(log)
			h.boot(false)
			require.True(t, s.readPoint(3).Abstains, "%q, %d records", mend, len(log)-before)
		}
	}
}

// Spec Q2: a replica that has executed the end of its epoch abstains, even after that checkpoint has become stable.
func TestReplicaAbstainsAtAStableEnd(t *testing.T) {
	s := play(t, "new n=4 level=1 interval=4", "epochs", "stay all", "change 0 2,2,2,2", "run in=2s")

	s.play(t, "expect 1 epoch=0! stable=8!")
	require.True(t, s.readPoint(1).Abstains)
}
