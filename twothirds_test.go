package twothirds_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
)

// TestMain runs the tests in a directory with the files of a cluster. It starts replicas 1 to 3, which Example needs.
func TestMain(m *testing.M) {
	if os.Getenv(mainEnv) != "" {
		ExampleMain()
	}
	if dir := os.Getenv(vaultEnv); dir != "" {
		if err := serveVault(dir); err != nil {
			log.Fatal(err)
		}
		return
	}
	dir, err := os.MkdirTemp("", "twothirds-")
	if err == nil {
		err = os.Chdir(dir)
	}
	if err == nil {
		err = setuptest.Write("net", 4)
	}
	var others []*pbft.Replica
	for i := 1; i < 4 && err == nil; i++ {
		var r *pbft.Replica
		r, err = twothirds.Start(fmt.Sprintf("net/replica%d/node.toml", i), pbft.Config{Application: &counter{}})
		others = append(others, r)
	}
	if err != nil {
		log.Fatal(err)
	}
	code := m.Run()
	for _, r := range others {
		_ = r.Close()
	}
	if err := goleak.Find(); err != nil && code == 0 {
		log.Print(err)
		code = 1
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// Start explains a wrong file, a second start, a lost key or log, and settings that must come from the file.
func TestStartErrors(t *testing.T) {
	const file = "other/replica1/node.toml"
	require.NoError(t, setuptest.Write("other", 4))
	t.Cleanup(func() { _ = os.RemoveAll("other") })
	cfg := pbft.Config{Application: &counter{}, Logger: slog.New(slog.DiscardHandler)}
	fails := func(file string, cfg pbft.Config, want ...string) {
		t.Helper()
		for range 2 { // a supervisor tries again
			_, err := twothirds.Start(file, cfg)
			for _, w := range want {
				require.ErrorContains(t, err, w)
			}
		}
	}
	fails("other/replica9/node.toml", cfg, "other/replica9/node.toml in ", "does not exist", "testnet")
	fails("other/replica1", cfg, "is a directory")
	fails("other/genesis.toml", cfg, "is a replica's node.toml")
	fails(file, pbft.Config{Logger: cfg.Logger}, "Application is required")

	replica, err := twothirds.Start(file, cfg)
	require.NoError(t, err)
	fails(file, cfg, file, "in use", "already running")
	require.NoError(t, replica.Close())
	bent := cfg
	bent.Sessions.Sessions = 5
	genesis, _, err := twothirds.ReadGenesis("other/genesis.toml")
	require.NoError(t, err)
	bent.Genesis = genesis
	fails(file, bent, "Genesis comes from "+file)

	key := filepath.Join("other", "replica1", "key.pem")
	require.NoError(t, os.Rename(key, key+".gone"))
	fails(file, cfg, key+" does not exist", "restore the file")
	require.NoError(t, os.Rename(key+".gone", key))
	require.NoError(t, os.RemoveAll("other/replica1/log"))
	fails(file, cfg, "there is no log", "has never run, start it once with Bootstrap", "disk is mounted")
	bent = cfg
	bent.Log = memory.New()
	fails(file, bent, "the log is empty")
	bent.Log, bent.Bootstrap = memory.New(), true
	replica, err = twothirds.Start(file, bent)
	require.NoError(t, err)
	require.NoError(t, replica.Close())
}

// A client may have its own key, but not the key of a member.
func TestDialErrors(t *testing.T) {
	_, err := twothirds.Dial("genesis.toml", client.Config{})
	require.ErrorContains(t, err, "genesis.toml in ")
	member, err := crypto.LoadKey("net/replica0/key.pem")
	require.NoError(t, err)
	_, err = twothirds.Dial("net/genesis.toml", client.Config{Key: member})
	require.ErrorContains(t, err, "Key belongs to replica 0")
	genesis, _, err := twothirds.ReadGenesis("net/genesis.toml")
	require.NoError(t, err)
	_, err = twothirds.Dial("net/genesis.toml", client.Config{Genesis: genesis})
	require.ErrorContains(t, err, "Genesis comes from net/genesis.toml")

	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	c, err := twothirds.Dial("net/genesis.toml", client.Config{Key: key})
	require.NoError(t, err)
	require.NoError(t, c.Close())
}

func TestReload(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	file := filepath.Join(dir, "replica0", "node.toml")
	replica, err := twothirds.Start(file, pbft.Config{Application: &counter{}, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { require.NoError(t, replica.Close()) }()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, append(text, "client_keys = []\n"...), 0o600))
	require.NoError(t, twothirds.Reload(replica))
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	require.Eventually(t, func() bool { return errors.Is(c.Status().Replicas[0].Wrong, transport.ReasonNotAdmitted) }, time.Minute, time.Millisecond)

	require.NoError(t, os.Remove(file))
	require.ErrorContains(t, twothirds.Reload(replica), "does not exist")
	require.ErrorContains(t, twothirds.Reload(nil), "not started by Open, Run or Start")
}

// The list of avoided members comes from node.toml, and a reload replaces or clears it.
func TestReloadOfAvoid(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	file := filepath.Join(dir, "replica0", "node.toml")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	set := func(line string) { require.NoError(t, os.WriteFile(file, []byte(string(text)+line), 0o600)) }
	set("avoid = [2]\n")
	replica, err := twothirds.Start(file, pbft.Config{Application: &counter{}, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { require.NoError(t, replica.Close()) }()
	await := func(want string) {
		require.Eventually(t, func() bool { return fmt.Sprint(replica.Status().Avoided) == want }, time.Minute, time.Millisecond)
	}
	await("[2]")

	set("avoid = [3]\n")
	require.NoError(t, twothirds.Reload(replica))
	await("[3]")

	set("")
	require.NoError(t, twothirds.Reload(replica))
	await("[]")
}

// A client that finds the session table full is told so, and the clients that have sessions keep them.
func TestFullSessionTable(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	genesis := filepath.Join(dir, "genesis.toml")
	text, err := os.ReadFile(genesis)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(genesis, bytes.Replace(text, []byte("sessions = 16384"), []byte("sessions = 1"), 1), 0o600))
	quiet := slog.New(slog.DiscardHandler)
	for i := range 4 {
		cfg := pbft.Config{Application: &counter{}, Logger: quiet, Log: memory.New(), Bootstrap: true}
		replica, err := twothirds.Start(filepath.Join(dir, fmt.Sprintf("replica%d", i), "node.toml"), cfg)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, replica.Close()) })
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var clients [2]*client.Client
	for i := range clients {
		clients[i], err = twothirds.Dial(genesis, client.Config{Logger: quiet})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, clients[i].Close()) })
	}
	for i, want := range []error{nil, client.ErrSessionsFull, nil} {
		_, err := clients[i%2].Do(ctx, []byte("add one"))
		require.Equal(t, want, err)
	}
}

