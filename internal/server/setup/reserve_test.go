package setup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// The table has one session, and each of two keys in client_keys gets one (spec X13).
func TestClientKeysLeadToReservations(t *testing.T) {
	dir, quiet := filepath.Join(t.TempDir(), "net"), slog.New(slog.DiscardHandler)
	require.NoError(t, setuptest.Write(dir, 4))
	replace := func(file, old, with string) {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Contains(t, string(text), old)
		require.NoError(t, os.WriteFile(file, bytes.Replace(text, []byte(old), []byte(with), 1), 0o600))
	}
	genesis := filepath.Join(dir, "genesis.toml")
	replace(genesis, "sessions = 16384", "sessions = 1")
	first, err := setup.NewKey(t.TempDir())
	require.NoError(t, err)
	second, err := setup.NewKey(t.TempDir())
	require.NoError(t, err)
	for i := range 4 {
		file := filepath.Join(dir, fmt.Sprintf("replica%d", i), "node.toml")
		replace(file, "", fmt.Sprintf("client_keys = [%q, %q]\n", crypto.FormatPublic(first.Public()), crypto.FormatPublic(second.Public())))
		n, err := setup.ReadNode(file)
		require.NoError(t, err)
		r, err := n.Start(pbft.Config{Application: says(""), Logger: quiet, Log: memory.New(), Bootstrap: true}, setup.Fields)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, r.Close()) })
	}
	cluster, err := setup.ReadCluster(genesis)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second) // no session is idle before two periods have ended
	defer cancel()

	for _, key := range []*crypto.PrivateKey{first, second} {
		connect := func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return tcp.Connect(key.TLSKey(), cluster.Members, nil)(h, up)
		}
		c, err := client.New(client.Config{Genesis: cluster.Genesis, Connect: connect, RetryMax: clock.Second, Key: key, Logger: quiet})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close()) })
		require.Eventually(t, func() bool {
			_, err = c.Do(ctx, []byte("write"))
			return !errors.Is(err, client.ErrSessionsFull) || ctx.Err() != nil
		}, 2*time.Minute, 20*time.Millisecond)
		require.NoError(t, err)
	}
}
