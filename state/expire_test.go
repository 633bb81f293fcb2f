package state_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	"github.com/twothirds-bft/twothirds/state/table"
)

// hall is a store with a table of seats, which gets a unique index in version 1. Two seats have the same place if their
// numbers differ by a multiple of places.
type hall struct {
	*scripted

	t         *testing.T
	seats     *table.Table[int, int]
	byPlace   *table.Index[int, int]
	onExpire  func(tx *state.Tx, name string) error
	onMigrate func(tx *state.Tx) error
}

const places = 1_000_000

// newHall returns a hall with the seats below count. Each deadline emits its name, and keeps that event.
func newHall(t *testing.T, edition, count int, listed bool) *hall {
	h := &hall{t: t, seats: table.New("seats", func(n int) int { return n })}
	h.byPlace = table.NewUnique(h.seats, "place", func(n int) int { return n % places }).Since(1)
	h.onMigrate = func(*state.Tx) error { return nil }
	rules := state.Config{NewestVersion: 9}
	rules.Migrate = func(tx *state.Tx) error {
		tx.AdoptEdition(edition)
		return h.onMigrate(tx)
	}
	rules.Expire = func(tx *state.Tx, name string) error {
		if name == "build" {
			return h.byPlace.Build(tx, name)
		}
		tx.Emit([]byte(name))
		tx.Keep()
		if !strings.HasPrefix(name, "hard") {
			return nil
		}
		return h.onExpire(tx, name)
	}
	if listed {
		rules.Indexes = []state.Index{h.byPlace}
	}
	h.scripted = newScripted(t, rules)
	h.must(func(tx *state.Tx) {
		for n := range count {
			require.NoError(t, h.seats.Put(tx, n))
		}
	})
	return h
}

func (h *hall) must(f func(*state.Tx)) { require.NoError(h.t, h.do(f)) }

// set executes a block that sets deadlines which are due at once.
func (h *hall) set(names ...string) {
	h.must(func(tx *state.Tx) {
		for _, name := range names {
			tx.SetDeadline(name, time.Time{})
		}
	})
}

func needsBlock(s *state.Store) bool {
	a := agendaOf(s)
	return a != nil && a.Deadline <= a.Now
}

// settle executes the blocks that the members of an idle cluster would cause, and returns their number.
func (h *hall) settle() (blocks int) {
	for ; needsBlock(h.Store); blocks++ {
		require.Less(h.t, blocks, 100, "the cluster does not become idle")
		h.set()
	}
	return blocks
}

func (h *hall) nextVersion(deadlines ...string) {
	h.block.Version++
	h.set(deadlines...)
}

func readStore(s *state.Store, f func(*state.View)) {
	store, _ := extension.As[access.Store[*state.View]](s)
	store.Read(f)
}

func (h *hall) ran() (names []string) {
	readStore(h.Store, func(v *state.View) {
		for _, event := range v.Events(0) {
			names = append(names, string(event))
		}
	})
	return names
}

func (h *hall) aside() (reasons map[string]string) {
	readStore(h.Store, func(v *state.View) { reasons = maps.Collect(v.SetAside("")) })
	return reasons
}

func readEndlessly(v *state.View) {
	for range 2 * state.ReadEntriesMax { // so that a missing limit fails the test at once
		v.Get("")
	}
}

const readLimitText = "state: what the call reads exceeds 250000 entries or 268435456 bytes"

// The texts are part of the state (spec X23).
func TestFailingDeadlineIsSetAsideUntilAVersionBegins(t *testing.T) {
	for _, c := range []struct {
		reason string
		fail   func(*state.Tx) error
	}{
		{"state: the application panicked", func(*state.Tx) error { panic(unprintable{}) }},
		{"state: the application panicked", func(*state.Tx) error { return (*fs.PathError)(nil) }},
		{"state: the application panicked", func(*state.Tx) error { return state.ErrPanic }},
		{"state: the rules have set the deadline aside", func(*state.Tx) error { return fmt.Errorf("later: %w", state.ErrSetAside) }},
		{"table: the index is not built yet", func(*state.Tx) error { return table.ErrNotReady }},
		{readLimitText, func(tx *state.Tx) error {
			readEndlessly(&tx.View)
			return nil
		}},
		{"state: a value exceeds 1048576 bytes", func(tx *state.Tx) error {
			defer func() { _ = recover() }()
			tx.Set("long", make([]byte, state.ValueMax+1))
			return nil
		}},
	} {
		h := newHall(t, 2, 0, false)
		h.onExpire = func(tx *state.Tx, _ string) error { return c.fail(tx) }

		h.set("hard", "later")
		h.settle()

		require.Equal(t, []string{"later"}, h.ran())
		require.Equal(t, map[string]string{"hard": c.reason}, h.aside())

		h.onExpire = func(*state.Tx, string) error { return nil }
		h.nextVersion("last")

		require.Equal(t, []string{"later", "hard", "last"}, h.ran())
		require.Empty(t, h.aside())
	}
}

