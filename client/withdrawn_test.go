package client_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage"
)

// restartIn restarts the founders one by one in a recovery generation. It first writes records to each log.
func (f *fleet) restartIn(again uint64, records ...storage.Record) {
	f.tune = func(cfg *pbft.Config) { cfg.Application, cfg.Again = &emitter{reads: new(atomic.Int64)}, again }
	for i := range 4 {
		require.NoError(f.t, f.replicas[i].Close())
		log, err := f.logs[i].Reopen()
		require.NoError(f.t, err)
		require.NoError(f.t, log.Write(records))
		f.logs[i] = log
		f.start(i)
	}
	synctest.Sleep(time.Minute)
}

func (f *fleet) lastEvent() client.Cursor {
	last, err := f.admin.LastEvent(within(f.t, time.Minute))
	require.NoError(f.t, err)
	return last
}

func requireWithdrawn(t *testing.T, got func() (string, error)) {
	t.Helper()
	_, err := got()
	require.ErrorIs(t, err, client.ErrWithdrawn)
}

// Connected and resumed watches fail in a new generation, even if it has no later event (spec W6).
func TestWatchAcrossGenerations(t *testing.T) {
	longtest.Slow(t)
	withEvents(t, func(t *testing.T, f *fleet, _ *atomic.Int64) {
		f.emit("a")
		for again := range uint64(2) {
			stored := f.lastEvent()
			require.Equal(t, again, stored.Generation)
			resolved, err := f.admin.ResolveCursor(t.Context(), client.Cursor{Event: stored.Event})
			require.NoError(t, err)
			require.Equal(t, stored, resolved)
			connected := f.admin.follow(t, client.Cursor{})
			numbered := f.admin.follow(t, client.Cursor{Event: 1})
			f.restartIn(again)
			requireEvents(t, "1a", connected)

			f.restartIn(again + 1)
			requireWithdrawn(t, connected)
			requireWithdrawn(t, numbered)
			requireWithdrawn(t, f.dial(0, 1, 2, 3).follow(t, stored))
			require.ErrorIs(t, f.admin.CheckCursor(t.Context(), stored), client.ErrWithdrawn)
		}
	})
}

func TestCursorOfRelease04(t *testing.T) {
	longtest.Slow(t)
	withEvents(t, func(t *testing.T, f *fleet, _ *atomic.Int64) {
		f.emit("a")
		stored := f.lastEvent()
		f.restartIn(2, storage.Record{Slot: 15, Data: []byte{7: 2}}) // that release logs a generation only in this slot
		f.restartIn(2)
		f.emit("b")
		require.NoError(t, f.admin.CheckCursor(t.Context(), stored))
		requireEvents(t, "2b", f.admin.follow(t, stored))

		f.restartIn(3)
		requireWithdrawn(t, f.admin.follow(t, stored))
	})
}
