package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// emitter makes an event of each operation, with "xx" in place of "2". The last operation may also be a command.
type emitter struct {
	counter

	events []message.Event
	last   string
	buffer []byte // each call of Event overwrites it
	reads  *atomic.Int64
}

func (a *emitter) Execute(b *pbft.Block) [][]byte {
	for _, op := range b.Ops {
		a.events, a.last = append(a.events, message.Event{Block: b.Seq, Data: bytes.ReplaceAll(op.Data, []byte("2"), []byte("xx"))}), string(op.Data)
	}
	return a.counter.Execute(b)
}

func (a *emitter) AdmitWatcher(message.PublicKey) error {
	switch a.last {
	case "deny":
		return errors.New("members only")
	case "panic":
		panic("a bug")
	}
	return nil
}

func (a *emitter) EventRange() (removed, last uint64, err error) {
	if last = uint64(len(a.events)); a.last == "expire" {
		removed = last - 1
	}
	return removed, last, nil
}

func (a *emitter) Event(n uint64) (message.Event, error) {
	a.reads.Add(1)
	if a.last == "fail" {
		return message.Event{}, io.ErrUnexpectedEOF
	}
	clear(a.buffer)
	a.buffer = append(a.buffer[:0], a.events[n-1].Data...)
	return message.Event{Block: a.events[n-1].Block, Data: a.buffer}, nil
}

// withEvents runs a test on replicas with an emitter, and counts the events that they read.
func withEvents(t *testing.T, test func(t *testing.T, f *fleet, reads *atomic.Int64)) {
	var reads atomic.Int64
	inOneFleet(t, func(f *fleet) { f.tune = func(cfg *pbft.Config) { cfg.Application = &emitter{reads: &reads} } },
		func(t *testing.T, f *fleet) { test(t, f, &reads) })
}

// emit executes operations, and waits until nothing more can happen without a timeout.
func (f *fleet) emit(ops ...string) {
	for _, op := range ops {
		_, err := f.admin.Do(within(f.t, time.Minute), []byte(op))
		require.NoError(f.t, err)
	}
	synctest.Wait()
}

// follow starts a watch. The function that it returns reports the numbered events so far, and the error.
func (p *probe) follow(t *testing.T, after client.Cursor) func() (string, error) {
	var (
		mu     sync.Mutex
		text   string
		failed error
	)
	go func() {
		for events, err := range p.Watch(t.Context(), after) {
			mu.Lock()
			for _, e := range events {
				text += fmt.Sprintf("%d%.6s ", e.Cursor.Event, e.Data)
				clear(e.Data) // other watches must not notice
			}
			failed = err
			mu.Unlock()
		}
	}()
	synctest.Wait()
	return func() (string, error) {
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		return strings.TrimSpace(text), failed
	}
}

func requireEvents(t *testing.T, want string, got func() (string, error)) {
	t.Helper()
	text, err := got()
	require.NoError(t, err)
	require.Equal(t, want, text)
}

// A waiting client exchanges less than one message a second, orders nothing, and gets an event without sending anything
// (spec W1, W5).
func TestCostOfWatch(t *testing.T) {
	longtest.Slow(t)
	withEvents(t, func(t *testing.T, f *fleet, _ *atomic.Int64) {
		f.emit("a", "")
		cl, messages := f.dial(0, 1, 2, 3), map[message.Kind]int{}
		first, second := cl.follow(t, client.Cursor{}), cl.follow(t, client.Cursor{Event: 1})
		time.Sleep(time.Minute)
		cl.dropping(func(m message.Message) bool { messages[m.Kind()]++; return false })
		time.Sleep(80 * time.Second)
		cl.dropping(func(m message.Message) bool { return m.Kind() != message.KindEvents })
		require.Equal(t, map[message.Kind]int{message.KindWatch: 40}, messages)

		f.emit("c")
		requireEvents(t, "1a 2 3c", first)
		requireEvents(t, "2 3c", second)
		require.Zero(t, cl.count(message.KindRequests))
	})
}

// Replicas do no work for a watcher that does not take its events (spec W4).
func TestSlowWatcher(t *testing.T) {
	withEvents(t, func(t *testing.T, f *fleet, reads *atomic.Int64) {
		f.emit("a")
		for _, err := range f.dial(0, 1, 2, 3).Watch(t.Context(), client.Cursor{}) {
			require.NoError(t, err)
			synctest.Wait()
			f.emit("b", "c", "d")
			time.Sleep(time.Minute)
			require.EqualValues(t, 4, reads.Load())
			break
		}
	})
}

func TestWatchOutlivesTheFounders(t *testing.T) {
	longtest.Slow(t)
	withEvents(t, func(t *testing.T, f *fleet, _ *atomic.Int64) {
		got := f.dial(0, 1, 2, 3).follow(t, client.Cursor{})
		f.emit("a")
		f.handOver()
		time.Sleep(time.Minute)
		for _, r := range f.replicas[:5] {
			require.NoError(t, r.Close())
		}
		f.emit("b")
		requireEvents(t, "1a 2b", got)
	})
}

