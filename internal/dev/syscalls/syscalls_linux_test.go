//go:build !race && !386 && !s390x

package syscalls

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	runtimetrace "runtime/trace"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/exp/trace"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// Each system call that the scheduler knows of wakes its monitor thread (see package sockio). Only the log may make them for
// each operation. The allowance for all others is for work that depends on time, and for the first call after a pause. One
// call for each operation in each replica would be four times as much.
func TestOrdinarySystemCalls(t *testing.T) {
	longtest.Slow(t)
	const operations = 300
	c := startServers(t)
	for name, call := range map[string]func() ([]byte, error){
		"write": func() ([]byte, error) { return c.Do(t.Context(), []byte("key")) },
		"read":  func() ([]byte, error) { return c.Read(t.Context(), []byte("key")) },
	} {
		repeat := func() {
			for range operations {
				_, err := call()
				require.NoError(t, err)
			}
		}
		repeat()

		calls := ordinaryCalls(t, repeat)

		others := 0
		for caller, n := range calls {
			if !strings.HasPrefix(caller, "storage/wal.") {
				others += n
			}
		}
		t.Logf("%d times %s: %v", operations, name, calls)
		require.Less(t, others, operations, "%s: %v", name, calls)
	}
}

// If a new Go traced system calls differently, the test above could count none and pass.
func TestWritesAreCounted(t *testing.T) {
	f := logFile(t, t.TempDir())

	calls := ordinaryCalls(t, func() {
		for range 20 {
			_, err := f.WriteString("line\n")
			require.NoError(t, err)
		}
	})

	require.GreaterOrEqual(t, calls["internal/dev/syscalls.TestWritesAreCounted.func1"], 20, "%v", calls)
}

// startServers starts four replicas on package state, with TCP and logs on disk, and returns a client.
func startServers(t *testing.T) *client.Client {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	open := state.Opener(state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			tx.Set(string(op.Data), op.Data)
			return nil, nil
		},
		Query: func(v *state.View, q pbft.Query) ([]byte, error) { return v.Get(string(q.Data)), nil },
	})
	for i := range 4 {
		home := filepath.Join(dir, fmt.Sprint("replica", i))
		cfg, err := open(filepath.Join(home, "state"))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, cfg.Application.(io.Closer).Close()) })
		cfg.Logger = slog.New(slog.NewTextHandler(logFile(t, home), nil))
		r, err := twothirds.Start(filepath.Join(home, "node.toml"), cfg)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, r.Close()) })
	}
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// logFile returns a file, so that each line of a logger costs a system call.
func logFile(t *testing.T, dir string) *os.File {
	f, err := os.Create(filepath.Join(dir, "output"))
	require.NoError(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

// ordinaryCalls counts the system calls and calls of C that the scheduler sees during f, by their innermost caller in this module.
func ordinaryCalls(t *testing.T, f func()) map[string]int {
	var recorded bytes.Buffer
	require.NoError(t, runtimetrace.Start(&recorded))
	defer runtimetrace.Stop()
	f()
	runtimetrace.Stop()

	events, err := trace.NewReader(&recorded)
	require.NoError(t, err)
	calls := map[string]int{}
	for {
		e, err := events.ReadEvent()
		if errors.Is(err, io.EOF) {
			return calls
		}
		require.NoError(t, err)
		if e.Kind() != trace.EventStateTransition || e.StateTransition().Resource.Kind != trace.ResourceGoroutine {
			continue
		}
		if from, to := e.StateTransition().Goroutine(); from == trace.GoRunning && to == trace.GoSyscall {
			calls[callerOf(e.Stack())]++
		}
	}
}

func callerOf(stack trace.Stack) (name string) {
	for frame := range stack.Frames() {
		var ours bool
		if name, ours = strings.CutPrefix(frame.Func, "github.com/twothirds-bft/twothirds/"); ours {
			break
		}
	}
	return name
}
