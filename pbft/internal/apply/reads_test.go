package apply

import (
	"context"
	"io/fs"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// slowCall is the time that each block and each query takes in these tests.
const slowCall = 10 * time.Millisecond

// startSlow returns an executor that traces its calls of the application: a dot for a block, and each query.
func startSlow(t *testing.T) (*Executor, *strings.Builder) {
	n, out, trace := parttest.NewNode(t), new(clients), new(strings.Builder)
	call := func(text string) {
		trace.WriteString(text)
		time.Sleep(slowCall)
	}
	cfg := n.Config(new(parttest.Tape), func(exec.Batch) [][]byte { call("."); return nil })
	cfg.App.Query = func(_ message.PublicKey, q []byte) ([]byte, error) { call(string(q)); return nil, nil }
	cfg.App.Events = endless(call)
	x := New(n.Life, Config{Config: cfg, Store: n.Store, Starting: t.Context()})
	require.NoError(t, x.AskVersions())
	x.Start(out, out, nil)
	t.Cleanup(func() {
		x.Stop(nil)
		require.NoError(t, x.Wait(context.Background()))
	})
	return x, trace
}

// endless has more events than fit into an answer, and traces a "w" for every 64 that are read.
type endless func(string)

func (endless) AdmitWatcher(message.PublicKey) error { return nil }
func (endless) EventRange() (_, _ uint64, _ error)   { return 0, 1 << 20, nil }

func (call endless) Event(number uint64) (message.Event, error) {
	if number%64 == 0 {
		call("w")
	}
	return message.Event{}, nil
}

var readIDs atomic.Uint64

// ask queues a READ with a query for each letter. The first letter also names the client.
func ask(x *Executor, letters string) {
	m := &message.Read{ID: readIDs.Add(1)}
	for _, letter := range []byte(letters) {
		m.Queries = append(m.Queries, []byte{letter})
	}
	x.Read(message.PublicKey{letters[0]}, m)
}

// While blocks wait, one client's slow queries get a quarter as much time as they do, and clients are served in turn (spec Q4).
func TestQueriesShareTheExecutor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, trace := startSlow(t)
		var blocks []core.Decided
		payload := &message.Payload{Requests: []message.Request{{Type: message.RequestOpen, Number: 1}}}
		for seq := range message.Seq(16) {
			blocks = append(blocks, core.Decided{Point: message.Point{Seq: seq + 1}, Block: message.Block{Payload: payload}})
		}
		x.Enqueue(&core.Output{Execute: blocks})
		synctest.Wait()
		for range 4 {
			ask(x, "aaaa")
		}
		ask(x, "b")
		synctest.Sleep(time.Second)
		require.Equal(t, ".aa.b.......aa.......aaaa", trace.String())
	})
}

// A flood of WATCHes for a long history delays a block or a read by one short batch for each key (spec W4).
func TestFloodOfWatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, trace := startSlow(t)
		x.Watch(message.PublicKey{}, new(message.Watch))
		synctest.Wait()
		for id := range uint64(3000) {
			x.Watch(message.PublicKey{byte(id % 3)}, &message.Watch{ID: id})
		}
		decide(x, 1)
		ask(x, "a")
		synctest.Sleep(time.Minute)
		require.Equal(t, "w.wwwa", trace.String())
	})
}

// A long READ at an idle executor is answered in full, unless a block, a call or a stop arrives (spec Q4).
func TestLongReadYields(t *testing.T) {
	for want, interrupt := range map[string]func(*Executor){
		"aaaaaa": func(*Executor) {},
		"aa.":    func(x *Executor) { decide(x, 1) },
		"aab":    func(x *Executor) { _, _ = x.QueryLocally(context.Background(), []byte("b")) },
		"aa":     func(x *Executor) { x.Stop(nil) },
	} {
		synctest.Test(t, func(t *testing.T) {
			x, trace := startSlow(t)
			ask(x, "aaaaaa")
			time.Sleep(slowCall * 3 / 2)
			interrupt(x)
			synctest.Sleep(time.Second)
			require.Equal(t, want, trace.String())
		})
	}
}

