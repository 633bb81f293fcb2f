package solo_test

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// gallery is a hall with the views that its function makes.
type gallery struct {
	hall
	open    func(*gallery) seatView
	readers sync.RWMutex
	blocks  int
}

func (h *gallery) Execute(b *pbft.Block) [][]byte {
	h.readers.Lock()
	defer h.readers.Unlock()
	h.blocks++
	return h.hall.Execute(b)
}

func (h *gallery) Query(q pbft.Query) ([]byte, error) { return []byte(h.Seats[string(q.Data)]), nil }
func (h *gallery) View() (pbft.StateView, error)      { return h.open(h), nil }

type seatView struct {
	seats func() map[string]string
	close func() error
}

func (v seatView) Query(_ context.Context, q pbft.Query) ([]byte, error) {
	return []byte(v.seats()[string(q.Data)]), nil
}

func (v seatView) Close() error {
	if v.close == nil {
		return nil
	}
	return v.close()
}

func copied(h *gallery) seatView {
	seats := maps.Clone(h.Seats)
	return seatView{seats: func() map[string]string { return seats }}
}

// aheadOfBlocks asks for each seat before it is taken.
func aheadOfBlocks() (blocks [][]solo.Op) {
	for _, seat := range []string{"1", "2", "3", "4"} {
		blocks = append(blocks, []solo.Op{{Data: []byte(seat), Query: true}, {Data: []byte("take " + seat + " ann")}})
	}
	return append(blocks, []solo.Op{{Data: []byte("1"), Query: true}})
}

func testerOfViews(t *testing.T, open func(*gallery) seatView) *solo.Tester {
	begin := func(string) (pbft.Application, error) { return &gallery{hall: newHall(), open: open}, nil }
	return &solo.Tester{Test: t, Open: begin, ShrinkFor: time.Minute}
}

func TestCorrectViewsPassAndAreClosed(t *testing.T) {
	open := 0
	x := testerOfViews(t, func(h *gallery) seatView {
		open++
		v := copied(h)
		v.close = func() error { open--; return nil }
		return v
	})

	require.Nil(t, x.Find(aheadOfBlocks(), time.Minute))

	tested, untested := x.Summary()
	require.Regexp(t, `Viewer \([1-9]\d* View\)`, tested[0])
	require.NotContains(t, strings.Join(untested, "\n"), "views")
	require.Zero(t, open)
}

// The writer of bbolt waits for its readers when the file grows.
func TestExecuteMayWaitForViews(t *testing.T) {
	longtest.Slow(t)
	x := testerOfViews(t, func(h *gallery) seatView {
		h.readers.RLock()
		return seatView{func() map[string]string { return h.Seats }, func() error { h.readers.RUnlock(); return nil }}
	})

	require.Nil(t, x.Find(aheadOfBlocks(), time.Minute))

	_, untested := x.Summary()
	require.Contains(t, untested, "views after further blocks, because Execute waits until they are closed")
}

// A report names the method, the query and both answers (spec Q8).
func TestViewFaultsAreNamed(t *testing.T) {
	const notFixed = `^View does not fix the state: after a later block, a view answers the query "\d" differently than Query did before`
	const bothAnswers = `View views_test.go:\d+ .* answer Query: "" view: "ann" .*pbft.Viewer$`
	for name, x := range map[string]struct {
		open       func(*gallery) seatView
		what, text string
	}{
		"live": {
			func(h *gallery) seatView { return seatView{seats: func() map[string]string { return h.Seats }} },
			notFixed, bothAnswers,
		},
		"fixed at the first query": {
			func(h *gallery) seatView {
				return seatView{seats: sync.OnceValue(func() map[string]string { return maps.Clone(h.Seats) })}
			},
			notFixed, bothAnswers,
		},
		"fixed for one block": {
			func(h *gallery) seatView {
				opened, seats := h.blocks, maps.Clone(h.Seats)
				return seatView{seats: func() map[string]string {
					if h.blocks > opened+1 {
						return h.Seats
					}
					return seats
				}}
			},
			notFixed, bothAnswers,
		},
		"other answer": {
			func(*gallery) seatView { return seatView{seats: func() map[string]string { return nil }} },
			`^View returns a wrong view: a new view answers the query "1" differently than Query`, `answer Query: "ann" view: ""`,
		},
		"changes the state": {
			func(h *gallery) seatView { h.Sales++; return copied(h) },
			`^View changes the state: replicas have different digests after the query`, `gallery.hall.Sales without views: 0 with views: 1`,
		},
		"panics": {
			func(*gallery) seatView { return seatView{seats: func() map[string]string { panic("planted") }} },
			`^a view's Query panics: planted`, `panic views_test.go:\d+ .* 1\. query: .* Validate the query`,
		},
		"cannot be closed": {
			func(h *gallery) seatView {
				return seatView{copied(h).seats, func() error { return errors.New("busy") }}
			},
			`^a view's Close fails: busy`, `stops the replica`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := testerOfViews(t, x.open).Find(aheadOfBlocks(), time.Minute)

			require.NotNil(t, f)
			t.Logf("%s\n%s", f.What, f.Text)
			require.Regexp(t, x.what, f.What)
			require.Regexp(t, x.text, strings.Join(strings.Fields(f.Text), " "))
		})
	}
}
