package harness

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

func TestClusterUnderFaults(t *testing.T) {
	longtest.Only(t)
	everywhere(t, func(t *testing.T, p Place) {
		ctx, all := t.Context(), []int{0, 1, 2, 3}
		cfg := Config{Place: p, Replicas: 4, Spares: 1, Needs: LinkFaults, Exited: func(id int, why error) { t.Error(id, why) }}
		crash := (*Cluster).Kill
		if checkDisks() == nil {
			cfg.Needs, crash = LinkFaults|DiskFaults, (*Cluster).PowerFail
		}
		c := open(t, cfg)
		require.NoError(t, inParallel(4, func(id int) error { return c.Start(id) }))
		_, err := c.Settle(ctx, all)
		require.NoError(t, err)
		before := write(t, c, all...)

		cut := network.Conditions{Bandwidth: []float64{1e8}}
		for from := range 6 {
			cut.Links = append(cut.Links, nil)
			for to := range 6 {
				cut.Links[from] = append(cut.Links[from], network.Link{Cut: from == 3 || to == 3, Delay: time.Millisecond})
			}
		}
		require.NoError(t, c.SetNetwork(cut))
		require.NotEqual(t, before, write(t, c, 0, 1, 2))
		isolated, err := c.Settle(ctx, []int{3})
		require.NoError(t, err)
		require.Equal(t, before, isolated[0].State)
		require.NoError(t, c.SetNetwork(network.Conditions{}))

		require.NoError(t, crash(c, 3))
		_, err = c.Run(ctx, 3, "log", "verify", "{config}")
		require.NoError(t, err)
		require.NoError(t, c.Wipe(3))
		_, err = c.Run(ctx, 3, "log", "verify", "{config}")
		require.Error(t, err)
		require.NoError(t, c.Start(3, "--learn"))

		added, err := c.Replace(ctx, 3)
		require.NoError(t, err)
		require.NoError(t, c.Pause(2))
		write(t, c, 0, 1, added)
		require.NoError(t, c.Resume(2))
		require.NoError(t, c.Stop(0, 1, 2, added))
		require.NoError(t, c.Close(false))
		requireTraces(t, p.Dir)
	})
}