// A slow application is not asked the queries of client z, which has disconnected (spec Q4).
func TestReadsOfGoneClientsAreSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, trace := startSlow(t)
		for _, letters := range []string{"a", "z", "z", "b"} {
			ask(x, letters)
		}
		synctest.Sleep(time.Second)
		require.Equal(t, "ab", trace.String())
	})
}

// A failure of the machine in Query stops the replica, and only the operator learns its cause (spec Q4).
func TestAbortedQuery(t *testing.T) {
	n, cause := parttest.NewNode(t), &fs.PathError{Op: "read", Path: "/private", Err: fs.ErrInvalid}
	cfg := n.Config(new(parttest.Tape), nil)
	cfg.App.Query = func(message.PublicKey, []byte) ([]byte, error) { panic(exec.Aborted{Cause: cause}) }
	x := New(n.Life, Config{Config: cfg, Store: n.Store, Starting: t.Context()})
	m, _ := x.AnswerRead(message.PublicKey{}, &message.Read{Queries: [][]byte{nil}}, func() bool { return true })
	require.NotContains(t, string(m.List[0]), cause.Path)
	require.ErrorIs(t, x.Err(), exec.ErrApplication)
	require.ErrorIs(t, x.Err(), cause)
}

// A query that panics fails alone, and a flood of them writes one line to the log (spec Q4).
func TestPanickingQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(parttest.Tape), func(cfg *Config) {
			cfg.App.Query = func(_ message.PublicKey, q []byte) ([]byte, error) { return q[1:], nil }
		})
		var log strings.Builder
		r.Log = slog.New(slog.NewTextHandler(&log, nil))
		r.play()

		for range 3 {
			_, err := r.QueryLocally(t.Context(), nil)
			require.ErrorIs(t, err, errQueryPanic)
		}
		answer, err := r.QueryLocally(t.Context(), []byte("ab"))

		require.NoError(t, err)
		require.Equal(t, "b", string(answer))
		require.Equal(t, 1, strings.Count(log.String(), "the application panicked"))
	})
}

// A replica that a query has stopped gives no answer, because its state may be damaged (spec Q4).
func TestNoAnswerAfterAbortedQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(parttest.Tape), func(cfg *Config) {
			cfg.App.Query = func(message.PublicKey, []byte) ([]byte, error) { panic(exec.Aborted{Cause: fs.ErrInvalid}) }
		})
		r.play()

		ask(r.Executor, "a")
		synctest.Wait()

		require.Zero(t, r.out.answers)
		_, err := r.QueryLocally(t.Context(), nil)
		require.ErrorIs(t, err, fs.ErrInvalid)
		_, err = r.App.Query(message.PublicKey{}, nil)
		require.ErrorIs(t, err, errQueryStopped)
	})
}

func TestLocalQueryNeedsTheMethod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := start(t, new(parttest.Tape), echo)

		_, err := x.QueryLocally(t.Context(), nil)

		require.ErrorIs(t, err, ErrNoQuery)
	})
}

// The application is not asked a query whose caller has given up.
func TestAbandonedLocalQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, trace := startSlow(t)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()

		_, err := x.QueryLocally(ctx, []byte("a"))
		synctest.Wait()

		require.ErrorIs(t, err, context.Canceled)
		require.Empty(t, trace.String())
	})
}

// Package state would give such a query no limit (spec X24).
func TestStoreGetsNoQueryWithTheZeroKey(t *testing.T) {
	n := parttest.NewNode(t)
	for name, app := range map[string]any{"embedded": extension.New(parttest.Store{}), "hidden": nil} {
		cfg := n.Config(new(parttest.Tape), nil)
		cfg.App.Resolve(app)
		cfg.App.Query = func(message.PublicKey, []byte) ([]byte, error) { return nil, nil }
		x := New(n.Life, Config{Config: cfg, Store: n.Store, Starting: t.Context()})
		x.hidesStore.Store(app == nil)

		_, refused := x.App.Query(message.PublicKey{}, nil)
		_, err := x.App.Query(message.PublicKey{1}, nil)

		require.ErrorIs(t, refused, errQueryKey, name)
		require.NoError(t, err, name)
	}
}
