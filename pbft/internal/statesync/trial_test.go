package statesync

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
)

// A phase that could not be stored does not take effect (spec G9).
func TestPhaseMustBeDurable(t *testing.T) {
	files := NewFiles(parttest.NewLife(t), recovery.Files{Files: failingFiles{err: storage.ErrFileName}}, nil)

	require.Error(t, files.SetPhase(Confirmed))

	require.Equal(t, NoTrial, files.Trial().Phase)
}

// Only a confirmation clears the charges of the sources (spec G9).
func TestChargesOutlastAFailedTrial(t *testing.T) {
	n := parttest.NewNode(t)
	files := NewFiles(n.Life, recovery.Files{Files: n.Log}, nil)
	require.NoError(t, files.storeTrial(Trial{Phase: Tried, Seq: 8, Charges: map[message.ReplicaID]time.Duration{1: trialTime}}))

	require.NoError(t, files.SetPhase(Discarded))
	require.NotEmpty(t, files.Trial().Charges)

	require.NoError(t, files.SetPhase(Confirmed))
	require.Empty(t, files.Trial().Charges)
}

// No part of a damaged record counts (spec G9).
func TestDamagedTrialCountsAsMissing(t *testing.T) {
	n := parttest.NewNode(t)
	files := NewFiles(n.Life, recovery.Files{Files: n.Log}, nil)
	require.NoError(t, snapshot.WriteFile(n.Log, trialName, []byte(`{"phase":"tried","block":"x"}`)))

	require.NoError(t, files.LoadTrial())

	require.Zero(t, files.Trial())
}

// The service wakes up at the end of a trial at the latest (spec G9).
func TestTrialSetsADeadline(t *testing.T) {
	n := parttest.NewNode(t)
	e := &Service{Life: n.Life, files: NewFiles(n.Life, recovery.Files{Files: n.Log}, nil)}
	require.NoError(t, e.files.storeTrial(Trial{Phase: Tried, Charges: map[message.ReplicaID]time.Duration{0: time.Hour}}))
	began := e.Clock.Now()
	end := began.Add(time.Hour)

	for next, want := range map[clock.Instant]clock.Instant{{}: end, end.Add(1): end, end.Add(-1): end.Add(-1)} {
		wake, err := e.limitTrial(began, next)

		require.NoError(t, err)
		require.Equal(t, want, wake)
	}
}
