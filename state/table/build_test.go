package table_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/server/history"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	"github.com/twothirds-bft/twothirds/state/table"
)

type guest struct {
	ID   int
	Mail string
	Age  int8
}

var longMail = strings.Repeat("m", state.KeyMax)

func mailOf(g guest) string {
	if g.Mail == "panic" {
		panic("no mail")
	}
	return g.Mail
}

// hotel is a release of an application that adds a unique index.
type hotel struct {
	*store

	t      *testing.T
	rules  state.Config
	guests *table.Table[int, guest]
	byMail *table.Index[string, guest]
}

// newHotel returns a release with the versions at which it adopts edition 1 and adds the index.
func newHotel(t *testing.T, adoption, since uint32) *hotel {
	h := &hotel{t: t, guests: table.New("guests", func(g guest) int { return g.ID })}
	h.byMail = table.NewUnique(h.guests, "mail", mailOf).Where(func(g guest) bool { return g.Mail != "" }).Since(since)
	h.rules = state.Config{NewestVersion: max(adoption, since), Indexes: []state.Index{h.byMail}, Migrate: func(tx *state.Tx) error {
		if tx.Version() == adoption {
			tx.AdoptEdition(1)
		}
		return nil
	}}
	return h
}

// start opens a store, in which the guests from 0 on have these mails.
func (h *hotel) start(mails ...string) *hotel {
	h.store = open(h.t, statedb.InMemory, h.rules)
	h.idle(1)
	for id, mail := range mails {
		require.NoError(h.t, h.put(id, mail))
	}
	return h
}

// takeOver opens a store from the snapshot of another.
func (h *hotel) takeOver(from *store) *hotel {
	var snapshot bytes.Buffer
	require.NoError(h.t, from.Snapshot(&snapshot))
	h.store = open(h.t, statedb.InMemory, h.rules)
	h.block.Seq, h.block.Version = from.block.Seq, from.block.Version
	require.NoError(h.t, h.Restore(&snapshot))
	return h
}

func (h *hotel) inner() access.Store[*state.View] {
	s, _ := extension.As[access.Store[*state.View]](h.Store)
	return s
}

func (h *hotel) put(id int, mail string) error {
	return h.do(func(tx *state.Tx) error { return h.guests.Put(tx, guest{ID: id, Mail: mail}) })
}

func (h *hotel) remove(id int) {
	require.NoError(h.t, h.do(func(tx *state.Tx) error { h.guests.Delete(tx, id); return nil }))
}

func (h *hotel) idle(blocks int) {
	for range blocks {
		require.NoError(h.t, h.do(func(*state.Tx) error { return nil }))
	}
}

// upgrade executes the first blocks of the next version.
func (h *hotel) upgrade(blocks int) {
	h.block.Version++
	h.idle(blocks)
}

func (h *hotel) scanning() bool {
	_, due := h.inner().NextDeadline()
	return due
}

func (h *hotel) indexed() (ids []int) {
	require.NoError(h.t, h.read(func(v *state.View) {
		for g := range h.byMail.All(v) {
			ids = append(ids, g.ID)
		}
	}))
	return ids
}

func (h *hotel) trial() error {
	_, why := h.inner().TryVersions("", 0)
	return why
}

func TestIndexOfAnEmptyTableIsReadyAtOnce(t *testing.T) {
	h := newHotel(t, 0, 1).start()
	h.block.Version = 1

	require.NoError(t, h.put(7, "a"))

	require.Equal(t, []int{7}, h.indexed())
	require.False(t, h.inner().KeepsTime())
}

func TestStoreBuildsWithoutMigrate(t *testing.T) {
	h := newHotel(t, 0, 2).start("a", "a", "b", "c")
	h.upgrade(1)
	h.rules.OldestVersion = 1 // so the rules need not adopt the edition any more
	h.rules.Migrate = nil
	h.takeOver(h.store)
	before := h.Digest()
	require.NoError(t, h.trial())
	require.Equal(t, before, h.Digest())
	calls := make(map[history.Kind]int)
	traced, _ := extension.As[history.Store](h.Store)
	traced.OnCall(func(c *history.Call) { calls[c.Kind]++ })

	h.upgrade(5)

	require.Equal(t, 3, calls[history.Index])
	require.Contains(t, h.inner().IndexProblem(), "(1 left): guests(1) has the key of guests(0)")
}

func TestScanNeedsItsIndex(t *testing.T) {
	h := newHotel(t, 0, 1).start("a", "b")
	h.upgrade(1)
	h.rules.Indexes = nil
	h.takeOver(h.store)

	defer func() { require.Contains(t, fmt.Sprint(recover()), "the index guests.mail is being built") }()
	h.idle(1)
}

