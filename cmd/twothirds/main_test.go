package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// asProgram is the environment variable that makes the test binary act as the twothirds program. Tests start it as a
// process.
const asProgram = "TWOTHIRDS_TEST_PROGRAM"

// sharedDir holds what several tests use, or is "". TestMain removes it.
var sharedDir string

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
		return
	}
	_ = os.Setenv(asProgram, "1") // for the processes that tests start
	m.Run()
	_ = os.RemoveAll(sharedDir)
}

// program runs the program and returns its output and exit code.
func program(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	exe, err := os.Executable()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, exe, args...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err = cmd.Run()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// says runs the program, and checks its exit code and parts of its output.
func says(t *testing.T, code int, args string, want ...string) {
	t.Helper()
	out, errs, got := program(t, strings.Fields(args)...)
	require.Equal(t, code, got, "%s\n%s%s", args, out, errs)
	for _, w := range want {
		require.Contains(t, out+errs, w, args)
	}
}

// piped runs the program with an input, checks its exit code, and returns both outputs.
func piped(t *testing.T, code int, input, args string) (stdout, stderr string) {
	t.Helper()
	exe, err := os.Executable()
	require.NoError(t, err)
	var out, errs strings.Builder
	cmd := exec.CommandContext(t.Context(), exe, strings.Fields(args)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &errs
	err = cmd.Run()
	require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s: %v\n%s", args, err, &errs)
	require.NoFileExists(t, cli.Dash)
	return out.String(), errs.String()
}

// The tests of the demo ask for the shortest run, because the demo must itself wait for what it is to show.
func TestDemoProvesEquivocation(t *testing.T) {
	longtest.Slow(t)
	out, errs, code := program(t, "demo", "--for", "1s", "--json")
	require.Zero(t, code, "%s\n%s", out, errs)
	var o outcome
	require.NoError(t, json.Unmarshal([]byte(out), &o))
	require.Positive(t, o.Operations)
	require.Positive(t, o.Evidence)
	require.Equal(t, []int{0}, o.Culprits)
	require.Positive(t, o.View, "the Byzantine replica was the primary of view 0")
	require.NotEmpty(t, o.State)
}

func TestDemoSurvivesTheDeathOfItsPrimary(t *testing.T) {
	longtest.Slow(t)
	out, errs, code := program(t, "demo", "--for", "1s", "--kill", "primary", "--json")
	require.Zero(t, code, "%s\n%s", out, errs)
	var o outcome
	require.NoError(t, json.Unmarshal([]byte(out), &o))
	require.Positive(t, o.Killed, "the killed primary is not the Byzantine replica")
	require.GreaterOrEqual(t, o.View, uint64(2))
}

// The final comparison of states omits the Byzantine replica, so it does not wait for this restart.
func TestDemoWaitsForTheRestart(t *testing.T) {
	longtest.Slow(t)
	t.Setenv("TMPDIR", t.TempDir())
	out, errs, code := program(t, "demo", "--for", "1s", "--kill", "0", "--keep", "--json")
	require.Zero(t, code, "%s\n%s", out, errs)
	var o outcome
	require.NoError(t, json.Unmarshal([]byte(out), &o))
	output, err := os.ReadFile(filepath.Join(o.Folder, "net", "replica0", "output.log"))
	require.NoError(t, err)
	require.Equal(t, 2, strings.Count(string(output), "because --liar is set"), "each start logs this warning:\n%s", output)
}

// start starts a cluster of processes for a test.
func start(t *testing.T, c *testCluster) *testCluster {
	t.Helper()
	c.dir = t.TempDir()
	t.Cleanup(c.stop)
	require.NoError(t, c.start(t.Context()))
	return c
}

// tool returns the path of a program that CI installs. Outside CI, a missing program skips the test.
func tool(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil && os.Getenv("CI") == "" {
		t.Skipf("%s is not installed; .ci/install names its package", name)
	}
	require.NoError(t, err)
	return path
}

// Redis tools use a cluster of four processes through the gateway while one replica is suspended for more than three
// windows. No command fails, and the replica catches up after it continues.
func TestRedisBenchmarkWhileAReplicaIsStopped(t *testing.T) {
	longtest.Only(t)
	bench, cli := tool(t, "redis-benchmark"), tool(t, "redis-cli")
	c := start(t, &testCluster{replicas: 4, interval: 16})
	_, port, _ := strings.Cut(c.redis, ":")
	before, err := c.status(t.Context(), 3)
	require.NoError(t, err)
	require.NoError(t, c.procs[3].Pause())

	const window = 2 * 16 // L = 2K (spec M5)
	ahead := before
	for ahead.Decided <= before.Decided+3*window { // how many blocks the commands take depends on the machine
		out, err := exec.CommandContext(t.Context(), bench, "-p", port, "-t", "set,get,incr", "-P", "16", "-c", "50", "-n", "20000", "-r", "1000", "-q").CombinedOutput()
		require.NoError(t, err, "%s", out)
		t.Logf("redis-benchmark with one replica stopped:\n%s", out)
		require.NotContains(t, strings.ToLower(string(out)), "error")
		require.Equal(t, 3, strings.Count(string(out), "requests per second"), "%s", out)
		ahead, err = c.status(t.Context(), 0)
		require.NoError(t, err)
	}
	require.NoError(t, c.procs[3].Resume())

	counted, err := exec.CommandContext(t.Context(), cli, "-p", port, "incr", "after").CombinedOutput()
	require.NoError(t, err)
	require.Equal(t, "1", strings.TrimSpace(string(counted)))
	reports, err := c.settle(t.Context(), time.Minute)
	require.NoError(t, err)
	require.Len(t, reports, 4)
	require.GreaterOrEqual(t, reports[3].Executed, ahead.Decided)
}

// Error messages for common mistakes say what is wrong and what to do.
func TestErrorsTellWhatToDo(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	net := filepath.Join(dir, "net")
	base, err := freePorts(9)
	require.NoError(t, err)
	ports := []string{"--port", strconv.Itoa(base), "--admin-port", strconv.Itoa(base + 4), "--redis-port", strconv.Itoa(base + 8)}
	out, _, code := program(t, append([]string{"testnet", "--out", net}, ports...)...)
	require.Zero(t, code)
	require.Contains(t, out, "wrote 4 replicas")
	node := filepath.Join(net, "replica0", "node.toml")
	text, err := os.ReadFile(node)
	require.NoError(t, err)
	require.Contains(t, string(text), "# maximum number of undecided blocks in flight; 0 = default\nwindow = 0\n")
	edit := func(file, from, to string) string {
		b, err := os.ReadFile(filepath.Join(net, file))
		require.NoError(t, err)
		require.Contains(t, string(b), from)
		path := filepath.Join(net, filepath.Dir(file), "edited.toml")
		require.NoError(t, os.WriteFile(path, bytes.Replace(b, []byte(from), []byte(to), 1), 0o600))
		return path
	}
	open := filepath.Join(net, "replica1", "key.pem")

	for _, tc := range []struct {
		name  string
		setup func()
		args  []string
		want  []string
	}{
		{"no command", nil, []string{"dance"}, []string{"unknown command", "--help"}},
		{"three replicas", nil, []string{"testnet", "--replicas", "3", "--out", filepath.Join(dir, "x")}, []string{"cannot tolerate a fault", "at least 4"}},
		{"folder exists", nil, []string{"testnet", "--out", net}, []string{"exists", "another directory"}},
		{"no config", nil, []string{"node", "--config", filepath.Join(dir, "none.toml")}, []string{"does not exist", "testnet"}},
		{"unknown key", nil, []string{"node", "--config", edit("replica0/node.toml", "self =", "colour = \"red\"\nself =")}, []string{`unknown key "colour"`}},
		{"lost log", func() { require.NoError(t, os.RemoveAll(filepath.Join(net, "replica0", "log"))) }, []string{"node", "--config", node}, []string{"--bootstrap", "If the log is lost", "--learn"}},
		{"learn with its log", nil, []string{"node", "--learn", "--config", filepath.Join(net, "replica1", "node.toml")}, []string{"without --learn"}},
		{"admin address without a host", nil, []string{"node", "--bootstrap", "--config", edit("replica3/node.toml", "admin = \"127.0.0.1", "admin = \"")}, []string{"missing host", "0.0.0.0:"}},
		{"key of another replica", nil, []string{"node", "--bootstrap", "--config", edit("replica2/node.toml", "self = 2", "self = 0")}, []string{"self is 0", "belongs to replica 2"}},
		{"an address without a port", nil, []string{"node", "--bootstrap", "--config", edit("replica1/node.toml", "listen = \"\"", "listen = \"127.0.0.1\"")}, []string{"edited.toml, line 7", "listen", "missing port"}},
		{"key readable", func() { require.NoError(t, os.Chmod(open, 0o644)) }, []string{"node", "--bootstrap", "--config", filepath.Join(net, "replica1", "node.toml")}, []string{"chmod", "key.pem"}},
		{"key missing", func() { require.NoError(t, os.Remove(open)) }, []string{"node", "--bootstrap", "--config", filepath.Join(net, "replica1", "node.toml")}, []string{"does not exist", "restore the file"}},
		{"unknown behaviour", nil, []string{"node", "--liar", "nice", "--config", node}, []string{"nice", "list behaviours"}},
		{"bad seeds", nil, []string{"simulate", "--seeds", "9..1"}, []string{"A..B"}},
		{"bad victim", nil, []string{"demo", "--kill", "9"}, []string{"--kill"}},
		{"unknown behaviour in the demo", nil, []string{"demo", "--liar", "nice"}, []string{"--liar \"nice\"", "list behaviours"}},
		{"unknown flag", nil, []string{"bench", "--clinets", "4"}, []string{"--clinets", "twothirds bench --help"}},
		{"bad class", nil, []string{"bench", "--class", "D"}, []string{"A (multi-process), B (single-process) or C (simulated)"}},
		{"no place for results", nil, []string{"bench", "--out", node}, []string{node}},
		{"a gateway's config", nil, []string{"node", "--bootstrap", "--config", filepath.Join(net, "gateway", "gateway.toml")}, []string{`unknown key "timeout"`, "is a replica's node.toml"}},
		{"ports that overlap", nil, []string{"testnet", "--replicas", "101", "--out", filepath.Join(dir, "x")}, []string{"--port", "--admin-port"}},
		{"no interval", nil, []string{"testnet", "--interval", "0", "--out", filepath.Join(dir, "x")}, []string{"--interval"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if tc.setup != nil {
				tc.setup()
			}
			_, errs, code := program(t, tc.args...)
			require.NotZero(t, code)
			for _, w := range tc.want {
				require.Contains(t, errs, w)
			}
		})
	}
}

// A node reports a log that is in use, a second bootstrap, and a log that belongs to another cluster.
func TestErrorsOfAUsedReplica(t *testing.T) {
	longtest.Slow(t)
	c := start(t, &testCluster{replicas: 4, interval: 128})
	node := filepath.Join(c.conf.out, "replica0", "node.toml")
	_, errs, code := program(t, "node", "--config", node)
	require.NotZero(t, code)
	require.Contains(t, errs, "in use")
	require.Contains(t, errs, "already running")

	c.kill(0)
	_, errs, code = program(t, "node", "--config", node, "--bootstrap")
	require.NotZero(t, code)
	require.Contains(t, errs, "without --bootstrap")

	b, err := os.ReadFile(filepath.Join(c.conf.out, "genesis.toml"))
	require.NoError(t, err)
	other := bytes.Replace(b, []byte("interval = 128"), []byte("interval = 64"), 1)
	require.NotEqual(t, b, other)
	require.NoError(t, os.WriteFile(filepath.Join(c.conf.out, "genesis.toml"), other, 0o600))
	_, errs, code = program(t, "node", "--config", node)
	require.NotZero(t, code)
	require.Contains(t, errs, "another cluster")
}

func TestSimulate(t *testing.T) {
	longtest.Slow(t)
	out, errs, code := program(t, "simulate", "--seeds", "1..10", "--twice", "5")
	require.Zero(t, code, "%s\n%s", out, errs)
	require.Contains(t, out, "10 runs")
	require.Regexp(t, `\d with a view change`, out)
	out, _, code = program(t, "simulate", "--seeds", "1..5", "--json")
	require.Zero(t, code)
	require.True(t, json.Valid([]byte(out)))
	once, _, _ := program(t, "replay", "7", "--quiet")
	again, _, _ := program(t, "replay", "7", "--quiet")
	require.Equal(t, once, again)
	require.Contains(t, once, "trace hash")
}

// An interrupted search reports its progress and says that it is incomplete. The context stands in for SIGINT.
func TestExhaustInterrupted(t *testing.T) {
	longtest.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	var out bytes.Buffer
	cmd := exhaustCommand()
	cmd.SetOut(&out)
	cmd.SetArgs([]string{"--slots", "3,3", "--crashes", "1"})
	err := cmd.ExecuteContext(ctx)
	var e *cli.ExitError
	require.ErrorAs(t, err, &e)
	require.Equal(t, cli.ExitInterrupted, e.Code)
	require.Regexp(t, `^bounded by an interrupt: [1-9]\d* states`, out.String())
}

// An interrupted demo reports no failure, because it has checked nothing.
func TestDemoInterrupted(t *testing.T) {
	longtest.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	var out bytes.Buffer
	cmd := demoCommand()
	cmd.SilenceUsage = true
	cmd.SetOut(&out)
	cmd.SetArgs([]string{"--for", "1m"})
	err := cmd.ExecuteContext(ctx)
	var e *cli.ExitError
	require.ErrorAs(t, err, &e)
	require.Equal(t, cli.ExitInterrupted, e.Code)
	require.Empty(t, out.String())
}

func TestVersion(t *testing.T) {
	out, _, code := program(t, "version")
	require.Zero(t, code)
	require.Contains(t, out, "protocol 1")

	flag, errs, code := program(t, "--version")
	require.Zero(t, code, errs)
	require.Equal(t, out, flag)
}

func TestHelpGroupsTheCommands(t *testing.T) {
	require.Regexp(t, `(?s)Operating.*  node .*Testing.*  simulate .*Benchmarking.*  bench `, rootCommand().UsageString())
	require.True(t, rootCommand().AllChildCommandsHaveGroup())
}
