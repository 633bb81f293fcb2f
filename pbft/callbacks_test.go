package pbft_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// hooked is an application that runs a function in the middle of each call.
type hooked struct {
	counter
	hook func(method string)
}

func (h *hooked) Execute(b *pbft.Block) [][]byte {
	h.hook("Execute")
	return h.counter.Execute(b)
}

func (h *hooked) Digest() pbft.Digest {
	h.hook("Digest")
	return h.counter.Digest()
}

// withHook gives replica 0 a hooked application.
func withHook(hook func(method string)) func(*pbft.Config) {
	return func(cfg *pbft.Config) {
		if cfg.Self == 0 {
			cfg.Application = &hooked{hook: hook}
		}
	}
}

// An assertion that fails within the application ends its goroutine, and with it the replica, which says so.
func TestGoexitInApplication(t *testing.T) {
	for _, where := range []string{"Execute", "Digest"} {
		t.Run(where, func(t *testing.T) {
			var fail atomic.Bool
			inBubble(t, 4, withHook(func(method string) {
				if fail.Load() && method == where {
					runtime.Goexit()
				}
			}), func(t *testing.T, c *cluster) {
				c.startAll()
				c.submit(0, "right")
				fail.Store(true)
				c.blocks(1, 16)
				<-c.reps[0].Done()
				require.ErrorIs(t, c.reps[0].Err(), pbft.ErrApplication)
				require.ErrorContains(t, c.reps[0].Err(), "runtime.Goexit")
				c.submit(1, "the others go on")
			})
		})
	}
}

// brittle is an application that panics when it is to write a snapshot.
type brittle struct{ counter }

func (*brittle) Snapshot(io.Writer) error { panic("no room") }
func (*brittle) Restore(io.Reader) error  { return nil }

// A panic is the application's in whichever of its methods, and no bug of the engine.
func TestPanicInSnapshot(t *testing.T) {
	inBubble(t, 4, func(cfg *pbft.Config) {
		if cfg.Self == 0 {
			cfg.Application, cfg.SnapshotEvery = &brittle{}, 16
		}
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		c.blocks(1, 16)
		<-c.reps[0].Done()
		require.ErrorIs(t, c.reps[0].Err(), pbft.ErrApplication)
		require.ErrorContains(t, c.reps[0].Err(), "panic after block 16: no room")
	})
}

// Whatever an application asks of its own replica has an answer at once.
func TestReentrantCalls(t *testing.T) {
	var (
		self atomic.Pointer[pbft.Replica]
		once sync.Once
	)
	got := map[string]error{}
	inBubble(t, 4, withHook(func(string) {
		r := self.Load()
		if r == nil {
			return
		}
		once.Do(func() {
			_, got["Submit"] = r.Submit(context.Background(), []byte("inner"))
			_, _, got["State"] = r.State(context.Background())
			for _, err := range r.Blocks(context.Background(), r.Status().Executed) {
				got["Blocks"] = err
			}
			got["Status"], got["Err"] = r.Status().Err, r.Err()
			got["Close"] = r.Close()
		})
	}), func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(0, "opens the session")
		self.Store(c.reps[0])
		c.submit(1, "calls")
		<-c.reps[0].Done()
		require.Equal(t, map[string]error{
			"Submit": pbft.ErrReentrant, "State": pbft.ErrReentrant, "Blocks": pbft.ErrReentrant, "Close": pbft.ErrReentrant, "Status": nil, "Err": nil,
		}, got)
		require.NoError(t, c.reps[0].Close())
	})
}

// An application may ask another replica, and its own from a goroutine for which it does not wait.
func TestCallsThatAreNotReentrant(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		var own atomic.Pointer[pbft.Replica]
		later := make(chan error, 1)
		c.tune = withHook(func(string) {
			r := own.Swap(nil)
			if r == nil {
				return
			}
			if _, err := c.reps[1].Submit(context.Background(), []byte("at another replica")); err != nil {
				t.Error(err)
			}
			go func() {
				_, err := r.Submit(context.Background(), []byte("later"))
				later <- err
			}()
		})
		c.startAll()
		c.submit(0, "opens the session")
		own.Store(c.reps[0])
		c.submit(2, "calls")
		require.NoError(t, <-later)
	})
}

// An application that waits for a goroutine which waits for the replica is let go when somebody closes the replica.
func TestCloseWhileTheApplicationWaits(t *testing.T) {
	for name, call := range map[string]func(*pbft.Replica) error{
		"Submit": func(r *pbft.Replica) error { _, err := r.Submit(context.Background(), []byte("inner")); return err },
		"State":  func(r *pbft.Replica) error { _, _, err := r.State(context.Background()); return err },
		"Blocks": func(r *pbft.Replica) (err error) {
			for _, err = range r.Blocks(context.Background(), r.Status().Executed) {
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
				var self atomic.Pointer[pbft.Replica]
				got := make(chan error, 1)
				c.tune = withHook(func(string) {
					if r := self.Swap(nil); r != nil {
						inner := make(chan error)
						go func() { inner <- call(r) }()
						got <- <-inner
					}
				})
				c.startAll()
				c.submit(0, "opens the session")
				self.Store(c.reps[0])
				c.submit(1, "calls")
				synctest.Wait()
				began := time.Now()
				require.NoError(t, c.reps[0].Close())
				require.Less(t, time.Since(began), 20*time.Millisecond, "only the handover takes time (spec V8)")
				require.ErrorIs(t, <-got, pbft.ErrClosed)
			})
		})
	}
}

