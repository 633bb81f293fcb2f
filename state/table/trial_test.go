package table_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

func TestListWithoutEditionIsLoudAndRepairable(t *testing.T) {
	h := newHotel(t, 3, 1)
	h.rules.NewestVersion = 2
	h.start("a")

	newest, why := h.inner().TryVersions("", 0)
	require.ErrorContains(t, why, "version 1 is not offered, because nothing builds the index guests.mail")
	require.Zero(t, newest)
	require.Empty(t, h.inner().IndexProblem())

	h.upgrade(1)
	h.upgrade(1)
	require.Contains(t, h.inner().IndexProblem(), "edition 0 ignores")

	repaired := newHotel(t, 3, 1).takeOver(h.store)
	require.NoError(t, repaired.trial())
	require.Empty(t, repaired.inner().IndexProblem())
	repaired.upgrade(2)
	require.Equal(t, []int{0}, repaired.indexed())
	require.NoError(t, newHotel(t, 3, 1).start("a").trial(), "a new cluster passes through the same versions")
}

func TestEdition0MayListWhatItBuilds(t *testing.T) {
	for _, atOnce := range []bool{true, false} {
		h := newHotel(t, 0, 1)
		h.rules.Expire = h.byMail.Build
		h.rules.Migrate = func(tx *state.Tx) error {
			switch {
			case tx.Version() == 0:
			case atOnce:
				return h.byMail.Build(tx, "build")
			default:
				tx.SetDeadlineAfter("build", time.Second)
			}
			return nil
		}
		h.start("a", "b", "c", "d", "e", "f", "g", "h")

		require.NoError(t, h.trial())
		if atOnce {
			h.upgrade(1)
			require.Empty(t, h.inner().IndexProblem())
		}
	}
}

func TestTrialWarnsOfUniqueScanBesideDeadlines(t *testing.T) {
	expire := func(*state.Tx, string) error { return nil }
	for name, c := range map[string]struct {
		edition  int
		expire   func(*state.Tx, string) error
		warnings int
	}{
		"edition 1":    {1, expire, 1},
		"edition 2":    {2, expire, 0},
		"no deadlines": {1, nil, 0},
	} {
		h := newHotel(t, 0, 1)
		byAge := table.NewIndex(h.guests, "age", func(g guest) int8 { return g.Age }).Since(1)
		h.rules.Indexes = append(h.rules.Indexes, byAge)
		h.rules.NewestVersion = 2
		h.rules.Expire = c.expire
		h.rules.Migrate = func(tx *state.Tx) error {
			tx.AdoptEdition(min(int(tx.Version())+1, c.edition))
			return nil
		}
		h.start("a", "b", "c", "d")

		require.NoError(t, h.trial())
		require.NoError(t, h.trial())

		require.Len(t, h.inner().TrialWarnings(), c.warnings, name)
	}
}