func TestErrPanicRepeatsThePanicOfADeadline(t *testing.T) {
	digestAfter := func(expire func(*state.Tx, string) error) pbft.Digest {
		h := newHall(t, 2, 0, true)
		h.onExpire = expire
		h.set("hard")
		return h.Digest()
	}

	panicked := digestAfter(func(*state.Tx, string) error { panic("any") })

	require.Equal(t, panicked, digestAfter(func(*state.Tx, string) error { return state.ErrPanic }))
}

func TestRulesGiveUpADeadline(t *testing.T) {
	for edition, err := range []error{state.ErrSetAside, state.ErrPanic, errors.New("refused")} {
		h := newHall(t, edition, 0, false)
		h.onExpire = func(*state.Tx, string) error { return err }

		h.set("hard")

		require.Equal(t, []string{"hard"}, h.ran(), "what Keep has kept stays")
		require.Empty(t, h.aside())
	}
}

func TestErrSetAsideIsOrdinaryBeforeEdition2(t *testing.T) {
	h := newHall(t, 1, 0, false)
	wrapped := fmt.Errorf("later: %w", state.ErrSetAside)
	h.onExpire = func(*state.Tx, string) error { return wrapped }
	var reported error
	store, _ := extension.As[extension.Store](h.Store)
	store.OnFailure(func(_, _ string, err error) { reported = err })

	h.set("hard")

	require.ErrorIs(t, reported, wrapped)
}

func TestLimitUsesUpADeadlineBeforeEdition2(t *testing.T) {
	h := newHall(t, 1, 0, false)
	h.onExpire = func(tx *state.Tx, _ string) error {
		tx.Set(strings.Repeat("k", state.KeyMax+1), nil)
		return nil
	}

	h.set("hard")

	require.Equal(t, []string{"hard"}, h.ran())
	require.Empty(t, h.aside())
}

func TestAsideProblemNamesThreeDeadlines(t *testing.T) {
	h := newHall(t, 2, 0, false)
	store, _ := extension.As[extension.Store](h.Store)
	h.onExpire = func(*state.Tx, string) error { return state.ErrSetAside }

	h.set("hard 1", "hard 2", "hard 3", "hard 4")

	require.Contains(t, store.AsideProblem(), "(4 in all)")
	require.Equal(t, 3, strings.Count(store.AsideProblem(), "hard"))
}

// The limit on nested loops decides results, so this must not change within edition 2 (spec X21).
func TestEmptySetAsideIsNoNestedLoop(t *testing.T) {
	h := newHall(t, 2, 0, false)
	h.must(func(tx *state.Tx) { tx.Set("key", []byte{1}) })
	var nest func(tx *state.Tx, depth int)
	nest = func(tx *state.Tx, depth int) {
		if depth == 0 {
			require.Empty(t, maps.Collect(tx.SetAside("")))
			return
		}
		for range tx.Prefix("key") {
			nest(tx, depth-1)
		}
	}

	err := h.do(func(tx *state.Tx) { nest(tx, 1000) })

	require.NoError(t, err)
}

