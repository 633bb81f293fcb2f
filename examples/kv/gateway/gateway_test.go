package gateway_test

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tidwall/redcon"
	"go.uber.org/goleak"

	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/examples/kv/gateway"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/pbft"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// alone stands in for a cluster and executes operations on a single store. Tests inject faults through before.
type alone struct {
	before func(ctx context.Context) error

	mu    sync.Mutex
	store *kv.Store
	sizes []int // bytes of the operations
}

func newAlone(t *testing.T) *alone {
	s, err := kv.New(kv.Config{})
	require.NoError(t, err)
	return &alone{store: s}
}

func (a *alone) Do(ctx context.Context, op []byte) ([]byte, error) {
	if a.before != nil {
		if err := a.before(ctx); err != nil {
			return nil, err
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sizes = append(a.sizes, len(op))
	return a.store.Execute(&pbft.Block{Ops: []pbft.Op{{Data: bytes.Clone(op)}}})[0], nil
}

// Read is used only by the tests that set Config.Reader.
func (a *alone) Read(_ context.Context, query []byte) ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	answer, err := a.store.Query(pbft.Query{Data: query})
	return bytes.Clone(answer), err
}

func (a *alone) operations() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.sizes)
}

// serve runs a gateway whose operations time out only if cfg sets a timeout. No other test takes its port after it
// closes.
func serve(t *testing.T, cfg gateway.Config) (*gateway.Gateway, string) {
	ports, err := loopback.Listen(1)
	require.NoError(t, err)
	cfg.Logger, cfg.Timeout = slog.New(slog.DiscardHandler), cmp.Or(cfg.Timeout, time.Minute)
	g, err := gateway.Serve(ports[0], cfg)
	require.NoError(t, err)
	t.Cleanup(func() { g.Close() })
	return g, ports[0].Addr().String()
}

// user is a connection to a gateway.
type user struct {
	t  *testing.T
	nc net.Conn
	in *bufio.Reader
}

func dial(t *testing.T, addr string) *user {
	nc, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { nc.Close() })
	require.NoError(t, nc.SetDeadline(time.Now().Add(30*time.Second)))
	return &user{t, nc, bufio.NewReader(nc)}
}

func encode(commands ...string) []byte {
	var b []byte
	for _, c := range commands {
		words := strings.Split(c, " ")
		b = redcon.AppendArray(b, len(words))
		for _, w := range words {
			b = redcon.AppendBulkString(b, w)
		}
	}
	return b
}

func (u *user) send(commands ...string) {
	_, err := u.nc.Write(encode(commands...))
	require.NoError(u.t, err)
}

// read returns one reply as text: bulk strings quoted, nil as nil, arrays in brackets.
func (u *user) read() string {
	line, err := u.in.ReadString('\n')
	if err != nil {
		return err.Error()
	}
	line = strings.TrimSuffix(line, "\r\n")
	var n int
	_, _ = fmt.Sscan(line[1:], &n) // n is used only for replies that begin with a number
	switch {
	case line == "$-1":
		return "nil"
	case line[0] == '$':
		data := make([]byte, n+2)
		_, err := io.ReadFull(u.in, data)
		require.NoError(u.t, err)
		return fmt.Sprintf("%q", data[:n])
	case line[0] == '*':
		var items []string
		for range n {
			items = append(items, u.read())
		}
		return fmt.Sprint(items)
	}
	return line
}

// ask sends commands in a single write and returns their replies.
func (u *user) ask(commands ...string) []string {
	u.send(commands...)
	var replies []string
	for range commands {
		replies = append(replies, u.read())
	}
	return replies
}

func TestCommands(t *testing.T) {
	_, addr := serve(t, gateway.Config{Doer: newAlone(t), Status: func() [][2]string { return [][2]string{{"view", "7"}} }})
	u := dial(t, addr)
	for _, c := range []struct{ command, want string }{
		{"PING", "+PONG"},
		{"ping hello", `"hello"`},
		{"PING a b", "-ERR wrong number of arguments for 'ping' command"},
		{"ECHO hello", `"hello"`},
		{"ECHO", "-ERR wrong number of arguments for 'echo' command"},
		{"SELECT 0", "+OK"},
		{"SELECT 1", "-ERR DB index is out of range"},
		{"SET a 1", "+OK"},
		{"sEt a 2", "+OK"},
		{"SET a 2 NX", "-ERR syntax error: SET options are not supported"},
		{"SET a", "-ERR wrong number of arguments for 'set' command"},
		{"GET a", `"2"`},
		{"GET none", "nil"},
		{"GET", "-ERR wrong number of arguments for 'get' command"},
		{"INCR a", ":3"},
		{"INCR n", ":1"},
		{"SET a word", "+OK"},
		{"INCR a", "-ERR value is not an integer or out of range"},
		{"INCRBY n 41", ":42"},
		{"DECR n", ":41"},
		{"DECRBY n 40", ":1"},
		{"DECRBY n", "-ERR wrong number of arguments for 'decrby' command"},
		{"EXISTS a n a none", ":3"},
		{"DEL a n none", ":2"},
		{"CONFIG GET save", `["save" ""]`},
		{"CONFIG GET appendonly none SAVE", `["appendonly" "no" "SAVE" ""]`},
		{"CONFIG GET none", "[]"},
		{"CONFIG SET save x", "-ERR only CONFIG GET is supported"},
		{"COMMAND DOCS", "[]"},
		{"COMMAND", "[]"},
		{"CLIENT SETINFO LIB-NAME x", "+OK"},
		{"CLIENT SETNAME x", "+OK"},
		{"CLIENT ID", ":1"},
		{"CLIENT KILL x", "-ERR only CLIENT SETINFO, SETNAME and ID are supported"},
		{"AUTH secret", "-ERR AUTH called without any password configured: this gateway does not support authentication"},
		{"FLUSHALL", "-ERR unknown command 'flushall'"},
		{"X\r\n" + strings.Repeat("y", 100), "-ERR unknown command 'x  " + strings.Repeat("y", 61) + "'"},
		{"GET " + strings.Repeat("k", kv.KeyBytesMax+1), "-ERR kv: key or value too long: argument 1 of get has 1025 bytes, the limit is 1024"},
		{"SET a " + strings.Repeat("v", kv.ValueBytesMax+1), "-ERR kv: key or value too long: argument 2 of set has 32769 bytes, the limit is 32768"},
		{"DEL" + strings.Repeat(" "+strings.Repeat("k", kv.KeyBytesMax), 64), "-ERR kv: operation full: 65666 bytes, the limit is 65536"},
	} {
		require.Equal(t, []string{c.want}, u.ask(c.command), "%.60q", c.command)
	}
	info := u.ask("INFO")[0]
	for _, line := range []string{"connected_clients:1", "maxclients:256", "total_commands_processed:13", "total_operations:13", "failed_operations:0", "# Cluster", "view:7"} {
		require.Contains(t, info, line+`\r\n`)
	}
	require.Equal(t, []string{"+OK", "EOF"}, u.ask("QUIT", "GET a"))
}

func TestConfig(t *testing.T) {
	for _, cfg := range []gateway.Config{{}, {Doer: nonsense(""), Timeout: -1}, {Doer: nonsense(""), ConnsMax: -1}, {Doer: nonsense(""), ConnsMax: 1 << 20}} {
		_, err := gateway.Serve(nil, cfg)
		require.ErrorIs(t, err, gateway.ErrConfig)
	}
}
