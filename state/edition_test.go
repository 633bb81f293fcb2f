package state_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// editionAfter executes a block of version 0 and one of version 1, and returns the edition that the second has seen.
func editionAfter(t *testing.T, level uint32, migrations [2]func(*state.Tx) error) string {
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

	s.Execute(&pbft.Block{Seq: 1, Level: level})
	results := s.Execute(&pbft.Block{Seq: 2, Level: level, Version: 1, Ops: []pbft.Op{{}}})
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
		{"from 0 to 3", nothing, adopt(3, nil), "version 1, edition 3"},
		{"from 2 to 3", adopt(2, nil), adopt(3, nil), "version 1, edition 3"},
		{"from 3 to 2", adopt(3, nil), adopt(2, nil), "version 0, edition 3"},
		{"unknown", nothing, adopt(4, nil), "version 0, edition 0"},
		{"negative", nothing, adopt(-1, nil), "version 0, edition 0"},
		{"back", adopt(1, nil), adopt(0, nil), "version 0, edition 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.Equal(t, c.want, editionAfter(t, message.BudgetLevel, [2]func(*state.Tx) error{c.first, c.second}))
		})
	}
}

// The genesis has founded edition 3, so the calls of released programs ask for nothing more.
func TestAdoptionInANewCluster(t *testing.T) {
	for first := range 4 {
		for second, want := range []int{1, 1, 1, 1, 0} {
			got := editionAfter(t, message.FoundingLevel, [2]func(*state.Tx) error{adopting(first), adopting(second)})

			require.Equal(t, fmt.Sprintf("version %d, edition 3", want), got, "editions %d and %d", first, second)
		}
	}
}

// A cluster that is restored into a genesis of level 4 executes its backup at the old level.
func TestRestoredStateKeepsItsEdition(t *testing.T) {
	rules := migrations{nil, nil, adopts(1)}.rules()
	s := openStore(t, rules, memoryDir(t))
	store, _ := extension.As[extension.Store](s)
	s.Execute(&pbft.Block{Seq: 1, Level: message.BudgetLevel})

	s.Execute(&pbft.Block{Seq: 2, Level: message.FoundingLevel, Version: 1})
	require.Zero(t, store.Edition())

	newest, why := store.TryVersions("", message.FoundingLevel)
	require.NoError(t, why)
	require.EqualValues(t, 2, newest)
	s.Execute(&pbft.Block{Seq: 3, Level: message.FoundingLevel, Version: 2})
	require.Equal(t, 1, store.Edition())
}

// The trials run in the edition that block 1 will have, or has had.
func TestTrialsKnowTheFoundingEdition(t *testing.T) {
	needs3 := func(tx *state.Tx) {
		if access.Of(tx).Edition() != 3 {
			panic("another edition")
		}
	}
	s := openStore(t, migrations{needs3, adopts(2), needs3}.rules(), memoryDir(t))
	store, _ := extension.As[extension.Store](s)
	checked, _ := setup.StoreOf(s)

	require.ErrorContains(t, checked.TryInitialData("", message.BudgetLevel), "another edition")
	require.NoError(t, checked.TryInitialData("", message.FoundingLevel))
	for version := range uint32(3) {
		newest, why := store.TryVersions("", message.FoundingLevel)
		require.NoError(t, why)
		require.EqualValues(t, 2, newest)
		s.Execute(&pbft.Block{Seq: message.Seq(version + 1), Level: message.FoundingLevel, Version: version})
	}
}

func TestA32BitReplicaRefusesEdition3(t *testing.T) {
	const refusal = "needs a 64-bit replica"
	aborts := func(s *state.Store, b *pbft.Block) {
		t.Helper()
		defer func() {
			aborted, _ := recover().(exec.Aborted)
			require.ErrorContains(t, aborted.Cause, refusal)
		}()
		s.Execute(b)
	}
	hides := func(tx *state.Tx) {
		defer func() { _ = recover() }()
		tx.AdoptEdition(3)
	}
	founded := openStore(t, migrations{nil}.rules(), memoryDir(t))
	founded.Execute(&pbft.Block{Seq: 1, Level: message.FoundingLevel})
	state.Pretend32Bits(t)

	aborts(founded, &pbft.Block{Seq: 2, Level: message.FoundingLevel})
	aborts(openStore(t, state.Config{Apply: applySeats}, memoryDir(t)), &pbft.Block{Seq: 1, Level: message.FoundingLevel})

	for _, adopt := range []func(*state.Tx){adopts(3), hides} {
		s := openStore(t, migrations{nil, adopts(2), adopt}.rules(), memoryDir(t))
		store, _ := extension.As[extension.Store](s)
		s.Execute(&pbft.Block{Seq: 1})
		newest, why := store.TryVersions("", 0)
		require.ErrorContains(t, why, refusal)
		require.EqualValues(t, 1, newest)

		s.Execute(&pbft.Block{Seq: 2, Version: 1})
		aborts(s, &pbft.Block{Seq: 3, Version: 2})
	}
}