func TestDeadlineThatIsSetAsideCanBeCancelledOrSetAnew(t *testing.T) {
	longest := "hard" + strings.Repeat("!", state.KeyMax-4)
	h := newHall(t, 2, 0, true)
	store, _ := extension.As[extension.Store](h.Store)
	h.onExpire = func(*state.Tx, string) error { panic("any") }
	h.set("hard\n", longest)
	require.Contains(t, store.AsideProblem(), `(2 in all): "hard\n" (state: the application panicked), "hard!!!`)
	h.onExpire = func(*state.Tx, string) error { return nil }

	h.must(func(tx *state.Tx) {
		at, ok := tx.Deadline(longest)
		require.True(t, ok)
		require.Equal(t, tx.Now(), at)
		tx.CancelDeadline(longest)
		tx.SetDeadline("hard\n", time.Time{})
	})
	require.Empty(t, store.AsideProblem())
	h.nextVersion()

	require.Equal(t, []string{"hard\n"}, h.ran())
}

func TestManyDeadlinesReturnInStepsAndInOrder(t *testing.T) {
	var names []string
	for i := range 2000 {
		names = append(names, fmt.Sprint("hard ", 2000-i))
	}
	h := newHall(t, 2, 0, false)
	h.onExpire = func(*state.Tx, string) error { return state.ErrSetAside }
	h.set(names...)
	h.settle()
	h.onExpire = func(*state.Tx, string) error { return nil }

	h.nextVersion()
	require.NotEmpty(t, h.aside(), "one block has moved them all")
	h.set("later")
	h.settle()

	require.Equal(t, append(names, "later"), h.ran())
}

func TestRulesRetryDeadlinesInOrder(t *testing.T) {
	h := newHall(t, 2, 0, false)
	h.onExpire = func(tx *state.Tx, name string) error {
		switch {
		case name == "hard repair":
			tx.Set("repaired", nil)
			tx.RetrySetAside()
		case tx.Get("repaired") == nil:
			return state.ErrSetAside
		}
		return nil
	}

	h.set("hard z", "hard a", "hard repair", "later")
	h.settle()

	require.Equal(t, []string{"hard repair", "hard z", "hard a", "later"}, h.ran())
}

func TestTrialLetsAFirstStepWaitForRecalledDeadlines(t *testing.T) {
	h := newHall(t, 2, 0, true)
	h.onExpire = func(*state.Tx, string) error { return state.ErrSetAside }
	h.onMigrate = func(tx *state.Tx) error {
		tx.SetDeadline("hard step", time.Time{})
		return nil
	}
	store, _ := extension.As[extension.Store](h.Store)
	_, err := store.TryVersions("", 0)
	require.ErrorIs(t, err, state.ErrSetAside, "nothing is recalled")

	h.set("hard")

	_, err = store.TryVersions("", 0)
	require.NoError(t, err)
}

func TestFailedMigrationRecallsNoDeadline(t *testing.T) {
	h := newHall(t, 2, 0, true)
	h.onExpire = func(*state.Tx, string) error { return state.ErrSetAside }
	h.set("hard")
	h.onExpire = func(*state.Tx, string) error { return nil }
	h.onMigrate = func(*state.Tx) error { return (*fs.PathError)(nil) } // even its method Error panics

	h.nextVersion()

	require.Len(t, h.aside(), 1)
}

func TestDeadlineWaitsForAScan(t *testing.T) {
	for name, c := range map[string]struct {
		listed bool
		use    func(*hall, *state.Tx)
	}{
		"a write whose error is ignored": {true, func(h *hall, tx *state.Tx) { _ = h.seats.Put(tx, 500) }},
		"a read":                         {true, func(h *hall, tx *state.Tx) { h.byPlace.Get(tx, 5) }},
		"a scan whose deadline is later": {false, func(h *hall, tx *state.Tx) { h.byPlace.Get(tx, 5) }},
	} {
		h := newHall(t, 2, 100, c.listed)
		h.onMigrate = func(tx *state.Tx) error { return h.byPlace.Build(tx, "build") }
		h.onExpire = func(tx *state.Tx, _ string) error {
			c.use(h, tx)
			return nil
		}

		h.nextVersion("earlier", "hard", "later")
		require.Equal(t, []string{"earlier"}, h.ran(), name)
		require.Empty(t, h.aside(), name)
		h.settle()

		require.Equal(t, []string{"earlier", "hard", "later"}, h.ran(), name)
	}
}

