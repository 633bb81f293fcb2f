package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// patience bounds every wait.
const patience = 2 * time.Minute

// output is a buffer that may be read while it is written.
type output struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}

func (o *output) await(t *testing.T, text string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) { assert.Contains(c, o.String(), text) }, patience, 10*time.Millisecond)
}

// execute runs a command line to its end, and returns its exit code and all its output.
func execute(t *testing.T, line string) (int, string) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var out output
	return run(ctx, strings.Fields(line), &out, &out), out.String()
}

func succeed(t *testing.T, line string) string {
	t.Helper()
	code, out := execute(t, line)
	require.Zero(t, code, out)
	return out
}

// server is a command that runs until it is interrupted.
type server struct {
	output
	interrupt func() (code int)
}

func background(t *testing.T, line string) *server {
	ctx, cancel := context.WithCancel(context.Background())
	s, done := new(server), make(chan int, 1)
	go func() { done <- run(ctx, strings.Fields(line), s, s) }()
	s.interrupt = sync.OnceValue(func() int { cancel(); return <-done })
	t.Cleanup(func() {
		s.interrupt()
		if t.Failed() {
			t.Logf("%s\n%s", line, s)
		}
	})
	return s
}

// freePorts returns the first of n consecutive ports.
func freePorts(t *testing.T, n int) int {
	ports, err := loopback.Listen(n)
	require.NoError(t, err)
	defer ports.Close()
	return ports[0].Addr().(*net.TCPAddr).Port
}

// newNet creates a cluster of up to five replicas in the directory net, and returns the commands that testnet prints.
func newNet(t *testing.T, flags string) (commands []string) {
	port := freePorts(t, 15)
	out := succeed(t, fmt.Sprintf("testnet --out net --port %d --admin-port %d --rpc-port %d %s", port, port+5, port+10, flags))
	for line := range strings.Lines(out) {
		if command, ok := strings.CutPrefix(line, "  twothirds-abci "); ok {
			commands = append(commands, strings.TrimSpace(command))
		}
	}
	return commands
}

