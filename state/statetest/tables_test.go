package statetest_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/table"
)

type task struct{ ID, Rank uint64 }

func newTasks() *table.Table[uint64, task] {
	return table.New("tasks", func(k task) uint64 { return k.ID })
}

func rankOf(k task) uint64 { return k.Rank }

// applying returns rules of edition 0 with two versions.
func applying(apply func(*state.Tx) error) state.Config {
	return state.Config{NewestVersion: 1, Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) { return nil, apply(tx) }}
}

func checking(rules state.Config) func(testing.TB) {
	return func(t testing.TB) { statetest.Check(t, rules, among("x")) }
}

func TestTablesThatShareAName(t *testing.T) {
	both := []*table.Table[uint64, task]{newTasks(), newTasks()}
	wrong := applying(func(tx *state.Tx) error { return errors.Join(both[0].Put(tx, task{}), both[1].Put(tx, task{})) })
	const want = `Apply uses one of two tables that have the name "tasks"`
	unitTest := func(t testing.TB) {
		s := older.Open(t, wrong)
		s.NextVersion()
		_, _ = s.Apply(nil)
		_, _ = s.Apply(nil)
	}

	require.Contains(t, failure(t, checking(wrong)), want)
	require.Contains(t, passing(t, unitTest), want)
	wrong.Migrate = adopt
	require.Contains(t, failure(t, unitTest), want)
}

func TestDeclarationsThatMayShareAName(t *testing.T) {
	both := []*table.Table[uint64, task]{newTasks(), newTasks()}
	byVersion := applying(func(tx *state.Tx) error { return both[tx.Version()].Put(tx, task{}) })
	anew := applying(func(tx *state.Tx) error { return newTasks().Put(tx, task{}) })
	test := among()
	test.Workload = func(_ *statetest.Draw, v *state.View) []byte {
		both[0].Get(v, 0)
		return []byte("x")
	}

	statetest.Upgrade(t, anew, byVersion, test)
	statetest.Upgrade(t, byVersion, anew, test)
}

func TestLoopThatMeetsARecordTwice(t *testing.T) {
	tasks := newTasks()
	byRank := table.NewIndex(tasks, "rank", rankOf)
	fixedIn := func(version uint32) state.Config {
		return applying(func(tx *state.Tx) error {
			err := tasks.Put(tx, task{})
			all := byRank.All(tx)
			if tx.Version() >= version {
				all = slices.Values(slices.Collect(all))
			}
			for k := range all {
				err = errors.Join(err, tasks.Put(tx, task{k.ID, 1}))
			}
			return err
		})
	}

	require.Regexp(t, `(?s)^Apply meets the record tasks.* index tasks.rank.*slices.Collect`, failure(t, checking(fixedIn(2))))
	passing(t, checking(fixedIn(1)))
}

func TestIndexThatIsNeverBuilt(t *testing.T) {
	tasks := newTasks()
	byRank := table.NewUnique(tasks, "rank", rankOf).Since(1)
	ranks := uint64(1000)
	rules := applying(func(tx *state.Tx) error {
		id := tasks.Next(tx)
		return tasks.Put(tx, task{id, id % ranks})
	})
	rules.Query = func(v *state.View, _ pbft.Query) ([]byte, error) {
		byRank.Get(v, 0)
		return nil, nil
	}
	const want = "needs the index tasks.rank, which is not ready"
	require.Contains(t, failure(t, checking(rules)), want)

	byHand := rules
	byHand.Expire = byRank.Build
	byHand.Migrate = func(tx *state.Tx) error {
		if tx.Version() == 0 {
			return nil
		}
		return byRank.Build(tx, "build")
	}
	passing(t, checking(byHand))

	rules.Migrate = adopt
	require.Contains(t, failure(t, checking(rules)), want)

	rules.Indexes = []state.Index{byRank}
	require.NotContains(t, passing(t, checking(rules)), "warning")

	ranks = 2
	require.Regexp(t, "warning: .*tasks.rank is not ready until", passing(t, checking(rules)))
}

// Otherwise a forgery or a replay would seem to have an effect.
func TestBuildIsNoEffectOfARefusal(t *testing.T) {
	tasks := newTasks()
	rules := applying(func(tx *state.Tx) error {
		if tx.Version() == 1 {
			return errors.New("closed")
		}
		return tasks.Put(tx, task{ID: tasks.Next(tx)})
	})
	rules.Migrate, rules.Indexes = adopt, []state.Index{table.NewIndex(tasks, "rank", rankOf).Since(1)}
	test := among("x")
	test.Transition = func(function string, before, after *state.View) error {
		if function == "Apply" && !slices.Equal(before.Get("tasks.rank"), after.Get("tasks.rank")) {
			return errors.New("the build has advanced")
		}
		return nil
	}

	statetest.Check(t, rules, test)
}

func TestWarnings(t *testing.T) {
	for _, c := range []struct{ edition, reads, fresh bool }{{}, {true, true, false}, {true, true, true}} {
		rules := applying(func(tx *state.Tx) error {
			tx.SetDeadlineAfter("a", time.Hour)
			tx.SetDeadline("b", time.Time{})
			if c.reads {
				tx.Emit([]byte(tx.Now().String()))
			}
			return nil
		})
		rules.NewestVersion, rules.Expire = 0, deleting()
		rules.Migrate = func(tx *state.Tx) error {
			if c.edition {
				tx.AdoptEdition(2)
			}
			if c.fresh {
				tx.RequireFreshNow()
			}
			return nil
		}

		logged := passing(t, checkingOlder(rules))

		require.Equal(t, !c.edition, strings.Contains(logged, "adopt no edition"), "%+v", c)
		require.Equal(t, c.reads && !c.fresh, strings.Contains(logged, "an old View.Now"), "%+v", c)
	}
}

func TestBoundOfAnotherType(t *testing.T) {
	tasks := newTasks()
	rules := applying(func(tx *state.Tx) error { return tasks.Put(tx, task{}) })
	rules.Query = func(v *state.View, _ pbft.Query) ([]byte, error) {
		_, err := tasks.Page(v, table.Cursor{}, table.Range{From: "1"})
		return nil, err
	}

	require.Contains(t, failure(t, checking(rules)), "Query passes a prefix or a bound of type string")
}

func TestReleaseWithoutANewVersion(t *testing.T) {
	rules := applying(func(tx *state.Tx) error { return newTasks().Put(tx, task{}) })

	summary := passing(t, func(t testing.TB) { statetest.Upgrade(t, rules, rules, among("x")) })

	require.Contains(t, summary, "both releases have the same NewestVersion")
}
