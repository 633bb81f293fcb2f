package cli

import (
	"context"
	"errors"
	"flag"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// closer is an application without state that counts how often it is closed.
type closer struct {
	closed int
	err    error
}

func (*closer) Execute(b *pbft.Block) [][]byte { return make([][]byte, len(b.Ops)) }
func (*closer) Digest() pbft.Digest            { return pbft.Digest{} }
func (*closer) Snapshot(io.Writer) error       { return nil }
func (*closer) Restore(io.Reader) error        { return nil }
func (c *closer) Close() error                 { c.closed++; return c.err }

// used is a durable application that is not empty.
type used struct{ closer }

func (*used) Applied() (message.Seq, error)    { return 7, nil }
func (*used) Meta(message.Seq) ([]byte, error) { return nil, nil }
func (*used) Forget(message.Seq) error         { return nil }

// runOnce runs a program, and stops its replica as soon as that has started.
func runOnce(t *testing.T, cfg pbft.Config, opening error, line string) (status int, output string) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p := Program{Open: func(string) (pbft.Config, error) { return cfg, opening }}
	p.Started = append(p.Started, func(*pbft.Replica, pbft.Application) { cancel() })
	cfg.Logger = slog.New(slog.DiscardHandler)
	var out strings.Builder
	root := p.Command("app", new(flag.FlagSet))
	root.SetOut(&out)
	root.SetErr(&out)
	return Run(ctx, root, strings.Fields(line)), out.String()
}

func TestApplicationIsClosedOnce(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	broken := errors.New("broken")
	for _, c := range []struct {
		line, says       string
		cfg              pbft.Config
		opening, closing error
		status, closed   int
	}{
		{line: "--dev=d", says: "replica closed", closed: 1},
		{line: "--dev=d", closing: broken, says: "close the application: broken", status: ExitFailed, closed: 1},
		{line: "--dev=d --app-dir a", opening: broken, says: "open the application in a: broken", status: ExitFailed},
		{line: "--dev=d --learn", says: "without --learn", status: ExitFailed, closed: 1},
		{line: "--dev=d", cfg: pbft.Config{Bootstrap: true}, says: "leave them empty", status: ExitFailed, closed: 1},
		{line: "--dev=d --check", says: "log.app"},
		{line: "--dev=d --bootstrap --learn", says: "not both", status: ExitUsage},
		{line: "--dev=.", says: "not a cluster of one replica", status: ExitUsage},
		{line: "log verify d/replica0", says: "intact"},
		{line: "--config d/replica0/node.toml", says: "replica closed", closed: 1},
		{line: "nod", says: "unknown command", status: ExitUsage},
	} {
		app := &closer{err: c.closing}
		c.cfg.Application = app
		status, out := runOnce(t, c.cfg, c.opening, c.line)
		require.Contains(t, out, c.says, c.line)
		require.Equal(t, c.status, status, out)
		require.Equal(t, c.closed, app.closed, out)
	}
}

func TestSignerOfTheProgram(t *testing.T) {
	t.Chdir(t.TempDir())
	file, err := DevelopmentCluster("d", new(nodeFlags).writeDevelopmentCluster)
	require.NoError(t, err)
	key, err := crypto.LoadKey("d/replica0/key.pem")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, []byte("genesis = '../genesis.toml'\nself = 0\nlog = 'log'\nallow_fewer = true\n"), 0o600))
	status, out := runOnce(t, pbft.Config{Application: &closer{}}, nil, "--dev=d")
	require.Equal(t, ExitUsage, status, out)
	status, out = runOnce(t, pbft.Config{Application: &closer{}, Key: key}, nil, "--dev=d")
	require.Zero(t, status, out)
}

func TestInstances(t *testing.T) {
	var next pbft.Application
	var opened string
	a := application{dir: filepath.Join(t.TempDir(), "app"), open: func(dir string) (pbft.Config, error) {
		require.DirExists(t, dir)
		opened = dir
		return pbft.Config{Application: next}, nil
	}}
	defer a.unlock()
	old, live, spare, shared := &closer{}, &closer{}, &closer{}, &used{}
	next = old
	_, err := a.reopen(nil)
	require.NoError(t, err)
	next = live
	cfg, err := a.reopen(nil)
	require.NoError(t, err)

	_, err = (&application{dir: a.dir, open: a.open}).reopen(nil)
	require.True(t, Transient(err), "a second process must wait: %v", err)

	require.NoError(t, os.MkdirAll(a.dir+".scratch/left by a killed process", 0o700))
	next = spare
	s, err := cfg.Scratch()
	require.NoError(t, err)
	require.NotEqual(t, a.dir, opened)
	require.NoError(t, closeInstance(s))
	for _, next = range []pbft.Application{live, shared, nil} {
		_, err = cfg.Scratch()
		require.ErrorIs(t, err, errShared)
	}
	require.NoError(t, os.Remove(a.dir+".scratch"), "no copy may be left")
	require.Equal(t, []int{1, 0, 1, 1}, []int{old.closed, live.closed, spare.closed, shared.closed})
}

// global is an application whose instances share their state.
type global struct {
	closer

	state *pbft.Digest
}

func (g *global) Digest() pbft.Digest { return *g.state }

func TestScratchCannotOverwriteSharedMemory(t *testing.T) {
	state := pbft.Digest{1}
	a := application{open: func(string) (pbft.Config, error) { return pbft.Config{Application: &global{state: &state}}, nil }}
	a.dir = filepath.Join(t.TempDir(), "app")
	defer a.unlock()
	cfg, err := a.reopen(nil)
	require.NoError(t, err)
	_, err = cfg.Scratch()
	require.NoError(t, err)

	state[0]++
	_, err = cfg.Scratch()
	require.ErrorIs(t, err, errShared)
}

type verifier struct{ closer }

func (*verifier) VerifySnapshot(io.Reader) (pbft.Digest, error) { return pbft.Digest{}, nil }

func TestVerifierGetsNoScratch(t *testing.T) {
	a := application{open: func(string) (pbft.Config, error) { return pbft.Config{Application: new(verifier)}, nil }}
	a.dir = filepath.Join(t.TempDir(), "app")
	defer a.unlock()
	cfg, err := a.reopen(nil)
	require.NoError(t, err)
	require.Nil(t, cfg.Scratch)
}

// hung is an application whose Close waits for a channel.
type hung struct {
	closer

	release chan error
}

func (h *hung) Close() error { return <-h.release }

func TestFailedApplicationCannotPreventTheExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := &hung{release: make(chan error)}
		defer close(app.release)
		require.ErrorContains(t, (&application{current: app}).closeAfter(pbft.ErrApplication), "did not return")
		_, err := (&application{current: app}).reopen(errors.Join(pbft.ErrStateFetched, pbft.ErrApplication))
		require.ErrorContains(t, err, "did not return")
	})
}

func TestDevelopmentClusterKeepsItsInitialData(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("a", []byte("alice"), 0o600))
	require.NoError(t, os.WriteFile("b", []byte("bob"), 0o600))
	for _, step := range [][2]string{
		{"--dev --initial-data a", "for development"},
		{"--dev", "for development"},
		{"--dev --initial-data b", "founded with other initial data"},
		{"--config twothirds-dev/replica0/node.toml --initial-data a", "needs --dev"},
	} {
		_, output := runOnce(t, pbft.Config{Application: new(closer)}, nil, step[0])
		require.Contains(t, output, step[1], step[0])
	}
}
