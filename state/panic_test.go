package state_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// surviving returns the rules with edition 1.
func surviving(rules state.Config) state.Config {
	migrate := rules.Migrate
	rules.Migrate = func(tx *state.Tx) error {
		tx.AdoptEdition(1)
		if migrate == nil {
			return nil
		}
		return migrate(tx)
	}
	return rules
}

// The two have the same results, charges, kept writes and nonces (spec X21).
func TestPanicEqualsErrPanic(t *testing.T) {
	type effects struct {
		results [][]byte
		charges []storeprobe.Charge
		digest  pbft.Digest
	}
	effectsOf := func(end func() error) (e effects) {
		rules := surviving(signedRules)
		rules.Apply = func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
			tx.Set("kept", nil)
			tx.Keep()
			tx.Emit(nil)
			var err error
			for key := range tx.Prefix("") {
				tx.Delete(key)
				err = end()
			}
			return nil, err
		}
		s, err := rules.Open(memoryDir(t))
		require.NoError(t, err)
		storeprobe.Of(s).OnCharge(func(c storeprobe.Charge) { e.charges = append(e.charges, c) })
		op := pbft.Op{Data: envelope(t, "alice", "shop", 1, "x")}
		e.results = s.Execute(&pbft.Block{Seq: 1, Ops: []pbft.Op{op, op}})
		e.digest = s.Digest()
		require.NoError(t, s.Close(), "Pebble reports an iterator that is still open")
		return e
	}

	want := effectsOf(func() error { return state.ErrPanic })

	require.Equal(t, "-state: the application panicked", string(want.results[0]))
	require.Contains(t, string(want.results[1]), "refused 1 "+state.ErrPanic.Error())
	for _, value := range []any{"text", nil, unprintable{}} {
		require.Equal(t, want, effectsOf(func() error { panic(value) }))
	}
	require.Equal(t, want, effectsOf(func() error { return (*fs.PathError)(nil) }), "the method Error has panicked")
}

// unprintable makes even package fmt panic.
type unprintable struct{}

func (unprintable) Error() string { panic(unprintable{}) }

func TestOtherEndsAreNoErrPanic(t *testing.T) {
	open := func(rules state.Config) *scripted {
		s := newScripted(t, rules)
		storeprobe.Of(s.Store).OnPanic(func(p extension.Panic) { t.Errorf("%v is reported as survived", p.Value) })
		return s
	}
	rules := surviving(state.Config{Expire: func(*state.Tx, string) error { panic("in Expire") }})

	require.PanicsWithValue(t, "edition 0", func() { _ = open(state.Config{}).do(func(*state.Tx) { panic("edition 0") }) })
	require.PanicsWithValue(t, "in Expire", func() { _ = open(rules).do(func(tx *state.Tx) { tx.SetDeadline("d", time.Time{}) }) })
	require.Panics(t, func() { _ = open(rules).do(func(*state.Tx) { new(pbft.Block).Abort(errors.New("no disk")) }) })
	require.ErrorContains(t, open(rules).do(func(tx *state.Tx) { tx.Emit(make([]byte, state.EventMax+1)) }), "exceeds")

	s := open(rules)
	var exited sync.WaitGroup
	exited.Go(func() { _ = s.do(func(*state.Tx) { runtime.Goexit() }) })
	exited.Wait()
	require.Panics(t, func() { s.Digest() })
}

func TestPanicInTheDatabaseStopsTheReplica(t *testing.T) {
	for name, use := range map[string]func(*state.Tx){
		"Get":     func(tx *state.Tx) { tx.Get("key") },
		"Set":     func(tx *state.Tx) { tx.Set("key", nil) },
		"Range":   func(tx *state.Tx) { tx.Prefix("")(func(string, []byte) bool { return true }) },
		"Descend": func(tx *state.Tx) { access.Of(tx).Descend("", "z")(func(string, []byte) bool { return true }) },
	} {
		var armed atomic.Bool
		dir := memoryDir(t)
		statedb.Mounts.Store(dir, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(errorfs.Op) error {
			if armed.Load() && strings.Contains(string(debug.Stack()), "callApply") { // not in Pebble's own goroutines
				panic("in Pebble")
			}
			return nil
		})))
		s, err := surviving(state.Config{CacheBytes: 1, Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
			if tx.Block() > 1 {
				armed.Store(true)
				use(tx)
			}
			tx.Set("key", nil)
			return nil, nil
		}}).Open(dir)
		require.NoError(t, err)
		s.Execute(&pbft.Block{Seq: 1, Ops: make([]pbft.Op, 1)})
		var snapshot strings.Builder
		require.NoError(t, s.Snapshot(&snapshot))
		require.NoError(t, s.Restore(strings.NewReader(snapshot.String()))) // now the key is only on the disk

		stopped := make(chan any)
		go func() {
			defer func() { stopped <- recover() }()
			s.Execute(&pbft.Block{Seq: 2, Ops: make([]pbft.Op, 1)})
		}()

		aborted, ok := (<-stopped).(exec.Aborted)
		require.True(t, ok, name)
		require.ErrorContains(t, aborted, "in Pebble", name)
		require.Error(t, s.Close(), name)
	}
}

func TestPanicsAreLoggedOnceAMinute(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		m := new(machine)
		s.tune = func(cfg *pbft.Config) { cfg.Logger = slog.New(slog.NewTextHandler(m, nil)) }
		rules := state.Config{Apply: func(*state.Tx, pbft.Op) ([]byte, error) { panic(unprintable{}) }}
		require.NoError(t, s.restart(surviving(rules), 0))

		for range 5 {
			require.NoError(t, s.submit("x"))
		}
		synctest.Sleep(time.Minute)
		require.NoError(t, s.submit("x"))

		require.Equal(t, 2, m.logged("state/panic_test.go:"))
		require.Equal(t, 1, m.logged(`panics=6 remedy="The fix needs a new version`))
	})
}

func TestReplicaThatPanicsAloneDiverges(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, surviving(counting(1, "")), func(c *virtualCluster) {
		c.start(0, 1, 2)
		c.rules = surviving(counting(1, "odd"))
		c.start(3)

		require.Equal(c.t, "+1", c.do("odd"))
		for range c.genesis.Interval {
			c.do("even")
		}
		synctest.Sleep(time.Second)

		alone := &c.hosts[3]
		err := alone.replica.Err()
		_, _ = alone.replica.Close(), alone.store.Close()
		alone.replica = nil
		require.ErrorContains(c.t, err, "core: diverged")
		require.Equal(c.t, "+130", c.do("even"))
	})
}
