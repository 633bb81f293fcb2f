package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// dialWithNewKey returns a client of the cluster whose files are in dir.
func dialWithNewKey(t *testing.T, dir string) (*client.Client, crypto.PublicKey) {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	cl, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{Key: key, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = cl.Close() })
	return cl, key.Public()
}

func increment(ctx context.Context, cl *client.Client) error {
	op, err := kv.Append(nil, kv.Incr, []byte("n"))
	if err == nil {
		_, err = cl.Do(ctx, op)
	}
	return err
}

// SIGHUP disconnects a key that was removed from the list, and a list that cannot be read changes nothing.
func TestHangupReloadsClientKeys(t *testing.T) {
	longtest.Slow(t)
	c := start(t, &testCluster{replicas: 4, interval: 16})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	kept, key := dialWithNewKey(t, c.conf.out)
	removed, _ := dialWithNewKey(t, c.conf.out)
	require.NoError(t, increment(ctx, removed))
	original := make([][]byte, c.replicas)
	reload := func(list, logged string) {
		for i := range original {
			dir := filepath.Join(c.conf.out, fmt.Sprintf("replica%d", i))
			if original[i] == nil {
				var err error
				original[i], err = os.ReadFile(filepath.Join(dir, "node.toml"))
				require.NoError(t, err)
			}
			require.NoError(t, os.WriteFile(filepath.Join(dir, "node.toml"), fmt.Appendf(original[i], "client_keys = [%q]\n", list), 0o600))
			says(t, 0, fmt.Sprint("node reload ", c.procs[i].Pid()))
			require.Eventually(t, func() bool {
				log, err := os.ReadFile(filepath.Join(dir, "output.log"))
				return err == nil && bytes.Contains(log, []byte(logged))
			}, time.Minute, 5*time.Millisecond)
		}
	}
	reload(crypto.FormatPublic(key), "client settings reloaded")
	out, _, _ := program(t, "node", "--check", "--config", filepath.Join(c.conf.out, "replica0", "node.toml"))
	require.Regexp(t, `client keys +1 listed\nmax clients +\d+`, out)
	reload("no key", "client_keys, entry 1")
	require.ErrorIs(t, increment(ctx, removed), client.ErrKeyNotAllowed)
	stranger, _ := dialWithNewKey(t, c.conf.out)
	require.Equal(t, client.ErrKeyNotAllowed, increment(ctx, stranger))
	require.NoError(t, increment(ctx, kept))
}

func TestReloadNeedsAnotherProcess(t *testing.T) {
	cmd := cli.ReloadCommand("twothirds")
	require.ErrorContains(t, cmd.RunE(cmd, []string{"node.toml"}), "not a process id")
	require.ErrorContains(t, cmd.RunE(cmd, []string{fmt.Sprint(os.Getpid())}), "this command itself")
}
