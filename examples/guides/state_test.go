package guides_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

func migrate(tx *state.Tx) error {
	switch {
	case tx.Version() == 1 && tx.TargetVersion() == 1:
		return errors.New("this attempt has failed in our cluster")
	case tx.Version() == 1:
		tx.Set("fee", []byte("12")) // the corrected migration
	}
	return nil
}

func apply(tx *state.Tx, _ pbft.Op) ([]byte, error) { return tx.Get("fee"), nil }

func TestCorrectedMigration(t *testing.T) {
	store, err := state.Config{Apply: apply, Migrate: migrate, NewestVersion: 2}.Open(t.TempDir())
	require.NoError(t, err)
	defer store.Close()
	for version, fee := range []string{"+", "+", "+12"} {
		results := store.Execute(&pbft.Block{Seq: message.Seq(version + 1), Version: uint32(version), Ops: []pbft.Op{{}}})
		require.Equal(t, fee, string(results[0]))
	}
}