// An application that does not return, here because it waits for Close, is left behind: the replica ends, its log is
// closed, and Close says what goes on.
func TestApplicationThatDoesNotReturn(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		var self atomic.Pointer[pbft.Replica]
		got := make(chan error, 1)
		c.tune = withHook(func(string) {
			if r := self.Swap(nil); r != nil {
				closed := make(chan struct{})
				go func() { defer close(closed); got <- r.Close() }()
				<-closed
			}
		})
		c.startAll()
		c.submit(0, "opens the session")
		self.Store(c.reps[0])
		c.submit(1, "calls")
		err := <-got
		require.ErrorIs(t, err, pbft.ErrApplication)
		require.ErrorContains(t, err, "has not returned")
		require.ErrorIs(t, c.reps[0].Err(), pbft.ErrClosed)
		c.start(0, false) // the log is free, and nothing is lost
		c.submit(0, "again")
	})
}

// asking is a logger that looks at the replica for which it writes, and closes it when it hears of a fault.
type asking struct {
	slog.Handler
	r      atomic.Pointer[pbft.Replica]
	status atomic.Int32
	closed atomic.Pointer[error]
}

func (*asking) Enabled(context.Context, slog.Level) bool { return true }
func (a *asking) WithAttrs([]slog.Attr) slog.Handler     { return a }
func (a *asking) Handle(_ context.Context, rec slog.Record) error {
	r := a.r.Load()
	if r == nil {
		return nil
	}
	_ = r.Status()
	a.status.Add(1)
	if rec.Level == slog.LevelError {
		err := r.Close()
		a.closed.CompareAndSwap(nil, &err)
	}
	return nil
}

func TestLoggerAsksTheReplica(t *testing.T) {
	var (
		h    asking
		fail atomic.Bool
	)
	inBubble(t, 4, func(cfg *pbft.Config) {
		withHook(func(string) {
			if fail.Load() {
				panic("no such account")
			}
		})(cfg)
		if cfg.Self == 0 {
			cfg.Logger = slog.New(&h)
		}
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(0, "in view 0")
		h.r.Store(c.reps[0])
		require.NoError(t, c.reps[1].Close())
		c.submit(2, "in view 0 still")
		c.start(1, false)
		c.cut(0)
		c.submit(2, "in view 1")
		c.heal(0)
		c.submit(0, "in view 1, too")
		require.Positive(t, h.status.Load(), "view entered")
		fail.Store(true)
		c.submit(2, "fatal")
		<-c.reps[0].Done()
		require.ErrorIs(t, c.reps[0].Err(), pbft.ErrApplication)
		require.ErrorIs(t, *h.closed.Load(), pbft.ErrReentrant)
	})
}

// An application that does not return from a call is named in the log, once, and in Status.
func TestApplicationThatHangsIsNamed(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		var (
			hang  atomic.Bool
			lines bytes.Buffer
		)
		c.tune = func(cfg *pbft.Config) {
			withHook(func(string) {
				if hang.Swap(false) {
					time.Sleep(time.Minute)
				}
			})(cfg)
			if cfg.Self == 0 {
				cfg.Logger = slog.New(slog.NewTextHandler(&lines, nil))
			}
		}
		c.startAll()
		c.submit(0, "opens the session")
		hang.Store(true)
		c.submit(1, "hangs")
		time.Sleep(50 * time.Second)
		require.Contains(t, c.reps[0].Status().Waiting, "the application: 50s in a call after block 2")
		time.Sleep(20 * time.Second)
		require.Equal(t, "nothing", c.reps[0].Status().Waiting)
		c.closeAll()
		require.Equal(t, 1, strings.Count(lines.String(), "has not returned from a call; it may have deadlocked"), lines.String())
	})
}