func TestCostlyDeadlineDoesNotHoldUpTheScan(t *testing.T) {
	h := newHall(t, 2, 5000, true)
	attempts := 0
	h.onExpire = func(tx *state.Tx, _ string) error {
		attempts++
		return h.seats.Put(tx, len(slices.Collect(h.seats.All(tx))))
	}

	h.nextVersion("hard")
	h.settle()

	require.Equal(t, 2, attempts)
}

// The scan is undone together with the deadline, so waiting for it would never end.
func TestDeadlineDoesNotWaitForItsOwnScan(t *testing.T) {
	h := newHall(t, 2, 100, false)
	h.onExpire = func(tx *state.Tx, _ string) error {
		require.NoError(t, h.byPlace.Build(tx, "build"))
		h.byPlace.Get(tx, 5)
		return nil
	}

	h.nextVersion("hard", "later")

	require.Equal(t, []string{"later"}, h.ran())
	require.Len(t, h.aside(), 1)
}

func TestDeadlineRunsAgainWhenItsIndexIsReady(t *testing.T) {
	h := newHall(t, 2, 10, true)
	h.must(func(tx *state.Tx) { require.NoError(t, h.seats.Put(tx, places+5)) })
	h.onExpire = func(tx *state.Tx, name string) error {
		if name == "hard correction" {
			h.seats.Delete(tx, 5)
		}
		h.byPlace.Get(tx, 5)
		return nil
	}
	h.nextVersion("hard", "later")
	h.settle()
	require.Equal(t, map[string]string{"hard": "table: the index is not built yet (seats.place is blocked by skipped records)"}, h.aside())

	h.set("hard correction")
	h.settle()

	require.Equal(t, []string{"later", "hard correction", "hard"}, h.ran())
}

func TestTrialLetsAFirstStepWaitForItsScan(t *testing.T) {
	for edition, want := range map[int]uint32{1: 0, 2: 9} {
		h := newHall(t, edition, 1000, true)
		h.onMigrate = func(tx *state.Tx) error {
			tx.SetDeadline("hard", time.Time{})
			return nil
		}
		h.onExpire = func(tx *state.Tx, _ string) error { return h.seats.Put(tx, 5000) }
		store, _ := extension.As[extension.Store](h.Store)

		offered, _ := store.TryVersions("", 0)

		require.Equal(t, want, offered)
	}
}

func TestDuplicateBlocksOnlyItsKey(t *testing.T) {
	for _, edition := range []int{1, 2} {
		h := newHall(t, edition, 10, true)
		h.must(func(tx *state.Tx) { require.NoError(t, h.seats.Put(tx, places+5)) })
		h.nextVersion()
		h.settle()
		for name, c := range map[string]struct {
			right bool
			read  func(*state.Tx)
		}{
			"another key":      {true, func(tx *state.Tx) { h.byPlace.Get(tx, 4) }},
			"an absent key":    {true, func(tx *state.Tx) { h.byPlace.Get(tx, 10) }},
			"its key":          {false, func(tx *state.Tx) { h.byPlace.Get(tx, 5) }},
			"a range after it": {true, func(tx *state.Tx) { _ = slices.Collect(h.byPlace.All(tx, table.Range{From: 6})) }},
			"a range with it":  {false, func(tx *state.Tx) { _ = slices.Collect(h.byPlace.All(tx, table.Range{From: 5})) }},
			"a page before it": {true, func(tx *state.Tx) { _, _ = h.byPlace.Page(tx, table.Cursor{Limit: 5}) }},
			"a page with it":   {false, func(tx *state.Tx) { _, _ = h.byPlace.Page(tx, table.Cursor{Limit: 5, Descending: true}) }},
		} {
			err := h.do(c.read)

			if c.right && edition == 2 {
				require.NoError(t, err, name)
			} else {
				require.ErrorContains(t, err, string(table.ErrNotReady), name)
			}
		}
	}
}

func TestUnfitRecordBlocksAllKeys(t *testing.T) {
	h := newHall(t, 2, 10, true)
	other := table.New("seats", func(string) int { return 10 })
	h.must(func(tx *state.Tx) { require.NoError(t, other.Put(tx, "no number")) })
	h.nextVersion()
	h.settle()

	err := h.do(func(tx *state.Tx) { h.byPlace.Get(tx, 4) })

	require.ErrorContains(t, err, string(table.ErrNotReady))
}
