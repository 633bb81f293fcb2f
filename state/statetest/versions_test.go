package statetest_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/table"
)

// editions returns a Migrate that adopts the listed edition in each version, and the last one in later versions.
func editions(list ...int) func(*state.Tx) error {
	return func(tx *state.Tx) error {
		tx.AdoptEdition(list[min(int(tx.Version()), len(list)-1)])
		return nil
	}
}

// deferring returns rules of edition 2 in which each operation sets a deadline.
func deferring(delay time.Duration, expire func(*state.Tx, string) error) state.Config {
	return state.Config{Migrate: editions(2), Expire: expire, Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
		add(tx, "ordered", 1)
		tx.SetDeadlineAfter(string(tx.Get("ordered")), delay)
		return nil, nil
	}}
}

// planner returns two releases whose deadlines store tasks. The second adds a unique index.
func planner(delay time.Duration, list ...int) (old, next state.Config, byRank *table.Index[uint64, task]) {
	release := func(tasks *table.Table[uint64, task]) state.Config {
		rules := deferring(delay, func(tx *state.Tx, _ string) error {
			add(tx, "planned", 1)
			id := tasks.Next(tx)
			return tasks.Put(tx, task{id, id})
		})
		rules.Migrate = editions(list...)
		return rules
	}
	tasks := newTasks()
	byRank = table.NewUnique(tasks, "rank", rankOf).Since(1)
	next = release(tasks)
	next.NewestVersion, next.Indexes = uint32(len(list)-1), []state.Index{byRank}
	return release(newTasks()), next, byRank
}

func upgrading(old, next state.Config) func(testing.TB) {
	test := among("x")
	test.Runs = 4
	return func(t testing.TB) { statetest.Upgrade(t, old, next, test) }
}

func TestScanLosesADeadlineInEdition1(t *testing.T) {
	longtest.Slow(t)
	const want = `(?s)^Expire fails .* index tasks.rank is not ready.*AdoptEdition\(3\).*Ready`
	for _, delay := range []time.Duration{0, time.Second} {
		old, next, _ := planner(delay, 1, 1)

		require.Regexp(t, want, failure(t, upgrading(old, next)), delay)
		require.Regexp(t, want, failure(t, checkingOlder(next)), delay)
	}
}

func TestCuresOfALostDeadline(t *testing.T) {
	longtest.Slow(t)
	old, next, byRank := planner(0, 1, 1)
	patient := next
	patient.Expire = func(tx *state.Tx, name string) error {
		if tx.Version() >= 1 && !byRank.Ready(tx) {
			tx.SetDeadlineAfter(name, time.Second)
			return nil
		}
		return next.Expire(tx, name)
	}
	require.Contains(t, passing(t, upgrading(old, patient)), "warning: the rules lack edition 2")

	_, afterwards, _ := planner(0, 1, 1, 2)
	passing(t, upgrading(next, afterwards))
}

func TestDeadlineWaitsInEdition2(t *testing.T) {
	test := among("x")
	test.Transition = func(function string, before, after *state.View) error {
		if function == "Expire" && number(after.Get("planned")) != number(before.Get("planned"))+1 {
			return errors.New("the deadline has planned nothing")
		}
		return nil
	}
	for edition := range 3 {
		old, next, _ := planner(0, edition, 2)

		summary := passing(t, func(t testing.TB) { statetest.Upgrade(t, old, next, test) })

		require.Regexp(t, `waited for a scan [1-9]\d* times, and were set aside 0`, summary)
		require.NotRegexp(t, "warning|not tested: deadlines", summary)
	}
}

func TestDeadlineOfTheOldVersionRunsInTheNewOne(t *testing.T) {
	rules := deferring(0, func(tx *state.Tx, name string) error {
		if name != fmt.Sprint(tx.Version()) {
			return errors.New("unknown name")
		}
		return nil
	})
	rules.NewestVersion = 1
	rules.Apply = func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
		tx.SetDeadlineAfter(fmt.Sprint(tx.Version()), 0)
		return nil, nil
	}

	require.Contains(t, failure(t, checking(rules)), `Expire fails for the deadline "0": unknown name`)
}

func TestBuildThatIsNotContinued(t *testing.T) {
	tasks := newTasks()
	byRank := table.NewIndex(tasks, "rank", rankOf).Since(1)
	rules := applying(func(tx *state.Tx) error { return tasks.Put(tx, task{ID: tasks.Next(tx)}) })
	rules.Migrate = func(tx *state.Tx) error {
		if tx.Version() == 0 {
			return adopt(tx)
		}
		return byRank.Build(tx, "build")
	}

	rules.Expire = func(*state.Tx, string) error { return nil }
	require.Contains(t, failure(t, checking(rules)), `Expire leaves the index tasks.rank unfinished: the deadline "build"`)

	rules.Expire = func(tx *state.Tx, name string) error {
		err := byRank.Build(tx, name)
		if !byRank.Ready(tx) {
			tx.SetDeadlineAfter(name, time.Minute)
		}
		return err
	}
	passing(t, checking(rules))
}

// founding returns rules that write their initial state up to a version, and may say that they mean it.
func founding(until uint32, meant bool) state.Config {
	rules := applying(func(tx *state.Tx) error {
		tx.Delete("founder")
		return nil
	})
	rules.Migrate = func(tx *state.Tx) error {
		if meant {
			tx.AllowReset()
		}
		if tx.Version() <= until {
			tx.Set("founder", nil)
		}
		return nil
	}
	return rules
}

func TestMigrationThatWritesTheInitialStateAgain(t *testing.T) {
	const want = `(?s)^Migrate for version \d writes the initial state again.*"founder".*AllowReset`
	unitTest := func(rules state.Config) func(testing.TB) {
		return func(t testing.TB) { statetest.Open(t, rules).NextVersion() }
	}
	withoutVersion0 := founding(99, false)
	withoutVersion0.OldestVersion = 1
	withoutVersion0.NewestVersion = 2

	for _, test := range []func(state.Config) func(testing.TB){checking, checkingOlder, unitTest} {
		require.Regexp(t, want, failure(t, test(founding(1, false))))
		require.Regexp(t, want, failure(t, test(withoutVersion0)))
		passing(t, test(founding(1, true)))
		passing(t, test(founding(0, false)))
	}
}

func TestChangedReadsNeedAVersion(t *testing.T) {
	readingSince := func(version uint32) state.Config {
		rules := counter()
		rules.NewestVersion = 1
		rules.Apply = func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			if tx.Version() >= version {
				tx.Get("frozen")
			}
			return counter().Apply(tx, op)
		}
		return rules
	}

	report := failure(t, upgrading(counter(), readingSince(0)))

	require.Regexp(t, `(?s)changes Apply in version 0.*the amount read differs.*entries: 1.*entries: 2.*View.Version`, report)
	passing(t, upgrading(counter(), readingSince(1)))
}