func writeFile(t *testing.T, path, text string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func readFile(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func TestMistakes(t *testing.T) {
	t.Chdir(t.TempDir())
	newNet(t, "--keep 1MiB")
	genesis := readFile(t, "net/genesis.json")
	writeFile(t, "app/genesis.json", genesis)
	writeFile(t, "app/config.toml", "[mempool]\ntype = \"app\"\n")
	writeFile(t, "votes.json", strings.Replace(genesis, `"vote_extensions_enable_height": "0"`, `"vote_extensions_enable_height": "7"`, 1))
	writeFile(t, "comma.json", strings.Replace(genesis, `"net",`, `"net"`, 1))
	const node = "node --config net/replica0/node.toml --genesis net/genesis.json --app kvstore --snapshot-interval 10 "
	gateway := "gateway --listen " + local(freePorts(t, 1)) + " --genesis net/genesis.toml "
	for line, want := range map[string]string{
		"node":                                          `"app", "config", "genesis" not set`,
		node + "--config none.toml":                     "run 'twothirds-abci testnet",
		node + "--genesis none.json":                    "name CometBFT's genesis.json",
		node + "--genesis app/genesis.json":             "an application-side mempool is not supported",
		node + "--genesis votes.json":                   "vote_extensions_enable_height is 7",
		node + "--genesis net/genesis.toml":             "is the engine's genesis; name CometBFT's genesis.json",
		node + "--genesis comma.json":                   "comma.json, line 5: not a JSON object",
		"node --dev=net":                                "is not a cluster of one replica",
		"node --dev=x --genesis votes.json":             "[dev genesis] were all set",
		"testnet --out x --replicas 0":                  "or 1 for development",
		"start":                                         "Did you mean this?\n\tnode",
		node + "--app kvstor":                           `--app "kvstor": expected`,
		node + "--app grpc://127.0.0.1:1":               "gRPC is not supported",
		node + "--snapshot-interval 0":                  "pass --snapshot-interval",
		node + "--mempool-txs -1":                       "--mempool-txs is -1",
		node + "--log-level loud":                       `--log-level "loud"`,
		node + "--log-format xml":                       `--log-format "xml"`,
		node + "--bootstrap --learn":                    "[bootstrap learn] were all set",
		"testnet --out net":                             "does not exist yet",
		"testnet --out x --replicas 3":                  "use at least 4",
		"testnet --out x --spares -1":                   "must not be negative",
		"testnet --out x --port 7701":                   "overlap",
		"testnet --out x --rpc-port 65533":              "not within 1 to 65535",
		"testnet --out x --keep much":                   `--keep "much"`,
		"testnet --out x --interval 0":                  "--interval is 0",
		"testnet --out x --power 1,2":                   "a positive number for each",
		"testnet --out x --power 0":                     "a positive number for each",
		"testnet --out x --genesis votes.json":          "--validator-key",
		"key none.pem":                                  "name a key.pem",
		gateway + "--replicas a":                        "expected ID=HOST:PORT",
		gateway + "--replicas 0=a,0=b":                  "replica 0 twice",
		gateway + "--replicas 0=a --genesis votes.json": "needs the cluster's genesis.toml",
	} {
		code, out := execute(t, line)
		assert.Equal(t, cli.ExitUsage, code, line)
		assert.Contains(t, out, want, line)
	}
	assert.NoDirExists(t, "x")
}

// The flags take precedence over node.toml, SIGHUP reloads it, and the engine's advice names flags.
func TestNode(t *testing.T) {
	t.Chdir(t.TempDir())
	commands := newNet(t, "--spares 1")
	const file = "net/replica0/node.toml"
	writeFile(t, file, readFile(t, file)+"log_format = \"json\"\nlog_level = \"error\"\n")
	node := background(t, commands[0]+" --app persistent_kvstore --log-level info")
	node.await(t, `"msg":"replica started"`)
	writeFile(t, file, readFile(t, file)+"max_clients = 777\n")
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // a late signal must not end the test
	self, err := os.FindProcess(os.Getpid())
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		return self.Signal(syscall.SIGHUP) == nil && strings.Contains(node.String(), `"max_clients":777`)
	}, patience, 50*time.Millisecond)

	code, out := execute(t, commands[0]+" --app persistent_kvstore")
	assert.Equal(t, cli.ExitTransient, code)
	assert.Regexp(t, `^\{.*"msg":"exiting".*already running"\}\n$`, out)
	assert.Zero(t, node.interrupt())

	require.NoError(t, os.RemoveAll("net/replica1/log"))
	code, out = execute(t, commands[1])
	assert.Equal(t, cli.ExitFailed, code)
	assert.Regexp(t, `(?s)with --bootstrap\. Never use --bootstrap .* with --learn\.`, out)

	waiting := background(t, commands[2]+" --app tcp://"+local(freePorts(t, 1)))
	waiting.await(t, "waiting for the application")
	assert.Zero(t, waiting.interrupt(), "an interrupted start is no failure")
}

func TestDemo(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	line := fmt.Sprintf("demo --for 1h --port %d", freePorts(t, demoPorts))
	demo := background(t, line)
	demo.await(t, "curl")
	assert.Regexp(t, `(?s)committed name=ada.*Stopped replica 0.*read name: ada.*committed city=london.*read city: london`, demo.String())

	code, out := execute(t, line)
	assert.Equal(t, cli.ExitTransient, code)
	assert.Contains(t, out, "free ports as --port")

	assert.Zero(t, demo.interrupt())
	left, err := os.ReadDir(temp)
	require.NoError(t, err)
	assert.Empty(t, left)
}

func TestVersion(t *testing.T) {
	assert.Regexp(t, `^twothirds-abci \S.*, protocol \d+, ABCI 2\.\S+, go1\.`, succeed(t, "version"))
	assert.Equal(t, succeed(t, "version"), succeed(t, "--version"))
}

func TestUnusablePathsAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, line := range []string{"key", "testnet --out", "testnet --out net --validator-key", "node --dir", "node --config", "gateway --genesis"} {
		for path, want := range map[string]string{"-": "standard stream", "a\nb": "line break"} {
			var out output
			assert.Equal(t, cli.ExitUsage, run(t.Context(), append(strings.Fields(line), path), &out, &out), line)
			assert.Contains(t, out.String(), want, line)
		}
	}
}

func TestPortInUseIsTransient(t *testing.T) {
	err := fmt.Errorf("serve JSON-RPC: %w", &net.OpError{Op: "listen", Err: syscall.EADDRINUSE})
	assert.Equal(t, &cli.ExitError{Code: cli.ExitTransient, Text: err.Error()}, failed(err))
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := rootCommand()
	root.SetOut(stdout)
	root.SetErr(stderr)
	return cli.Run(ctx, root, args)
}
