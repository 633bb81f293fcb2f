package guides_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

func migrate(tx *state.Tx) error {
	switch {
	case tx.Version() == 1 && tx.TargetVersion() == 1:
		return state.ErrPastFailure
	case tx.Version() == 1:
		tx.Set("fee", []byte("12")) // the corrected migration
	}
	return nil
}

func apply(tx *state.Tx, _ pbft.Op) ([]byte, error) {
	tx.Set("used", nil)
	return tx.Get("fee"), nil
}

func TestCorrectedMigration(t *testing.T) {
	longtest.Slow(t)
	rules := state.Config{Apply: apply, Migrate: migrate, NewestVersion: 2}
	s := statetest.Open(t, rules)
	for _, want := range []string{"", "12"} {
		s.NextVersion()
		fee, err := s.Apply(nil)
		require.NoError(t, err)
		require.Equal(t, want, fee)
	}

	statetest.Check(t, rules, statetest.Test{Runs: 2, Workload: func(*statetest.Draw, *state.View) []byte { return []byte("fee") }})
}
