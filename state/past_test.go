package state_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// migrations describes a release by the migration to each version, which may be nil.
type migrations []func(*state.Tx)

// rules returns rules whose operations set the key "used".
func (m migrations) rules() state.Config {
	return state.Config{
		NewestVersion: uint32(len(m) - 1),
		Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
			tx.Set("used", nil)
			return nil, nil
		},
		Migrate: func(tx *state.Tx) error {
			if f := m[tx.Version()]; f != nil {
				f(tx)
			}
			return nil
		},
	}
}

func adopts(edition int) func(*state.Tx) { return func(tx *state.Tx) { tx.AdoptEdition(edition) } }

func reads(tx *state.Tx) { tx.Get("used") }

func both(first, second func(*state.Tx)) func(*state.Tx) {
	return func(tx *state.Tx) {
		first(tx)
		second(tx)
	}
}

func ifUsed(used bool, f func(*state.Tx)) func(*state.Tx) {
	return func(tx *state.Tx) {
		if (tx.Get("used") != nil) == used {
			f(tx)
		}
	}
}

// tryAfter executes an operation in each version of one release, and returns the trial of the next.
func tryAfter(t *testing.T, old, next state.Config) (uint32, error) {
	dir := t.TempDir()
	s := openStore(t, old, dir)
	for version := range old.NewestVersion + 1 {
		s.Execute(&pbft.Block{Seq: message.Seq(version + 1), Version: version, InitialData: "shop", Ops: []pbft.Op{{}}})
	}
	digest := s.Digest()
	require.NoError(t, s.Close())
	s = openStore(t, next, dir)
	store, _ := extension.As[extension.Store](s)
	newest, why := store.TryVersions("shop", 0)
	require.Equal(t, digest, s.Digest())
	return newest, why
}

func TestTrialComparesThePast(t *testing.T) {
	one, two, fresh := adopts(1), adopts(2), (*state.Tx).RequireFreshNow
	signs := func(tx *state.Tx) { tx.RequireSignatures(string(tx.InitialData())) }
	fails := func(*state.Tx) { panic("a bug") }
	for name, c := range map[string]struct {
		old, next migrations
		says      string
	}{
		"late adoption":      {migrations{nil}, migrations{one}, "call AdoptEdition(1) in version 0"},
		"raised edition":     {migrations{one, one}, migrations{two, two, two}, "call it in version 2"},
		"late signatures":    {migrations{one, nil}, migrations{one, signs, nil}, "call RequireSignatures in version 1"},
		"late freshness":     {migrations{nil}, migrations{both(reads, fresh)}, "call RequireFreshNow in version 0"},
		"late before a read": {migrations{nil, reads, reads}, migrations{nil, reads, both(two, reads)}, "in version 2, which began"},
		"dropped adoption":   {migrations{one}, migrations{nil, two}, "no longer call AdoptEdition(1)"},
		"delayed adoption":   {migrations{one, two}, migrations{one, nil, two}, "no longer call AdoptEdition(2) by version 1"},
		"dropped signatures": {migrations{signs}, migrations{nil}, "no longer call RequireSignatures"},

		"proper adoptions":        {old: migrations{signs, one, fresh}},
		"only on the true state":  {old: migrations{nil, ifUsed(true, one)}},
		"only on an empty state":  {old: migrations{nil, both(one, ifUsed(false, fresh))}},
		"fails on an empty state": {old: migrations{nil, both(ifUsed(false, fails), one)}},
		"has failed":              {migrations{nil, both(one, ifUsed(true, fails))}, migrations{nil, both(one, ifUsed(true, fails))}, "still serving"},
	} {
		t.Run(name, func(t *testing.T) {
			if c.next == nil {
				c.next = append(c.next, c.old...)
				c.next = append(c.next, two)
			}

			newest, why := tryAfter(t, c.old.rules(), c.next.rules())

			if c.says == "" {
				require.NoError(t, why)
				require.EqualValues(t, len(c.next)-1, newest)
			} else {
				require.ErrorContains(t, why, c.says)
				require.EqualValues(t, len(c.old)-1, newest)
			}
		})
	}
}

func TestPastBeginsAfterTheOldestVersion(t *testing.T) {
	next := migrations{adopts(2), adopts(2), adopts(2)}.rules()
	next.OldestVersion = 1

	_, why := tryAfter(t, migrations{adopts(1), nil}.rules(), next)
	require.NoError(t, why)

	_, why = tryAfter(t, migrations{adopts(1), nil, nil}.rules(), next)
	require.ErrorContains(t, why, "AdoptEdition(2) in version 2")
}

func TestPastFailureMakesNoSetting(t *testing.T) {
	corrected := func(edition int) state.Config {
		rules := migrations{nil, nil, nil}.rules()
		rules.Migrate = func(tx *state.Tx) error {
			switch {
			case tx.TargetVersion() == 1:
				tx.RequireFreshNow()
				return state.ErrPastFailure
			case tx.Version() == 1:
				tx.AdoptEdition(edition)
			}
			return nil
		}
		return rules
	}

	_, why := tryAfter(t, corrected(1), corrected(1))
	require.NoError(t, why)

	_, why = tryAfter(t, corrected(1), corrected(2))
	require.ErrorContains(t, why, "AdoptEdition(2) in version 1")
}

func TestReplicaSaysWhichEditionItRuns(t *testing.T) {
	inVirtualCluster(t, migrations{adopts(1)}.rules(), func(c *virtualCluster) {
		deploy := func(release migrations) pbft.Versions {
			c.stop(allFour...)
			c.rules = release.rules()
			c.start(allFour...)
			synctest.Sleep(time.Minute)
			return c.hosts[0].replica.Status().Versions
		}
		c.start(allFour...)
		c.do("")
		synctest.Sleep(time.Second)
		require.Equal(t, pbft.Versions{Edition: 1}, c.hosts[0].replica.Status().Versions)

		for _, late := range []migrations{{adopts(2)}, {adopts(2), adopts(2)}} {
			got := deploy(late)
			require.Contains(t, got.Problem, "AdoptEdition(2) in version 0")
			require.Equal(t, 1, got.Edition)
			require.Zero(t, got.Played)
		}

		require.Equal(t, pbft.Versions{Played: 1, Offered: 1, Edition: 2}, deploy(migrations{adopts(1), adopts(2)}))
	})
}
