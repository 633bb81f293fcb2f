package core_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// checkpointOf returns a CHECKPOINT for a block with a made-up state.
func (r *lone) checkpointOf(b block, state byte, generation uint64) *message.Checkpoint {
	m := &message.Checkpoint{CheckpointBody: r.stableAt(b, generation).CheckpointBody}
	m.State = message.Digest{state}
	return m
}

// Spec C1, C6, R7: a replica executes block 8 again, and its log has a CHECKPOINT for block 16. It signs for block 8
// unless it may have done so in this generation.
func TestCheckpointBelowASignedOne(t *testing.T) {
	for name, row := range map[string]struct {
		logged map[int]uint64 // the generations of its CHECKPOINTs, by block
		signs  bool
	}{
		"block 16 in this generation":      {map[int]uint64{16: 1}, false},
		"block 16 in an earlier one":       {map[int]uint64{16: 0}, true},
		"block 8 in this generation":       {map[int]uint64{8: 1, 16: 1}, false},
		"block 8 in an earlier generation": {map[int]uint64{8: 0, 16: 1}, true},
	} {
		r := newLone(t, 4, 3)
		chain := r.blocksFromRoot("a", 16)
		r.stop()
		for seq, generation := range row.logged {
			m := r.checkpointOf(chain[seq-1], 1, generation)
			r.sign(r.id, m)
			r.disk = append(r.disk, core.Record{Kind: core.RecordCheckpoint, Message: m})
		}
		r.again = 1
		r.startAgain()
		r.sent = nil

		r.decideBlocks(chain[:8]...)

		require.Equal(t, row.signs, len(r.sentKind(message.KindCheckpoint)) > 0, name)
	}
}

// Spec C1, C6: a member's second CHECKPOINT is counted as a conflict only if it differs within one generation.
func TestSecondCheckpointOfAMember(t *testing.T) {
	r := newLone(t, 4, 3)
	b := r.blocksFromRoot("a", 8)[7]
	r.receive(0, r.checkpointOf(b, 1, 1))

	r.receive(0, r.checkpointOf(b, 1, 1))
	r.receive(0, r.checkpointOf(b, 2, 0))
	require.Zero(t, r.progress().Stats.Drops[core.DropTwoCheckpoints])

	r.receive(0, r.checkpointOf(b, 2, 1))
	require.EqualValues(t, 1, r.progress().Stats.Drops[core.DropTwoCheckpoints])
}

// Spec C1: a checkpoint certificate has no more votes than a quorum needs.
func TestCheckpointCertHasOnlyAQuorum(t *testing.T) {
	r := newLone(t, 7, 6)
	r.busy = true
	chain := r.blocksFromRoot("a", 8)
	r.receiveBodies(chain...)

	for _, i := range r.otherMembers() {
		r.receive(i, r.checkpointOf(chain[7], 1, 0))
	}
	r.finishTurn()

	require.Len(t, core.Assemble(r.disk, r.w.root).Stable.Votes, 5)
}

// Spec C2, C6: the report of a nondeterministic application leaves out the states of other generations.
func TestNondeterminismIsReportedForOneGeneration(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksFromRoot("a", 8)
	r.decideBlocks(chain...)

	r.receive(0, r.checkpointOf(chain[7], 9, 1))
	r.receive(1, r.checkpointOf(chain[7], 1, 0))
	r.receive(2, r.checkpointOf(chain[7], 2, 0))
	r.finishTurn()

	var e *core.NondeterministicError
	require.ErrorAs(t, r.fault, &e)
	require.Equal(t, []message.Digest{{}, {1}, {2}, r.state}, e.Digests)
}

// Spec C6: of two certificates for a block that is not executed yet, the one of the higher generation is kept.
func TestHigherGenerationOfACertificateIsKept(t *testing.T) {
	for first := range uint64(2) {
		r := newLone(t, 4, 3)
		r.busy = true
		chain := r.blocksFromRoot("a", 8)
		r.receiveBodies(chain...)

		r.receive(0, r.stableAt(chain[7], first))
		r.receive(0, r.stableAt(chain[7], 1-first))
		r.finishTurn()

		require.EqualValues(t, 1, core.Assemble(r.disk, r.w.root).Stable.Again())
	}
}

// Spec D1: certificates above the window take no memory.
func TestCheckpointCertAboveTheWindowIsNotKept(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksFromRoot("a", 24)

	r.receive(0, r.stableAt(chain[15], 0))
	r.receive(0, r.stableAt(chain[23], 0))

	require.Equal(t, 1, r.core.Footprint().Ahead)
}

