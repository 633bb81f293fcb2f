package chain_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
)

func TestRestartDoesNotJudgeARejectedProposalAgain(t *testing.T) {
	source := newTurns(t).open().begin().use("a", "reject")
	r := newTurns(t).open()
	require.NoError(t, r.follow(source))

	r.app.corrected, r.app.processed = genesisTime, nil
	applied, err := r.open().Applied()
	require.NoError(t, err)
	r.seq = applied

	require.NoError(t, r.follow(source))
	require.Nil(t, r.app.processed)
	require.EqualValues(t, 2, r.use("reject").Confirmed().Height)
}

// The chain has rejected a proposal, and has accepted the same one after a correction.
func TestReplicaThatCatchesUpIsToldToKeepOldVerdicts(t *testing.T) {
	source := newTurns(t).open().begin().use("a", "reject")
	source.agree(time.Hour)
	source.app.corrected = genesisTime
	source.use("b", "reject")
	catchUp := func(corrected time.Time) error {
		r := newTurns(t)
		r.app.corrected = corrected
		return r.open().follow(source)
	}

	err := catchUp(genesisTime)
	says(t, err, "rejected the proposal of 2026-01-01T00:01:00Z.*keep its old verdicts.*on this replica only")
	require.NotContains(t, err.Error(), "every replica")
	says(t, catchUp(time.Time{}), "keep its old verdicts")

	require.NoError(t, catchUp(genesisTime.Add(time.Hour)))
}

func TestHaltedApplicationIsNotBlamedOnTheSnapshot(t *testing.T) {
	source := newRig(t).open().heights("a", "b", "c", "d")
	r := newRig(t).open()
	r.app.halted = appconn.ErrLost

	require.Panics(t, func() { _ = r.restore(source.snapshot()) })

	r.app.halted = nil
	require.NoError(t, r.open().restore(source.snapshot()))
	require.Equal(t, source.Digest(), r.Digest())
}