func TestReadNode(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	genesis, members, err := twothirds.ReadGenesis(filepath.Join(dir, "genesis.toml"))
	require.NoError(t, err)
	dir = filepath.Join(dir, "replica2")
	key, err := crypto.LoadKey(filepath.Join(dir, "key.pem"))
	require.NoError(t, err)
	want := &twothirds.Node{
		Self: 2, Key: key, Genesis: genesis, Members: members, Listen: members[key.Public()], Dir: dir, LogDir: filepath.Join(dir, "log"),
		KeepBytes: 1 << 30, GenesisFile: filepath.Join(dir, "..", "genesis.toml"),
	}
	file := filepath.Join(dir, "node.toml")
	node, err := twothirds.ReadNode(file)
	require.NoError(t, err)
	require.Equal(t, want, node)

	// Without self, the key decides which replica this is. The log need not exist.
	text := "genesis = '../genesis.toml'\nkey = 'key.pem'\nlog = 'data'\nlisten = '127.0.0.1:7002'\nadmin = '127.0.0.1:7702'\n"
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	want.Listen, want.Admin, want.LogDir, want.KeepBytes = "127.0.0.1:7002", "127.0.0.1:7702", filepath.Join(dir, "data"), 0
	node, err = twothirds.ReadNode(file)
	require.NoError(t, err)
	require.Equal(t, want, node)

	require.NoError(t, os.WriteFile(file, []byte(text+"self = 1\n"), 0o600))
	node, err = twothirds.ReadNode(file)
	require.ErrorContains(t, err, file)
	require.Nil(t, node)
}

// A replica that is no member yet waits only at an explicit first start, and only until its context ends.
func TestStartWaitsToJoin(t *testing.T) {
	key, err := setup.NewKey("joiner")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll("joiner") })
	const file, text = "joiner/node.toml", "genesis = '../net/genesis.toml'\nkey = 'key.pem'\nlog = 'log'\n"
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	_, err = twothirds.ReadNode(file)
	require.ErrorContains(t, err, "set join")

	member, err := twothirds.ReadNode("net/replica1/node.toml")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, fmt.Appendf([]byte(text), "join = %q", member.Listen), 0o600))
	node, err := twothirds.ReadNode(file)
	require.NoError(t, err)
	require.True(t, node.Joining)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	log := &cancelAt{text: "the cluster is in epoch 0", cancel: cancel}
	cfg := pbft.Config{Application: &counter{}, Context: ctx, Logger: slog.New(slog.NewTextHandler(log, nil))}
	_, err = twothirds.Start(file, cfg)
	require.ErrorContains(t, err, "start it once with Bootstrap")
	cfg.Bootstrap = true
	_, err = twothirds.Start(file, cfg)
	require.ErrorIs(t, err, context.Canceled)
	require.Contains(t, log.String(), crypto.FormatPublic(key.Public()))
	require.NoDirExists(t, "joiner/log")
}

// cancelAt is a log that cancels a context once it gets a text.
type cancelAt struct {
	bytes.Buffer
	text   string
	cancel func()
}

func (c *cancelAt) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(c.text)) {
		c.cancel()
	}
	return c.Buffer.Write(b)
}