func TestWatchErrors(t *testing.T) {
	withEvents(t, func(t *testing.T, f *fleet, _ *atomic.Int64) {
		cl := f.admin
		fails := func(after client.Cursor) error {
			_, err := cl.follow(t, after)()
			return err
		}
		waiting := cl.follow(t, client.Cursor{})
		f.emit("deny")
		text, err := waiting()
		require.Empty(t, text)
		require.ErrorContains(t, err, "members only")
		require.ErrorIs(t, cl.CheckCursor(t.Context(), client.Cursor{}), client.ErrWatchDenied)

		for _, op := range []string{"panic", "fail"} {
			f.emit(op)
			require.ErrorContains(t, fails(client.Cursor{}), "cannot read their events")
		}

		f.emit("expire")
		var expired *client.ExpiredError
		require.ErrorAs(t, fails(client.Cursor{Event: 2}), &expired)
		require.Equal(t, expired, cl.CheckCursor(t.Context(), client.Cursor{}))
		require.NoError(t, cl.CheckCursor(t.Context(), expired.Oldest))
		requireEvents(t, "4expire", cl.follow(t, expired.Oldest))
		require.ErrorIs(t, fails(client.Cursor{Cluster: message.Digest{1}}), client.ErrOtherCluster)

		_, err = f.dialWith(func(cfg *client.Config) { cfg.Genesis.Name = "other" }, 0, 1, 2, 3).follow(t, client.Cursor{})()
		require.ErrorIs(t, err, client.ErrOtherGenesis)

		last, err := cl.LastEvent(t.Context())
		require.NoError(t, err)
		require.Equal(t, client.Cursor{Cluster: expired.Oldest.Cluster, Event: 4}, last)
		waiting = cl.follow(t, last)
		require.NoError(t, cl.Close())
		_, err = waiting()
		require.ErrorIs(t, err, client.ErrClosed)
	})
	inOneFleet(t, nil, func(t *testing.T, f *fleet) {
		_, err := f.admin.follow(t, client.Cursor{})()
		require.ErrorIs(t, err, client.ErrNoEvents)
	})
}

// Every way to follow events works with f+1 replicas, and WatchWithin reports that there are fewer (spec W7, W8).
func TestWatchWithFewReplicas(t *testing.T) {
	withEvents(t, func(t *testing.T, f *fleet, _ *atomic.Int64) {
		f.emit("a", "b", "expire")
		require.NoError(t, f.replicas[2].Close())
		require.NoError(t, f.replicas[3].Close())
		cl, ctx := f.dial(0, 1, 2, 3), within(t, time.Hour)
		expired, oldest := cl.follow(t, client.Cursor{}), cl.follow(t, client.Cursor{OrOldest: true})
		last, err := cl.LastEvent(ctx)
		require.NoError(t, err)
		require.EqualValues(t, 3, last.Event)
		require.NoError(t, cl.CheckCursor(ctx, last))
		resolved, err := cl.ResolveCursor(ctx, client.Cursor{OrOldest: true})
		require.NoError(t, err)
		require.Equal(t, client.Cursor{Cluster: cl.Cluster(), OrOldest: true}, resolved)
		ended := make(chan error, 1)
		go func() {
			for _, err := range cl.WatchWithin(ctx, last, 10*time.Second) {
				ended <- err
			}
		}()
		time.Sleep(time.Minute)
		requireEvents(t, "", expired)
		requireEvents(t, "3expire", oldest)
		require.Empty(t, ended)

		require.NoError(t, f.replicas[1].Close())
		require.ErrorIs(t, <-ended, client.ErrWatchStalled)
	})
}

// Long events take several messages, and one that exceeds the limit ends the watch (spec W1).
func TestLongEvents(t *testing.T) {
	withEvents(t, func(t *testing.T, f *fleet, _ *atomic.Int64) {
		long := strings.Repeat("x", message.EventMax)
		f.emit(long, long, "a", long, long[1:]+"2")
		text, err := f.admin.follow(t, client.Cursor{})()
		require.Equal(t, "1xxxxxx 2xxxxxx 3a 4xxxxxx", text)
		require.ErrorContains(t, err, "cannot read their events")
	})
}

func TestCursorText(t *testing.T) {
	for _, want := range []client.Cursor{{}, {OrOldest: true}, {Event: 7, OrOldest: true}, {Event: 7}, {Cluster: message.Digest{31: 1}, Event: 1<<64 - 1}, {Cluster: message.Digest{1}, Generation: 2}} {
		got := client.Cursor{Cluster: message.Digest{9}}
		require.NoError(t, got.UnmarshalText([]byte(want.String())))
		require.Equal(t, want, got)
	}
	id := strings.Repeat("ab", 32)
	for _, bad := range []string{"", "oldest-", "oldest1", ":1", "-1", "1 ", "ab:1", id, id + ":", id + "ab:1", id + ":1:2", id + ".:1", id + ".1.1:1", ".1:1", "1.1", "18446744073709551616"} {
		require.ErrorContains(t, new(client.Cursor).UnmarshalText([]byte(bad)), "is not a cursor")
	}
}
