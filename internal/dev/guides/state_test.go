package guides_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/userclient"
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

func offerVase(ctx context.Context, c *client.Client, key crypto.Signer) ([]byte, error) {
	user := userclient.New(c, "auction.example.com", key) // keep it for all operations of this key
	return user.Do(ctx, []byte(`{"title": "vase"}`))
}

func TestSignedOperation(t *testing.T) {
	longtest.Slow(t)
	rules := state.Config{
		Migrate: func(tx *state.Tx) error {
			tx.RequireSignatures("auction.example.com")
			return nil
		},
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) { return append([]byte(tx.User()), op.Data...), nil },
	}
	ctx := startCluster(t, func(ctx context.Context, file string) error {
		s, err := rules.Open(file + ".state")
		if err != nil {
			return err
		}
		defer s.Close()
		return twothirds.Run(ctx, file, func() (pbft.Config, error) { return pbft.Config{Application: s}, nil }, nil)
	})

	got, err := offerVase(ctx, dial(t), statetest.Key("alice"))

	require.NoError(t, err)
	require.Equal(t, statetest.User("alice")+`{"title": "vase"}`, string(got))
}
