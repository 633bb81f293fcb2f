package gateway_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/examples/kv/gateway"
)

// A transaction is a separate operation, and the reply to EXEC holds the results of its commands.
func TestTransaction(t *testing.T) {
	a := newAlone(t)
	_, addr := serve(t, gateway.Config{Doer: a})
	u := dial(t, addr)
	require.Equal(t, []string{":1", "+OK", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED", "[:2 +PONG nil -ERR value is not an integer or out of range]", ":3"},
		u.ask("INCR n", "MULTI", "INCR n", "PING", "GET none", "INCRBY n x", "EXEC", "INCR n"))
	require.Equal(t, 3, a.operations(), "before, the transaction, and after")
	require.Equal(t, []string{"+OK", "+QUEUED", "[+PONG]", "+OK", "[]"}, u.ask("MULTI", "PING", "EXEC", "MULTI", "EXEC"))
	require.Equal(t, 3, a.operations(), "no operation was needed")
	require.Equal(t, []string{"+OK", "+QUEUED", "+OK", ":4"}, u.ask("MULTI", "INCR n", "DISCARD", "INCR n"))
	require.Equal(t, []string{"-ERR EXEC without MULTI", "-ERR DISCARD without MULTI"}, u.ask("EXEC", "DISCARD"))
	require.Equal(t, []string{"+OK", "-ERR MULTI calls can not be nested", "-ERR WATCH is not supported: transactions cannot be conditional", "+QUEUED", "[+OK]"},
		u.ask("MULTI", "MULTI", "WATCH a", "UNWATCH", "EXEC"))
	require.Equal(t, []string{"+OK", "+QUEUED", "+OK", "EOF"}, u.ask("MULTI", "INCR n", "QUIT", "EXEC"))
	require.Equal(t, []string{":5"}, dial(t, addr).ask("INCR n"))
}

// A transaction that cannot be executed completely is not executed at all.
func TestTransactionRefused(t *testing.T) {
	a := newAlone(t)
	_, addr := serve(t, gateway.Config{Doer: a})
	u := dial(t, addr)
	const aborted = "-EXECABORT Transaction discarded because of previous errors."
	for _, wrong := range []string{
		"NOSUCH", "SET n", "GET " + strings.Repeat("k", kv.KeyBytesMax+1),
		"DISCARD x", "MULTI x", "WATCH", "AUTH", "CONFIG GET", "CONFIG SET save x", "CLIENT NOSUCH", "CLIENT SETNAME", "COMMAND NOSUCH",
	} {
		got := u.ask("MULTI", "INCR n", wrong, "INCR n", "EXEC")
		require.Contains(t, got[2], "-ERR ")
		require.Equal(t, aborted, got[4], wrong)
	}
	for _, commands := range [][]string{
		slices.Repeat([]string{"INCR n"}, kv.CommandsMax), slices.Repeat([]string{"SET n " + strings.Repeat("v", 1000)}, 100),
		slices.Repeat([]string{"ECHO " + strings.Repeat("v", 1000)}, 100),
	} {
		got := u.ask(slices.Concat([]string{"MULTI"}, commands, []string{"EXEC"})...)
		require.Contains(t, got[len(got)-2], "-ERR transaction too long: ")
		require.Equal(t, aborted, got[len(got)-1])
	}
	require.Equal(t, 0, a.operations())
	require.Equal(t, []string{"+OK"}, u.ask("SET big "+strings.Repeat("v", kv.ValueBytesMax)))
	got := u.ask(slices.Concat([]string{"MULTI", "INCR n"}, slices.Repeat([]string{"GET big"}, 9), []string{"EXEC"})...)
	require.Equal(t, "-ERR the results are too long for one transaction", got[len(got)-1])
	require.Equal(t, []string{":1"}, u.ask("INCR n"))
}

// An invalid EXEC ends the transaction without executing it, as in Redis.
func TestInvalidExec(t *testing.T) {
	a := newAlone(t)
	_, addr := serve(t, gateway.Config{Doer: a})
	require.Equal(t, []string{
		"+OK", "+QUEUED", "-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command", "-ERR EXEC without MULTI",
	}, dial(t, addr).ask("MULTI", "INCR n", "EXEC x", "EXEC"))
	require.Zero(t, a.operations())
}

// A transaction that follows a WATCH is not executed without its condition. The WATCH ends where it does in Redis.
func TestTransactionAfterWatch(t *testing.T) {
	const aborted = "-EXECABORT Transaction discarded because it follows a WATCH, which is not supported."
	for _, c := range []struct {
		commands []string // between WATCH and the last EXEC
		want     string
	}{
		{[]string{"MULTI", "INCR n"}, aborted},
		{[]string{"GET n", "EXEC", "DISCARD", "MULTI", "INCR n"}, aborted},
		{[]string{"MULTI", "UNWATCH", "INCR n"}, aborted},
		{[]string{"UNWATCH", "MULTI", "INCR n"}, "[:1]"},
		{[]string{"MULTI", "DISCARD", "MULTI", "INCR n"}, "[:1]"},
		{[]string{"MULTI", "INCR n", "EXEC", "MULTI", "INCR n"}, "[:1]"},
	} {
		_, addr := serve(t, gateway.Config{Doer: newAlone(t)})
		u := dial(t, addr)
		got := u.ask(slices.Concat([]string{"WATCH n"}, c.commands, []string{"EXEC"})...)
		require.Equal(t, c.want, got[len(got)-1], c.commands)
		require.Equal(t, c.want == aborted, u.ask("GET n")[0] == "nil", c.commands)
	}
}

func TestVersions(t *testing.T) {
	_, addr := serve(t, gateway.Config{Doer: newAlone(t)})
	u := dial(t, addr)
	require.Equal(t, []string{"nil", `["server" "twothirds-gateway" "version" "7.0.0" "mode" "standalone" "role" "master" "proto" :2 "id" :1 "modules" []]`, "nil"},
		u.ask("GET none", "HELLO", "GET none"))
	require.Equal(t, []string{"-NOPROTO unsupported protocol version", "nil"}, u.ask("HELLO 4", "GET none"))
	require.Contains(t, u.ask("HELLO 3 AUTH default x")[0], "-ERR AUTH ")
	require.Equal(t, []string{"nil", "%7"}, u.ask("GET none", "HELLO 3 SETNAME x"), "the first reply uses the previous protocol version")
	var hello []string
	for range 14 {
		hello = append(hello, u.read())
	}
	require.Equal(t, []string{`"proto"`, ":3"}, hello[8:10])
	require.Equal(t, []string{"_", "+OK", "+QUEUED", "[_]", "%1", `"save"`},
		append(u.ask("GET none", "MULTI", "GET none", "EXEC", "CONFIG GET save"), u.read()))
	require.Equal(t, `""`, u.read())
	require.Contains(t, u.ask("HELLO 2")[0], `"proto" :2`)
	require.Equal(t, []string{"nil"}, u.ask("GET none"))
}

// A web page cannot execute commands by making a browser send a request to the gateway.
func TestBrowser(t *testing.T) {
	a := newAlone(t)
	_, addr := serve(t, gateway.Config{Doer: a})
	for _, start := range []string{"POST /", "PUT /", "SET /a", "DEL /a?b=%20", "POST /" + strings.Repeat("a", 10_000)} {
		u := dial(t, addr)
		_, err := fmt.Fprintf(u.nc, "%s HTTP/1.1\r\nHost: %s\r\n\r\nSET a 1\r\n", start, addr)
		require.NoError(t, err)
		require.Contains(t, u.read(), "HTTP is not supported", start)
		_, _ = io.Copy(io.Discard, u.in) // until the gateway closes the connection
	}
	require.Zero(t, a.operations())
}

// late is a cluster that executes an operation only after its client has timed out.
type late struct {
	*alone
	mu      sync.Mutex
	op      []byte // the operation in flight
	decides chan struct{}
}

func (l *late) Do(ctx context.Context, op []byte) ([]byte, error) {
	select {
	case <-l.decides:
		return l.alone.Do(ctx, op)
	default:
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.op != nil {
		return nil, errors.New("overtaken")
	}
	l.op = op
	<-ctx.Done()
	return nil, &client.UnknownOutcomeError{Err: ctx.Err()}
}

func (l *late) Resolve(ctx context.Context, e *client.UnknownOutcomeError) ([]byte, error) {
	select {
	case <-l.decides:
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.alone.Do(ctx, l.op)
	case <-ctx.Done():
		return nil, e
	}
}

// Commands never overtake an operation with an unknown outcome; they fail instead. The client gets all replies in time
// and its connection stays open, because it would otherwise retry the commands.
func TestUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ln := &late{alone: newAlone(t), decides: make(chan struct{})}, make(pipes)
		const timeout = 3 * time.Second
		g, err := gateway.Serve(ln, gateway.Config{Doer: l, Timeout: timeout})
		require.NoError(t, err)
		near, far := net.Pipe()
		ln <- far
		u := &user{t, near, bufio.NewReader(near)}
		commands := slices.Repeat([]string{"INCR n"}, 5*kv.CommandsMax)
		start := time.Now()
		go u.send(append(commands, "MULTI", "INCR n", "EXEC", "PING")...)
		unknown := 0
		const behind = "-ERR not executed: the outcome of an earlier command on this connection is still unknown; retry later"
		for range commands {
			if reply := u.read(); strings.HasPrefix(reply, "-ERR unknown outcome: ") {
				unknown++
			} else {
				require.Equal(t, behind, reply)
			}
		}
		require.Less(t, time.Since(start), 2*timeout, "commands that arrive together share one timeout")
		require.Positive(t, unknown)
		require.Less(t, unknown, len(commands))
		require.Equal(t, []string{"+OK", "+QUEUED", behind, "+PONG"}, []string{u.read(), u.read(), u.read(), u.read()})
		time.AfterFunc(timeout/2, func() { close(l.decides) })
		require.Equal(t, []string{fmt.Sprintf(":%d", unknown+1)}, u.ask("INCR n"), "the command waits for the earlier operation")
		require.NoError(t, near.Close())
		require.NoError(t, g.Close())
	})
}