// write has some replicas execute an operation that changes their state, and returns its digest. The count of requests
// would not do: it lags behind the execution, and includes the members' own.
func write(t *testing.T, c *Cluster, ids ...int) string {
	t.Helper()
	ctx, cancel := bound(t.Context())
	defer cancel()
	caller, err := twothirds.Dial(c.Genesis(), client.Config{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer caller.Close()
	op, _ := kv.Append(nil, kv.Set, []byte("k"), []byte(rand.Text()))
	_, err = caller.Do(ctx, op)
	require.NoError(t, err)
	reports, err := c.Settle(ctx, ids)
	require.NoError(t, err)
	return reports[0].State
}

func TestOnlyCurrentDigestsSettle(t *testing.T) {
	at := func(seq uint64, state string) *setup.Report {
		return &setup.Report{Decided: 9, Executed: 9, StateSeq: seq, State: state}
	}
	require.True(t, settled([]*setup.Report{at(9, "a"), at(9, "a")}))
	require.False(t, settled([]*setup.Report{at(9, "a"), at(9, "b")}))
	require.False(t, settled([]*setup.Report{at(8, "a"), at(8, "a")}))
	require.False(t, settled([]*setup.Report{at(0, ""), at(0, "")}))
}

func TestBypassedRelayIsReported(t *testing.T) {
	longtest.Slow(t)
	c := open(t, Config{Place: Place{Dir: t.TempDir()}, Replicas: 4, Needs: LinkFaults, Exited: func(id int, why error) { t.Error(id, why) }})
	for id := range 2 {
		require.NoError(t, os.Remove(filepath.Join(c.space.home(id), "addresses.toml")))
		require.NoError(t, c.Start(id))
	}
	require.EventuallyWithT(t, func(check *assert.CollectT) {
		err := inParallel(2, func(id int) error { _, err := c.Status(t.Context(), id); return err })
		assert.ErrorContains(check, err, "ignores addresses.toml")
	}, patience, pollEvery)
}

func TestArgumentsArriveAndDataIsKept(t *testing.T) {
	everywhere(t, func(t *testing.T, p Place) {
		exits := make(chan error, 1)
		cfg := script(p, `printf '<%s>' "$@" "$V" >data; echo last words; exit 3`, awkward, "", "-x\n`id`", "{config}")
		cfg.Env, cfg.Exited = []string{"V={id}" + awkward}, func(_ int, why error) { exits <- why }
		if checkDisks() == nil {
			cfg.Needs = DiskFaults
		}
		c := open(t, cfg)
		require.NoError(t, c.Start(0))
		require.EqualError(t, <-exits, "exit status 3\nlast words")
		require.ErrorIs(t, c.Pause(0), ErrNotRunning)

		require.NoError(t, c.Close(true))
		p.Hosts = p.Hosts[:min(1, len(p.Hosts))]
		_, err := Clean(t.Context(), p)
		require.NoError(t, err)

		run := filepath.Base(c.hosts[0].Dir)
		requireTraces(t, p.Dir, run)
		home := filepath.Join(p.Dir, run, "replica0")
		data, err := os.ReadFile(home + "/data")
		require.NoError(t, err)
		require.Equal(t, "<"+awkward+"><><-x\n`id`><"+home+"/node.toml><0"+awkward+">", string(data))
	})
}

func TestDiskFaults(t *testing.T) {
	needDisks(t)
	cfg := script(Place{Dir: awkwardDir(t)}, "")
	cfg.Needs = DiskFaults
	c := open(t, cfg)
	run := func(text string) error { _, err := c.Run(t.Context(), 0, "-c", text); return err }

	require.NoError(t, run("echo a >synced && sync synced . && echo b >unsynced"))
	require.NoError(t, c.PowerFail(0))
	require.NoError(t, run("test -s synced && test -s node.toml && ! test -s unsynced"))

	require.NoError(t, c.FillDisk(0))
	require.ErrorContains(t, run("LC_ALL=C cp synced copy"), "No space left")
	require.NoError(t, c.FreeDisk(0))
	require.NoError(t, run("cp synced copy"))

	require.NoError(t, c.Wipe(0))
	_, err := c.ReadFile(0, "{dir}/synced", 0)
	require.ErrorIs(t, err, fs.ErrNotExist)

	// A run may be killed in the middle of a power failure.
	require.ErrorIs(t, cutPower(c.space.home(0), func() error { return fs.ErrClosed }), fs.ErrClosed)
	require.NoError(t, c.Close(false))
	requireTraces(t, cfg.Place.Dir)
}

// The stranger's file system is one that the test creates, so a broken guard harms nothing else.
func TestOtherFileSystemsAreSafe(t *testing.T) {
	needDisks(t)
	w, err := newWorkspace(awkwardDir(t))
	require.NoError(t, err)
	other := filepath.Join(w.dir, "other")
	require.NoError(t, errors.Join(os.Mkdir(other, 0o700), createDisk(other)))
	t.Cleanup(func() { assert.NoError(t, unmount(other)) })
	inside := filepath.Join(other, "replica0")
	require.NoError(t, errors.Join(os.Mkdir(inside, 0o700), os.Symlink(other, w.home(0))))

	for _, dir := range []string{inside, w.home(0)} {
		require.Error(t, fillDisk(dir))
		require.Error(t, cutPower(dir, func() error { return nil }))
	}
	require.ErrorContains(t, w.close(false), "unmount it first")
	require.NoError(t, os.WriteFile(inside+"/file", []byte("still works"), 0o600))
}

func TestRefusals(t *testing.T) {
	p := Place{Dir: t.TempDir()}
	for needs, advice := range map[Capability]string{PacketLoss: "--namespaces", Adversary: adversaryTag} {
		_, err := Open(t.Context(), Config{Place: p, Replicas: 1, Program: "/bin/sh", Needs: needs})
		require.ErrorIs(t, err, errors.ErrUnsupported)
		require.ErrorContains(t, err, advice)
	}
	requireTraces(t, p.Dir)

	c := open(t, script(p, ""))
	require.ErrorIs(t, c.SetNetwork(network.Conditions{Bandwidth: []float64{1e6}}), errors.ErrUnsupported)
	require.ErrorContains(t, c.Start(1), "no replica 1")

	for _, h := range []string{"", "-v", "-oProxyCommand=x", "me@-v", "-l@a", "ssh://-v", "a b", "a;b", "$(a)", "a\n", "a="} {
		require.Error(t, Place{Hosts: []string{h}}.Validate(), h)
	}
	require.ErrorIs(t, Place{Hosts: []string{"a"}, Agent: p.Dir + "/missing"}.Validate(), fs.ErrNotExist)
	require.NoError(t, Place{Hosts: strings.Fields("a me@a-1.example ::1 a=192.0.2.1 ssh://me@a:2222=2001:db8::1")}.Validate())
}