func TestScanPanicsInATest(t *testing.T) {
	h := newHotel(t, 0, 1).start("panic")
	h.inner().FailOnPanic()

	require.ErrorContains(t, h.trial(), "the index guests.mail panics on the stored record guests(0)")
}

func TestInsertsDoNotOutrunAScan(t *testing.T) {
	h := newHotel(t, 0, 1).start("a")
	h.block.Version = 1

	require.NoError(t, h.do(func(tx *state.Tx) error {
		for id := range 3000 {
			require.NoError(t, h.guests.Put(tx, guest{ID: id}))
		}
		return nil
	}))

	require.False(t, h.scanning())
}

func TestWriteReadsOneOfManyDuplicates(t *testing.T) {
	h := newHotel(t, 0, 1).start(slices.Repeat([]string{"a"}, 100)...)
	h.upgrade(7)
	h.inner().Database().TakeScanned()

	h.remove(0)

	entries, _ := h.inner().Database().TakeScanned()
	require.Equal(t, 1, entries)
	require.Contains(t, h.inner().IndexProblem(), "(98 left)")
}

func TestRecordOfAnotherTypeIsCorrectable(t *testing.T) {
	type wider struct {
		ID, Age int
		Mail    string
	}
	old := table.New("guests", func(w wider) int { return w.ID })
	table.NewIndex(old, "id", func(w wider) int { return w.ID })
	h := newHotel(t, 0, 1)
	byID := table.NewIndex(h.guests, "id", func(g guest) int { return g.ID })
	h.start()
	for id := range 2 {
		require.NoError(t, h.do(func(tx *state.Tx) error { return old.Put(tx, wider{id, 1000, "a"}) }))
	}
	h.upgrade(2)
	require.Contains(t, h.inner().IndexProblem(), "guests(0) does not match its Go type")

	h.remove(0)
	require.NoError(t, h.put(1, "a"))

	require.Equal(t, []int{1}, h.indexed())
	require.NoError(t, h.read(func(v *state.View) { require.Len(t, slices.Collect(byID.All(v)), 1) }))
}

func TestAdoptionCuresAFailedBuild(t *testing.T) {
	for _, listed := range []bool{true, false} {
		h := newHotel(t, 2, 1)
		h.rules.Expire = h.byMail.Build
		if !listed {
			h.rules.Indexes = nil
		}
		build := func(tx *state.Tx) error { return h.byMail.Build(tx, "index") }
		h.start("a", "b", "b", "c")
		h.upgrade(1)
		require.NoError(t, h.do(build))
		h.idle(3)
		require.ErrorContains(t, h.put(9, "z"), table.ErrNotReady.Error())

		h.upgrade(3)
		require.NoError(t, h.put(0, "z"))
		require.NoError(t, h.do(build)) // a leftover, or the repair
		h.idle(3)
		h.remove(1)

		require.Equal(t, []int{2, 3, 0}, h.indexed())
	}
}

// unready counts the calls of NotReady.
type unready map[string]int

func (unready) Used(string, any)              {}
func (unready) LookedUp(string, bool)         {}
func (unready) Building(access.Index, string) {}
func (unready) MetTwice(_, _ string)          {}
func (unready) Mistyped(string, any)          {}
func (u unready) NotReady(index string)       { u[index]++ }

func TestUnlistedIndexIsLoudAndRepairable(t *testing.T) {
	h, repaired := newHotel(t, 0, 1), newHotel(t, 0, 2)
	h.rules.Indexes = nil
	h.start("b")
	require.True(t, h.inner().TrialOutdated())
	require.ErrorContains(t, h.trial(), "guests.mail would never be built")
	require.False(t, h.inner().TrialOutdated())
	reports := make(unready)
	h.inner().Observe(reports)

	for _, release := range []*hotel{h, repaired.start("b")} {
		release.upgrade(1)
		require.NoError(t, release.put(1, "a"))
	}
	require.Equal(t, unready{"guests.mail": 1}, reports)
	require.Contains(t, h.inner().IndexProblem(), "guests.mail is not being built")
	require.Equal(t, h.Digest(), repaired.Digest())

	onlyListed := newHotel(t, 0, 1)
	onlyListed.rules.NewestVersion = 2
	require.ErrorContains(t, onlyListed.takeOver(h.store).trial(), "changes the past")
	require.NoError(t, repaired.trial())
	repaired.upgrade(2)
	require.Equal(t, []int{1, 0}, repaired.indexed())
}

// The state may still say that an earlier index of the same name was built.
func TestIndexIsIdleBeforeItsVersion(t *testing.T) {
	for adoption := range uint32(2) {
		h := newHotel(t, adoption, 2).start()
		require.NoError(t, h.do(func(tx *state.Tx) error { tx.Set("guests.mail", []byte("built")); return nil }))

		require.NoError(t, h.put(0, "a"))
		require.NoError(t, h.put(1, "a"))
	}
}
