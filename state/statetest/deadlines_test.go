package statetest_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/table"
)

// repaired returns rules whose deadlines emit their names, and then call old unless version 1 has begun.
func repaired(old func(*state.Tx) error) state.Config {
	rules := deferring(0, func(tx *state.Tx, name string) error {
		tx.Emit([]byte(name))
		if tx.Version() == 0 {
			return old(tx)
		}
		return nil
	})
	rules.NewestVersion = 1
	return rules
}

// unrepaired is like repaired without version 1.
func unrepaired(old func(*state.Tx) error) state.Config {
	rules := repaired(old)
	rules.NewestVersion = 0
	return rules
}

func returning(err error) func(*state.Tx) error { return func(*state.Tx) error { return err } }

func oversized(tx *state.Tx) error {
	tx.Emit(make([]byte, state.EventMax+1))
	return nil
}

func TestDeadlineIsSetAsideOnPurpose(t *testing.T) {
	for _, reason := range []error{state.ErrSetAside, state.ErrPanic} {
		old := returning(fmt.Errorf("wrapped: %w", reason))
		s := statetest.Open(t, repaired(old))
		_, _ = s.Apply(nil)
		require.Empty(t, s.Events())
		s.NextVersion()
		require.Equal(t, []string{"1"}, s.Events())

		require.Regexp(t, `(?s) 0 deadlines.*set aside [1-9]`, passing(t, checking(unrepaired(old))))
	}
}

func TestDeadlineIsSetAsideByMistake(t *testing.T) {
	longtest.Slow(t)
	type renamed struct{ ID, Place uint64 }
	others := table.New("tasks", func(r renamed) uint64 { return r.ID })
	unlisted := table.NewIndex(newTasks(), "rank", rankOf).Since(1)
	for want, mistake := range map[string]func(*state.Tx) error{
		`an event exceeds.*limits of one operation`: oversized,
		`Place.*does not match its Go type`: func(tx *state.Tx) error {
			err := others.Put(tx, renamed{1, 1})
			newTasks().Get(tx, 1)
			return err
		},
		`tasks.rank.*Nothing builds`: func(tx *state.Tx) error {
			unlisted.Get(tx, 0)
			return nil
		},
	} {
		want = `(?s)^Expire fails for the deadline "1", which is set aside: .*` + want
		rules := unrepaired(mistake)

		require.Regexp(t, want, failure(t, checking(rules)))
		require.Regexp(t, want, failure(t, func(t testing.TB) { _, _ = statetest.Open(t, rules).Apply(nil) }))
		passing(t, upgrading(rules, repaired(mistake)))
	}
}

func TestSetAsideInACluster(t *testing.T) {
	longtest.Only(t)
	inCluster := func(old func(*state.Tx) error) func(testing.TB) {
		return func(t testing.TB) {
			statetest.CheckCluster(t, unrepaired(old), among("x"), adversary.Worlds(2), adversary.Decisions(20), adversary.ShrinkFor(time.Millisecond))
		}
	}

	require.Contains(t, passing(t, inCluster(returning(state.ErrSetAside))), "deadlines were set aside")
	require.Contains(t, failure(t, inCluster(oversized)), "is set aside: state: an event exceeds")
}

func TestBlockedIndexSetsADeadlineAside(t *testing.T) {
	tasks := newTasks()
	byRank := table.NewUnique(tasks, "rank", rankOf).Since(1)
	rules := deferring(0, func(tx *state.Tx, _ string) error {
		if tx.Version() == 0 {
			return tasks.Put(tx, task{ID: tasks.Next(tx)})
		}
		byRank.Get(tx, 0)
		return nil
	})
	rules.NewestVersion, rules.Indexes = 1, []state.Index{byRank}

	require.Regexp(t, `(?s)set aside [1-9].*warning: .*tasks.rank`, passing(t, checking(rules)))
}

func TestFixOfAPanicInExpire(t *testing.T) {
	old := unrepaired(func(*state.Tx) error { panic("no rate") })

	require.Regexp(t, `(?s)^Expire panics: no rate.*panic +\S*deadlines_test.go`, failure(t, checking(old)))
	passing(t, upgrading(old, repaired(returning(state.ErrPanic))))
	report := failure(t, upgrading(old, repaired(returning(nil))))
	require.Regexp(t, `(?s)^the new release changes Expire in version 0.*set aside for.*old release panics`, report)
}

func TestEndlessDeadlinesInEdition2(t *testing.T) {
	longtest.Slow(t)
	rules := unrepaired(func(tx *state.Tx) error {
		tx.SetDeadline("again", time.Time{})
		return nil
	})

	require.Contains(t, failure(t, checking(rules)), "deadlines do not end")
}

func TestManyDeadlinesReturnAtOnce(t *testing.T) {
	longtest.Slow(t)
	rules := repaired(returning(state.ErrSetAside))
	once := rules.Apply
	rules.Apply = func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		for range 100 {
			_, _ = once(tx, op)
		}
		return nil, nil
	}
	test := among("x")
	test.Steps = 1

	passing(t, func(t testing.TB) { statetest.Check(t, rules, test) })
}

func TestForgottenDeadlineThatActs(t *testing.T) {
	longtest.Slow(t)
	for reads, want := range map[[2]string]string{
		{"mark", "mark"}:  `^Apply deletes the key "mark/1" .* still has an effect`,
		{"mark", "order"}: `^$`,
		{"mark", "moved"}: `^$`,
		{"rate", "rate"}:  `^$`,
	} {
		rules := deferring(0, func(tx *state.Tx, name string) error {
			tx.Emit(append(tx.Get(reads[0]+name), tx.Get(reads[1]+name)...))
			return nil
		})
		rules.Apply = func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
			if tx.Get("order/1") != nil {
				tx.Delete("mark/1")
				tx.Set("moved/1", nil)
				return nil, nil
			}
			tx.Set("order/1", nil)
			tx.Set("mark/1", nil)
			tx.SetDeadlineAfter("/1", time.Second)
			return nil, nil
		}

		require.Regexp(t, want, failure(t, upgrading(rules, rules)), reads)
	}
}

var errNoLimit = errors.New("the reads have no limit")

func readTooMuch(v *state.View) error {
	for range state.ReadEntriesMax + 1 {
		v.Get("parent")
	}
	return errNoLimit
}

func TestReadsWithoutBound(t *testing.T) {
	longtest.Slow(t)
	apply, query, watch := counter(), counter(), counter()
	apply.Apply = func(tx *state.Tx, _ pbft.Op) ([]byte, error) { return nil, readTooMuch(&tx.View) }
	query.Query = func(v *state.View, _ pbft.Query) ([]byte, error) { return nil, readTooMuch(v) }
	watch.AdmitWatcher = func(v *state.View, _ message.PublicKey) error { return readTooMuch(v) }

	for name, rules := range map[string]state.Config{"Apply": apply, "Query": query, "AdmitWatcher": watch} {
		require.Regexp(t, "(?s)^"+name+" reads without bound.*cycle", failure(t, checking(rules)))
	}
}

func TestQueryOfTheZeroKeyHasALimit(t *testing.T) {
	rules := counter()
	rules.Query = func(v *state.View, q pbft.Query) ([]byte, error) {
		require.Zero(t, q.Client)
		return nil, readTooMuch(v)
	}
	s := statetest.Open(t, rules)

	_, err := s.QueryAs(message.PublicKey{}, nil)

	require.ErrorContains(t, err, "what the call reads exceeds")
	s.View(func(v *state.View) { require.ErrorIs(t, readTooMuch(v), errNoLimit) })
}
