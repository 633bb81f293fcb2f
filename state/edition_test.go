package state_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// editionAfter executes a block of version 0 and one of version 1, and returns the edition that the second has seen.
func editionAfter(t *testing.T, migrations [2]func(*state.Tx) error) string {
	rules := state.Config{
		NewestVersion: 1,
		Migrate:       func(tx *state.Tx) error { return migrations[tx.Version()](tx) },
		Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
			return fmt.Appendf(nil, "version %d, edition %d", tx.Version(), access.Of(tx).Edition()), nil
		},
	}
	s, err := rules.Open(t.TempDir())
	require.NoError(t, err)
	defer s.Close()

	s.Execute(&pbft.Block{Seq: 1})
	results := s.Execute(&pbft.Block{Seq: 2, Version: 1, Ops: []pbft.Op{{}}})
	return string(results[0][1:])
}

// An edition begins only with a migration that succeeds, and never falls (spec X21).
func TestAdoptEdition(t *testing.T) {
	adopt := func(edition int, err error) func(*state.Tx) error {
		return func(tx *state.Tx) error {
			tx.AdoptEdition(edition)
			return err
		}
	}
	nothing := func(*state.Tx) error { return nil }
	for _, c := range []struct {
		name          string
		first, second func(*state.Tx) error
		want          string
	}{
		{"never", nothing, nothing, "version 1, edition 0"},
		{"at first", adopt(1, nil), nothing, "version 1, edition 1"},
		{"later", nothing, adopt(1, nil), "version 1, edition 1"},
		{"twice", adopt(1, nil), adopt(1, nil), "version 1, edition 1"},
		{"failed migration", nothing, adopt(1, errors.New("no")), "version 0, edition 0"},
		{"from 0 to 2", nothing, adopt(2, nil), "version 1, edition 2"},
		{"from 1 to 2", adopt(1, nil), adopt(2, nil), "version 1, edition 2"},
		{"unknown", nothing, adopt(3, nil), "version 0, edition 0"},
		{"back", adopt(1, nil), adopt(0, nil), "version 0, edition 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.Equal(t, c.want, editionAfter(t, [2]func(*state.Tx) error{c.first, c.second}))
		})
	}
}