// What does not need a slow application's results does not wait for it: not Status, not for longer than a block State,
// and not Close.
func TestSlowApplication(t *testing.T) {
	const block = 2 * time.Second
	var slow atomic.Bool
	inBubble(t, 4, withHook(func(method string) {
		if slow.Load() && method == "Execute" {
			time.Sleep(block)
		}
	}), func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(0, "opens the session")
		slow.Store(true)
		for range 30 {
			c.submit(1, "a block")
		}
		time.Sleep(5 * block / 4) // the executor has taken all the others at once
		began := time.Now()
		s := c.reps[0].Status()
		require.Zero(t, time.Since(began))
		require.Greater(t, uint64(s.Decided.Seq), uint64(s.Executed)+10)
		_, _, err := c.reps[0].State(t.Context())
		require.NoError(t, err)
		require.LessOrEqual(t, time.Since(began), block)
		time.Sleep(block / 4)
		began = time.Now()
		require.NoError(t, c.reps[0].Close())
		require.LessOrEqual(t, time.Since(began), block)

		// Nor does a start wait that executes the log again.
		c.blocks(1, 40)
		slow.Store(false)
		c.start(0, false)
		c.await("a checkpoint", func() bool { return c.reps[0].Status().Stable.Seq >= 32 })
		require.NoError(t, c.reps[0].Close())
		slow.Store(true)
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(5*block/2, func() { cancel(errEnough) })
		cfg := c.config(0, false)
		cfg.Context = ctx
		began = time.Now()
		_, err = pbft.Start(cfg)
		require.ErrorIs(t, err, errEnough)
		require.Equal(t, 3*block, time.Since(began), "the call under way and no other")
		slow.Store(false)
		c.start(0, false)
		c.submit(0, "back")
	})
}

var errEnough = errors.New("enough")

// A start that executes the log ends as well when the application does not return, or ends its goroutine; and the log
// is free for another.
func TestStartOverAFailingApplication(t *testing.T) {
	longtest.Slow(t)
	const long = time.Minute
	for name, end := range map[string]func(){"does not return": func() { time.Sleep(long) }, "runtime.Goexit": runtime.Goexit} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
				c.startAll()
				c.pass(0, 16)
				require.NoError(t, c.reps[0].Close())
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				cfg := c.config(0, false)
				cfg.Context, cfg.Application = ctx, &hooked{hook: func(string) { end() }}
				_, err := pbft.Start(cfg)
				require.ErrorIs(t, err, pbft.ErrApplication)
				c.start(0, false)
				c.submit(0, "back")
				time.Sleep(long)
			})
		})
	}
}

// Who asks again for what was executed before has its answer between two blocks of a slow application.
func TestOldResultsDoNotWait(t *testing.T) {
	const block = 2 * time.Second
	var slow atomic.Bool
	inBubble(t, 4, withHook(func(method string) {
		if slow.Load() && method == "Execute" {
			time.Sleep(block)
		}
	}), func(t *testing.T, c *cluster) {
		c.startAll()
		client := newRemote(t, c)
		first := message.Request{Session: client.open(0), Number: 1, Op: []byte("12345")}
		want := client.ask(0, first)
		slow.Store(true)
		for range 30 {
			c.submit(1, "a block")
		}
		time.Sleep(5 * block / 4) // the executor has taken all the others at once
		began := time.Now()
		require.Equal(t, want.Result, client.ask(0, first).Result)
		require.LessOrEqual(t, time.Since(began), block)
	})
}

// A context that ends after the start ends nothing.
func TestContextIsForTheStart(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	inBubble(t, 4, func(cfg *pbft.Config) { cfg.Context = ctx }, func(t *testing.T, c *cluster) {
		c.startAll()
		cancel()
		c.submit(0, "goes on")
		require.NoError(t, c.reps[3].Close())
		_, err := pbft.Start(c.config(3, false))
		require.ErrorIs(t, err, context.Canceled)
	})
}

// What was acknowledged before all replicas were closed in the middle of a block is executed once, and nothing twice.
func TestCloseLosesNothing(t *testing.T) {
	books := make([]*ledger, 4)
	inBubble(t, 4, func(cfg *pbft.Config) {
		books[cfg.Self] = &ledger{times: map[string]int{}}
		cfg.Application = &slowLedger{books[cfg.Self]}
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		var (
			mu    sync.Mutex
			acked []string
			all   sync.WaitGroup
		)
		for k := range 200 {
			all.Go(func() {
				time.Sleep(time.Duration(k) * 10 * time.Millisecond)
				op := fmt.Sprint("operation ", k)
				if _, err := c.reps[k%4].Submit(t.Context(), []byte(op)); err == nil {
					mu.Lock()
					defer mu.Unlock()
					acked = append(acked, op)
				}
			})
		}
		time.Sleep(1234 * time.Millisecond)
		var closed sync.WaitGroup
		for _, r := range c.reps {
			closed.Go(func() { _ = r.Close() })
		}
		closed.Wait()
		all.Wait()
		require.NotEmpty(t, acked)
		require.Less(t, len(acked), 200)
		for i := range c.reps {
			c.start(i, false)
		}
		c.submit(0, "after")
		c.await("all books equal", func() bool {
			_, want := books[0].state()
			for _, b := range books {
				if _, is := b.state(); is != want {
					return false
				}
			}
			return true
		})
		c.closeAll()
		for i, b := range books {
			for _, op := range acked {
				require.Equal(t, 1, b.times[op], "replica %d, %s", i, op)
			}
			for op, times := range b.times {
				require.Equal(t, 1, times, "replica %d, %s", i, op)
			}
		}
	})
}

// slowLedger takes a tenth of a second for a block.
type slowLedger struct{ *ledger }

func (s *slowLedger) Execute(b *pbft.Block) [][]byte {
	time.Sleep(100 * time.Millisecond)
	return s.ledger.Execute(b)
}
