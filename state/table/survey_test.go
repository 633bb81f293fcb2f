package table_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

// newInn is a hotel whose version 1 adds an index that is not unique.
func newInn(t *testing.T, key func(guest) string) *hotel {
	h := newHotel(t, 0, 1)
	h.guests = table.New("guests", func(g guest) int { return g.ID })
	h.byMail = table.NewIndex(h.guests, "mail", key).Since(1)
	h.rules.Indexes = []state.Index{h.byMail}
	return h
}

// fill stores the guests from 0 on, all with one mail.
func (h *hotel) fill(count int, mail string) {
	for ids := range slices.Chunk(make([]struct{}, count), min(1000, 1<<20/len(mail))) {
		require.NoError(h.t, h.do(func(tx *state.Tx) error {
			for range ids {
				count--
				require.NoError(h.t, h.guests.Put(tx, guest{ID: count, Mail: mail}))
			}
			return nil
		}))
	}
}

func (h *hotel) warnings() string { return strings.Join(h.inner().TrialWarnings(), "\n") }

func TestTrialWarnsOfUnfitRecords(t *testing.T) {
	for name, h := range map[string]*hotel{"unique": newHotel(t, 0, 1), "not unique": newInn(t, mailOf)} {
		h.start("a", "b", "c", longMail, "panic", longMail, "d")
		digest := h.Digest()

		newest, why := h.inner().TryVersions("", 0)

		require.NoError(t, why, name)
		require.EqualValues(t, 1, newest, "a user must not be able to withhold a version")
		require.Equal(t, digest, h.Digest())
		require.Regexp(t, `^version 1 builds the index guests.mail.*\(3 found\): guests\(3\) has a key that is too long[^\n]*$`, h.warnings())
		require.Regexp(t, `guests.mail will fail in version 1.*guests\(3\)`, h.inner().IndexProblem())
	}
}

func TestCorrectionsEndTheForeseenProblem(t *testing.T) {
	h := newInn(t, mailOf).start("a", longMail, longMail)
	require.NoError(t, h.trial())

	require.NoError(t, h.put(1, longMail+"er"))
	require.Contains(t, h.inner().IndexProblem(), "guests(1)")
	require.NoError(t, h.put(1, "b"))
	require.Contains(t, h.inner().IndexProblem(), "guests(2)")
	h.remove(2)
	require.Empty(t, h.inner().IndexProblem())

	h.upgrade(2)
	require.Equal(t, []int{0, 1}, h.indexed())
}

func TestScanTakesOverTheForeseenProblem(t *testing.T) {
	h := newInn(t, mailOf).start("a", "b", "c", longMail)
	require.NoError(t, h.trial())

	h.upgrade(1)
	require.True(t, h.scanning())
	require.Empty(t, h.inner().IndexProblem())
	h.idle(2)
	require.Contains(t, h.inner().IndexProblem(), "(1 left): guests(3)")
}

func TestTrialFindsRecordOfAnotherType(t *testing.T) {
	type older struct{ ID, Age int }
	h := newInn(t, mailOf).start("a")
	olders := table.New("guests", func(g older) int { return g.ID })
	require.NoError(t, h.do(func(tx *state.Tx) error { return olders.Put(tx, older{1, 1000}) }))

	require.NoError(t, h.trial())

	require.Contains(t, h.inner().IndexProblem(), "guests(1) does not match its Go type")
}

func TestRecordThatTheMigrationCorrectsIsNoRisk(t *testing.T) {
	h := newInn(t, mailOf)
	h.rules.Migrate = func(tx *state.Tx) error {
		tx.AdoptEdition(2)
		h.guests.Delete(tx, 2)
		return nil
	}
	h.start("a", "a", longMail)

	require.NoError(t, h.trial())

	require.Empty(t, h.warnings())
	require.Empty(t, h.inner().IndexProblem())
}

func TestRecordThatTheMigrationMakesUnfitIsAProblem(t *testing.T) {
	for name, stored := range map[string][]string{"changed": {"a", "b", "c", "d"}, "created": {"a", "b", "c"}} {
		h := newInn(t, mailOf)
		h.rules.Migrate = func(tx *state.Tx) error {
			tx.AdoptEdition(2)
			if tx.Version() == 0 {
				return nil
			}
			if g, _ := h.guests.Get(tx, 3); g.Mail == "corrected" {
				return nil
			}
			return h.guests.Put(tx, guest{ID: 3, Mail: longMail})
		}
		h.start(stored...)

		require.NoError(t, h.trial())
		require.NoError(t, h.put(0, "another"))
		require.Contains(t, h.inner().IndexProblem(), "guests(3)", name)

		require.NoError(t, h.put(3, "corrected"))
		require.Empty(t, h.inner().IndexProblem(), name)
	}
}

func TestUnfitRecordCostsOneSurvey(t *testing.T) {
	calls := 0
	h := newInn(t, func(g guest) string {
		calls++
		return g.Mail
	})
	h.start("a", "b", "c", longMail)
	require.NoError(t, h.trial())
	calls = 0

	require.NoError(t, h.trial())
	require.NotEmpty(t, h.inner().IndexProblem())

	require.Equal(t, 1, calls, "only the first step of the scan is tried again")
}

func TestSurveyIsBounded(t *testing.T) {
	for name, c := range map[string]struct {
		mail           string
		stored, wanted int
		mark           func(testing.TB)
	}{
		"findings": {"panic", 1001, 1000, func(testing.TB) {}},
		"records":  {"a", state.ReadEntriesMax + 1, state.ReadEntriesMax, longtest.Slow},
		"bytes":    {strings.Repeat("m", state.ReadBytesMax/512), 513, 512, longtest.Only},
	} {
		t.Run(name, func(t *testing.T) {
			c.mark(t)
			h := newInn(t, mailOf).start()
			h.fill(c.stored, c.mail)

			require.NoError(t, h.trial())

			require.Contains(t, h.warnings(), fmt.Sprintf("has checked only the first %d records", c.wanted))
		})
	}
}

// BenchmarkSurvey measures the first trial of a replica that adds an index to a table with the most records that it checks.
func BenchmarkSurvey(b *testing.B) {
	guests := table.New("guests", func(g guest) int { return g.ID })
	rules := state.Config{
		NewestVersion: 1,
		Indexes:       []state.Index{table.NewIndex(guests, "mail", mailOf).Since(1)},
		Migrate: func(tx *state.Tx) error {
			tx.AdoptEdition(2)
			return nil
		},
	}
	dir := b.TempDir()
	s := open(b, dir, rules)
	for first := 0; first < state.ReadEntriesMax; first += 1000 {
		require.NoError(b, s.do(func(tx *state.Tx) (err error) {
			for id := first; id < first+1000 && err == nil; id++ {
				err = guests.Put(tx, guest{ID: id, Mail: fmt.Sprint(id, "@example.com")})
			}
			return err
		}))
	}
	for b.Loop() {
		b.StopTimer()
		require.NoError(b, s.Close())
		s = open(b, dir, rules)
		b.StartTimer()
		require.NoError(b, (&hotel{store: s}).trial())
	}
}
