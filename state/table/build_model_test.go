package table_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

// guestbook is the model of a hotel. It has the mail of each guest.
type guestbook map[int]string

func unfitMail(mail string) bool { return mail == "panic" || mail == longMail }

// skipped returns how many records the unique index must skip.
func (b guestbook) skipped() (count int) {
	taken := make(map[string]bool)
	for _, mail := range b {
		if unfitMail(mail) || taken[mail] {
			count++
		}
		taken[mail] = mail != ""
	}
	return count
}

func (b guestbook) put(h *hotel, id int, mail string) {
	isNew := mail != "" && mail != b[id]
	scanning := h.scanning()
	err := h.put(id, mail)
	switch {
	case unfitMail(mail) && !unfitMail(b[id]):
		require.Error(h.t, err)
	case !unfitMail(mail) && isNew && scanning:
		require.ErrorContains(h.t, err, table.ErrNotReady.Error())
	case !unfitMail(mail) && isNew && slices.Contains(slices.Collect(maps.Values(b)), mail):
		require.ErrorContains(h.t, err, table.ErrDuplicate.Error())
	default:
		require.NoError(h.t, err)
		b[id] = mail
	}
}

// compare returns the skipped records after the scan.
func (b guestbook) compare(h *hotel) (skipped []guest) {
	require.NoError(h.t, h.read(func(v *state.View) {
		p, err := h.byMail.Skipped(v, table.Cursor{})
		require.NoError(h.t, err)
		require.Len(h.t, p.Records, b.skipped())
		require.Equal(h.t, b.skipped() == 0, h.byMail.Ready(v))
		skipped = p.Records
	}))
	require.Equal(h.t, len(skipped) > 0, strings.Contains(h.inner().IndexProblem(), fmt.Sprintf("(%d left)", len(skipped))))
	return skipped
}

func (b guestbook) finish(h *hotel, plain *table.Index[string, guest]) {
	h.idle(6)
	for _, g := range b.compare(h) {
		b.put(h, g.ID, fmt.Sprint("corrected ", g.ID))
	}
	require.Empty(h.t, h.inner().IndexProblem())
	var want []guest
	for _, id := range slices.Sorted(maps.Keys(b)) {
		want = append(want, guest{ID: id, Mail: b[id]})
	}
	slices.SortStableFunc(want, func(x, y guest) int { return strings.Compare(x.Mail, y.Mail) })
	require.NoError(h.t, h.read(func(v *state.View) {
		require.Equal(h.t, want, slices.Collect(plain.All(v)))
		require.Equal(h.t, slices.DeleteFunc(want, func(g guest) bool { return g.Mail == "" }), slices.Collect(h.byMail.All(v)))
	}))
}

// A unique and a plain index are built between random writes, later versions, and restarts from snapshots (spec X21).
func TestBuildAgreesWithAModel(t *testing.T) {
	const guests = 32
	mails := []string{"", "", "a", "a", "a", "b", "b", "c", "d", "e", "f", "g", "h", "i", "panic", longMail}
	for seed := range uint64(longtest.Pick(25, 1000)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			h, b := newHotel(t, uint32(seed%2), 1), make(guestbook)
			plain := table.NewIndex(h.guests, "plain", mailOf).Since(1)
			h.rules.Indexes = append(h.rules.Indexes, plain)
			h.start()
			for id := range guests {
				b[id] = mails[random.IntN(len(mails))]
				require.NoError(t, h.put(id, b[id]))
			}
			h.upgrade(1)
			for range random.IntN(80) {
				id := random.IntN(guests + 2)
				switch random.IntN(10) {
				case 0:
					h.takeOver(h.store)
				case 1:
					h.upgrade(1)
				case 2, 3, 4:
					h.remove(id)
					delete(b, id)
				default:
					b.put(h, id, mails[random.IntN(len(mails))])
				}
				if !h.scanning() {
					b.compare(h)
				}
			}
			b.finish(h, plain)
		})
	}
}
