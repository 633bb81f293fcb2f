package chain_test

import (
	"testing"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/pbft"
)

// The journal and a socket turn an empty app hash into nil.
func TestEmptyAppHashHasOneDigest(t *testing.T) {
	a, b := newRig(t).open(), newRig(t).open()
	a.app.amend = func(res *abci.ResponseFinalizeBlock) { res.AppHash = nil }
	b.app.amend = func(res *abci.ResponseFinalizeBlock) { res.AppHash = []byte{} }
	require.Equal(t, a.heights("a").Digest(), b.heights("a").Digest())
}

// A replica that crashes while it executes a backup restores the backup's snapshot again (spec K7).
func TestRestoreBelowTheApplicationRecallsTheLaterHeights(t *testing.T) {
	source := newRig(t).open().heights("a", "b", "c", "d")
	snapshot, seq := source.snapshot(), source.seq
	source.block(proposal(0, "reject"), proposal(0, "e"))
	r := newRig(t)
	for start := range 2 {
		require.NoError(t, r.open().restore(snapshot))
		r.seq, r.app.processed = seq, nil
		outcomes := r.block(proposal(0, "reject"), proposal(0, "e"))
		require.Equal(t, chain.Rejected, outcomes[0].Verdict)
		require.Equal(t, source.Digest(), r.Digest())
		require.Equal(t, start == 1, r.app.processed == nil)
	}
}

func TestWrongGenesisDoesNotEmptyTheJournal(t *testing.T) {
	r := newRig(t).open()
	require.NoError(t, r.restore(newRig(t).open().heights("a", "b", "c", "d").snapshot()))
	r.app, r.doc.AppState = newHashApp(), []byte("{}")
	says(t, r.refuses((*rig).CatchUp), "use the chain's own genesis file. If .* set aside")
	_, last := r.cfg.Journal.Range()
	require.EqualValues(t, 4, last)
}

func TestNothingIsSavedAfterAFailure(t *testing.T) {
	r := newRig(t).open().heights("a")
	before := r.savedState()
	refusal := r.restore(newRig(t).open().heights("a", "b", "c", "d").snapshot())
	require.Error(t, refusal)
	_, err := r.Applied()
	require.ErrorIs(t, err, refusal)
	require.Equal(t, before, r.savedState())
}

func TestStopInterruptsTheReplay(t *testing.T) {
	r, stopped := newRig(t).open().heights("a", "b", "c"), make(chan struct{})
	r.app, r.cfg.Stopped = newHashApp(), stopped
	r.app.onCommit = func() { close(stopped) }
	says(t, r.open().CatchUp(), "interrupted before height 2 of 3")
	r.app.onCommit, r.cfg.Stopped = nil, nil
	require.NoError(t, r.open().CatchUp())
	require.EqualValues(t, 3, r.app.height)
}

// An operator restores a backup, and keeps a journal with heights that the backup lacks. No validator would propose
// again, because each would wait for the log to reach those heights.
func TestJournalWithHeightsThatTheLogLacks(t *testing.T) {
	r := newRig(t).open().heights("a")
	r.block()
	r.heights("lost").open()
	r.seq = 0
	r.heights("a").block()
	_, err := r.try()
	require.ErrorIs(t, err, pbft.ErrDiscardState)
	says(t, err, "the journal has height 2 from block 3, but that block of the log has no such height.*set aside its data and the journal")
}