// Spec C1, N4: a stable checkpoint lowers neither the decided block nor the last COMMIT. It needs no hard state of its
// own if both lie above it.
func TestStableCheckpointLowersNothing(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksFromRoot("a", 10)
	r.commitBlocks(chain[:9]...)
	r.decideBlocks(chain[8])
	states := len(r.written(core.RecordState))

	r.receiveProposal(chain[9])
	r.receive(0, r.stableAt(chain[7], 0))
	r.finishTurn()

	require.Equal(t, chain[7].Point, r.progress().Stable)
	require.Equal(t, chain[8].Point, r.progress().Decided)
	require.Equal(t, []message.Point{chain[8].Point}, r.votedFor(message.KindCommit))
	require.Len(t, r.written(core.RecordState), states+1)
}

// Spec N4: a tip and a last COMMIT on another chain are not raised to a stable checkpoint, because votes above it would
// contradict them.
func TestVotesOnAnotherChainAreNotLifted(t *testing.T) {
	r := newLone(t, 4, 3)
	other := r.block(0, r.root(), "b")
	chain := r.blocksFromRoot("a", 8)
	r.commitBlocks(other)
	r.decideBlocks(chain...)

	r.receive(0, r.stableAt(chain[7], 0))
	r.finishTurn()

	require.Equal(t, chain[7].Point, r.progress().Stable)
	require.Equal(t, other.Point, r.loggedState().Tip)
	require.Equal(t, other.Point, r.loggedState().Commit)
}

// Spec R1: a replica that passes checkpoints without sending a COMMIT logs none.
func TestNoCommitIsInventedAtACheckpoint(t *testing.T) {
	r := newLone(t, 4, 3)

	for part := range slices.Chunk(r.blocksFromRoot("a", 16), 8) {
		r.decideBlocks(part...)
		r.receive(0, r.stableAt(part[7], 0))
		r.finishTurn()
	}

	require.EqualValues(t, 16, r.progress().Stable.Seq)
	require.Zero(t, r.loggedState().Commit)
}

// Spec C1: anyone can replay the certificate of an earlier checkpoint. It is no fork, although its block is forgotten.
func TestOldCheckpointCertChangesNothing(t *testing.T) {
	r := newLone(t, 4, 3)
	chain := r.blocksFromRoot("a", 16)
	r.decideBlocks(chain...)
	r.receive(0, r.stableAt(chain[15], 0))

	r.receive(0, r.stableAt(chain[7], 0))
	r.finishTurn()

	require.NoError(t, r.fault)
	require.Equal(t, chain[15].Point, r.progress().Stable)
}

// Spec C2, C6: a checkpoint of the replica's generation confirms it only if both digests agree.
func TestConfirmsComparesBothDigests(t *testing.T) {
	state, clients, other := message.Digest{1}, message.Digest{2}, message.Digest{3}
	stable := &message.CheckpointBody{State: state, Clients: clients}

	require.True(t, core.Confirms(stable, state, clients, 0))
	require.False(t, core.Confirms(stable, other, clients, 0))
	require.False(t, core.Confirms(stable, state, other, 0))
}

// Spec C2, C6: different states are a dispute only within the replica's generation.
func TestDisputeNeedsOneGeneration(t *testing.T) {
	for generation, disputed := range map[uint64]message.Seq{0: 8, 1: 0} {
		r := newLone(t, 4, 3)
		b := pointAt(8, message.Digest{8})

		r.receive(0, r.checkpointOf(b, 1, 0))
		r.receive(1, r.checkpointOf(b, 2, generation))

		require.Equal(t, disputed, r.progress().Disputed)
	}
}

// Spec N4, R2: a replica logs a checkpoint certificate ahead of execution, and only then sends its first COMMIT, for a block
// below it. It restarts from that checkpoint, and continues to send COMMITs.
func TestCommitBelowALoggedCheckpointIsLifted(t *testing.T) {
	r := newLone(t, 4, 3)
	r.busy = true
	chain := r.blocksFromRoot("a", 9)
	r.receiveBodies(chain[:8]...)
	r.receive(0, r.stableAt(chain[7], 0))
	r.finishTurn()
	r.receiveFromEach(prepareFor(0, 0, chain[3]), 0, 1, 2)
	r.finishTurn()
	require.Equal(t, []message.Point{chain[3].Point}, r.votedFor(message.KindCommit))

	r.crash(0)
	r.startAgain()
	r.receiveProposal(chain[8])
	r.receiveFromEach(prepareFor(0, 0, chain[8]), 1, 2)
	r.finishTurn()

	require.Contains(t, r.votedFor(message.KindCommit), chain[8].Point)
}
