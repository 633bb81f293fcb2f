package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

func TestTrialWithholdsAReset(t *testing.T) {
	names := table.New("names", func(name string) string { return name })
	table.NewUnique(names, "length", func(name string) int { return len(name) })
	fund := func(tx *state.Tx) { tx.Set("treasury", []byte("1000")) }
	enroll := func(tx *state.Tx) { _ = names.Put(tx, "admin") }
	initial := both(fund, enroll)
	pay := func(tx *state.Tx) { tx.Set("treasury", []byte("700")) }
	nothing := func(*state.Tx) {}
	for name, c := range map[string]struct {
		since, next func(*state.Tx) // an operation, and the migration to version 1
		withheld    bool
	}{
		"a changed key":    {pay, fund, true},
		"a deleted key":    {func(tx *state.Tx) { tx.Delete("treasury") }, fund, true},
		"an unchanged key": {nothing, fund, true},
		"a record":         {nothing, enroll, true},

		"a deliberate reset": {pay, both(fund, (*state.Tx).AllowReset), false},
		"another value":      {nothing, pay, false},
		"a deletion":         {pay, func(tx *state.Tx) { tx.Delete("treasury") }, false},
		"only once":          {pay, ifUsed(false, initial), false},
		"rewritten records": {pay, func(tx *state.Tx) {
			for _, name := range slices.Collect(names.All(tx)) {
				_ = names.Put(tx, name)
			}
		}, false},
	} {
		for _, level := range []uint32{0, message.FoundingLevel} {
			rules := migrations{initial, c.next}.rules()
			rules.Apply = func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
				tx.Set("used", nil)
				c.since(tx)
				return nil, nil
			}
			s := openStore(t, rules, memoryDir(t))
			store, _ := extension.As[extension.Store](s)
			s.Execute(&pbft.Block{Seq: 1, Level: level, Ops: []pbft.Op{{}}})
			digest := s.Digest()

			newest, why := store.TryVersions("", level)

			require.Equal(t, digest, s.Digest(), name)
			require.Equal(t, c.withheld, newest == 0, "%s: %v", name, why)
			if c.withheld {
				require.ErrorContains(t, why, "skip those writes if tx.Version() >= 1, and leave past versions unchanged", name)
			}
		}
	}
}

type treasury struct {
	ID      uint64
	Name    string
	Balance int
	Opened  message.Seq
}

// These migrations run in both versions. Most of their writes differ from the initial values.
func TestTrialWithholdsASecondInitialization(t *testing.T) {
	treasuries := table.New("treasuries", func(r treasury) uint64 { return r.ID })
	open := func(tx *state.Tx, name string) error {
		return treasuries.Put(tx, treasury{ID: treasuries.Next(tx), Name: name, Balance: 1000})
	}
	for name, c := range map[string]struct {
		migrate  func(*state.Tx) error
		withheld bool
	}{
		"a stamp": {func(tx *state.Tx) error {
			return treasuries.Put(tx, treasury{ID: 1, Balance: 1000, Opened: tx.Block()})
		}, true},
		"a deposit": {func(tx *state.Tx) error {
			r, _ := treasuries.Get(tx, 1)
			return treasuries.Put(tx, treasury{ID: 1, Balance: r.Balance + 1000})
		}, true},
		"the next id": {func(tx *state.Tx) error { return open(tx, "main") }, true},
		"after an adoption": {func(tx *state.Tx) error {
			tx.AdoptEdition(3 * int(tx.Version()))
			return open(tx, "main")
		}, true},

		"another record": {func(tx *state.Tx) error { return open(tx, fmt.Sprint("of version ", tx.Version())) }, false},
		"a default": {func(tx *state.Tx) error {
			r, _ := treasuries.Get(tx, 2)
			r.ID = 2
			return treasuries.Put(tx, r)
		}, false},
	} {
		rules := state.Config{NewestVersion: 1, Migrate: c.migrate, Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
			return nil, treasuries.Put(tx, treasury{ID: 1, Balance: 700})
		}}
		for _, level := range []uint32{0, message.FoundingLevel} {
			s := openStore(t, rules, memoryDir(t))
			store, _ := extension.As[extension.Store](s)
			s.Execute(&pbft.Block{Seq: 1, Level: level, Ops: []pbft.Op{{}}})

			_, why := store.TryVersions("", level)

			require.Equal(t, c.withheld, strings.Contains(fmt.Sprint(why), "the initial state again"), "%s at level %d: %v", name, level, why)
		}
	}
}

// Version 1 has written the initial state again, which is history now.
func TestTrialAcceptsAPastReset(t *testing.T) {
	fund := func(tx *state.Tx) { tx.Set("treasury", []byte("1000")) }
	old := migrations{fund, fund}.rules()

	newest, why := tryAfter(t, old, migrations{fund, fund, nil}.rules())
	require.NoError(t, why)
	require.EqualValues(t, 2, newest)

	newest, why = tryAfter(t, old, migrations{fund, fund, both(fund, (*state.Tx).AllowReset), fund}.rules())
	require.ErrorContains(t, why, "tx.Version() >= 3")
	require.EqualValues(t, 2, newest)
}

func TestIndexWithoutSinceStopsTheReplica(t *testing.T) {
	release := func(indexed bool) state.Config {
		names := table.New("names", func(name string) string { return name })
		if indexed {
			table.NewUnique(names, "length", func(name string) int { return len(name) })
		}
		return state.Config{Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			defer func() { _ = recover() }()
			return nil, names.Put(tx, string(op.Data))
		}}
	}
	for _, hadIndex := range []bool{true, false} {
		dir := t.TempDir()
		s := openStore(t, release(hadIndex), dir)
		s.Execute(&pbft.Block{Seq: 1, Level: message.FoundingLevel, Ops: []pbft.Op{{Data: []byte("ada")}}})
		require.NoError(t, s.Close())
		s, err := release(true).Open(dir)
		require.NoError(t, err)
		duplicate := func() [][]byte {
			return s.Execute(&pbft.Block{Seq: 2, Level: message.FoundingLevel, Ops: []pbft.Op{{Data: []byte("bob")}}})
		}

		if hadIndex {
			require.Contains(t, string(duplicate()[0]), table.ErrDuplicate.Error())
			require.NoError(t, s.Close())
		} else {
			require.Panics(t, func() { duplicate() })
			_, err := s.Applied()
			require.ErrorContains(t, err, "Since(1)")
			require.NoError(t, s.Close())
		}
	}
}
