package reset_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// member runs a replica with the command line of twothirds.Main. Its application counts the operations.
type member struct {
	t       *testing.T
	dir     string
	flags   []string
	skew    atomic.Int64 // what a faulty machine adds to each count
	replica atomic.Pointer[pbft.Replica]
	ended   context.Context
	stop    func() (output string)

	oldest, newest uint32 // the versions of its rules
}

func (m *member) path(name string) string { return filepath.Join(m.dir, name) }

func (m *member) node() *setup.Node {
	n, err := setup.ReadNode(m.path("node.toml"))
	require.NoError(m.t, err)
	return n
}

func (m *member) open(dir string) (pbft.Config, error) {
	return state.Opener(state.Config{CacheBytes: 1 << 20, OldestVersion: m.oldest, NewestVersion: m.newest, Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
		count, _ := strconv.ParseInt(string(tx.Get("count")), 10, 64)
		tx.Set("count", strconv.AppendInt(nil, count+1+m.skew.Load(), 10))
		return tx.Get("count"), nil
	}})(dir)
}

// run returns the exit status and the output of the program.
func (m *member) run(ctx context.Context, args ...string) (int, string) {
	program := cli.Program{Open: m.open}
	program.Started = append(program.Started, func(r *pbft.Replica, _ pbft.Application) { m.replica.Store(r) })
	root := program.Command("myapp", new(flag.FlagSet))
	var out strings.Builder
	root.SetOut(&out)
	root.SetErr(&out)
	status := cli.Run(ctx, root, args)
	return status, out.String()
}

// start returns once the replica runs or has failed to start.
func (m *member) start() {
	ctx, cancel := context.WithCancel(m.t.Context())
	ended, end := context.WithCancel(context.WithoutCancel(ctx))
	var output string
	m.replica.Store(nil)
	go func() {
		defer end()
		_, output = m.run(ctx, append([]string{"--config", m.path("node.toml"), "--log-level=error"}, m.flags...)...)
	}()
	m.ended = ended
	m.stop = func() string {
		cancel()
		<-ended.Done()
		return output
	}
	m.t.Cleanup(func() { <-ended.Done() })
	await(m.t, func() bool { return m.hasEnded() || m.replica.Load() != nil })
}

func (m *member) hasEnded() bool { return m.ended.Err() != nil }

func (m *member) reset(status int, flags ...string) string {
	got, output := m.run(m.t.Context(), append([]string{"state", "reset", m.path("node.toml")}, flags...)...)
	require.Equal(m.t, status, got, output)
	return output
}

// requireRefusal checks that a reset fails for a reason, and changes no file.
func (m *member) requireRefusal(reason string, flags ...string) {
	before := contents(m.t, m.dir)
	output := m.reset(cli.ExitFailed, append(flags, "--timeout=1s")...)
	m.t.Log(output)
	require.Contains(m.t, output, reason)
	require.Equal(m.t, before, contents(m.t, m.dir))
}

// obey runs the first command in the output of a replica, and returns what that prints.
func (m *member) obey(output string) string {
	command := regexp.MustCompile("`(.*?)`").FindStringSubmatch(output)
	require.NotNil(m.t, command, output)
	status, report := m.run(m.t.Context(), strings.Fields(command[1])[1:]...)
	m.t.Log(output, report)
	require.Zero(m.t, status)
	return report
}

func await(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, time.Minute, 5*time.Millisecond)
}

// writeUntil submits operations through a member, whose replica may stop meanwhile.
func (m *member) writeUntil(done func() bool) {
	m.t.Helper()
	await(m.t, func() bool {
		ctx, cancel := context.WithTimeout(m.t.Context(), time.Second)
		defer cancel()
		_, _ = m.replica.Load().Submit(ctx, make([]byte, 1<<10))
		return done()
	})
}

type cluster []*member

// newCluster writes the files of four members. If compacted is set, their logs lack the first blocks.
func newCluster(t *testing.T, compacted bool) cluster {
	c := writeCluster(t, compacted)
	if compacted {
		c.compact(t)
	}
	return c
}

// writeCluster writes the files of four members that have never run.
func writeCluster(t *testing.T, compacts bool) (c cluster) {
	ports, err := loopback.Listen(4)
	require.NoError(t, err)
	net := twothirds.Testnet{Interval: 4, KeepBytes: -1}
	dir := filepath.Join(t.TempDir(), "net")
	for i, port := range ports {
		net.Addresses = append(net.Addresses, port.Addr().String())
		c = append(c, &member{t: t, dir: filepath.Join(dir, fmt.Sprint("replica", i))})
	}
	ports.Close()
	if compacts {
		net.KeepBytes = 16 << 10
	}
	require.NoError(t, net.Write(dir))
	return c
}

// compact runs the cluster with short log segments, which the command line does not offer, until the first ones are gone.
func (c cluster) compact(t *testing.T) {
	for _, m := range c {
		cfg, err := m.open(m.path("log.app"))
		require.NoError(t, err)
		cfg.Logger = slog.New(slog.DiscardHandler)
		cfg.Log, err = wal.Open(m.path("log"), wal.Options{SegmentBytes: 16 << 10})
		require.NoError(t, err)
		r, err := m.node().Start(cfg, setup.Fields)
		require.NoError(t, err)
		m.replica.Store(r)
		m.stop = func() string { return fmt.Sprint(r.Close(), cfg.Application.(*state.Store).Close()) }
	}
	defer c.stop()
	for _, m := range c {
		m.writeUntil(func() bool {
			c.awaitAll(m)
			_, err := os.Stat(m.path("log/0000000000000003.wal"))
			return err != nil && m.replica.Load().Status().Room.First > 32
		})
	}
}

// awaitAll waits until all members have executed what one has.
func (c cluster) awaitAll(m *member) {
	goal := m.replica.Load().Status().Executed
	for _, other := range c {
		await(m.t, func() bool { return other.replica.Load().Status().Executed >= goal })
	}
}

func (c cluster) start() {
	for _, m := range c {
		m.start()
	}
}

func (c cluster) stop() {
	for _, m := range c {
		m.stop()
	}
}

// passCheckpoints writes until the last member has seen two more stable checkpoints.
func (c cluster) passCheckpoints() {
	last := c[len(c)-1]
	goal := c[0].replica.Load().Status().Executed + 8
	c[0].writeUntil(func() bool {
		return last.hasEnded() || min(last.replica.Load().Status().Stable.Seq, last.replica.Load().Status().Executed) >= goal
	})
	if last.hasEnded() {
		require.Fail(last.t, last.stop())
	}
}

// requireVote starts member 3 and stops another one, so that each block and each checkpoint needs its vote.
func (c cluster) requireVote() {
	c[3].start()
	c.passCheckpoints()
	c[2].stop()
	c.passCheckpoints()
}
