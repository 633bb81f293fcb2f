package setup_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// Replica 3 is moved while it is down. It finds its new address both before a start, as it must on another machine, and
// after a start on its former address (spec G11).
func TestMovedWhileDown(t *testing.T) {
	longtest.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	read := func(i int) *setup.Node {
		n, err := setup.ReadNode(filepath.Join(dir, fmt.Sprint("replica", i), "node.toml"))
		require.NoError(t, err)
		return n
	}
	start := func(n *setup.Node) {
		r, err := n.Start(pbft.Config{Application: says("ok"), Logger: slog.New(slog.DiscardHandler)}, setup.Fields)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, r.Close()) })
	}
	ports, err := loopback.Listen(1)
	require.NoError(t, err)
	ports.Close()
	moved, address := read(3), ports[0].Addr().String()
	unaware := read(3) // before the others save the move in the epochs.toml that all share
	change := &message.Change{From: moved.Epochs.Members().Digest(), To: moved.Epochs.Members().List()}
	change.To[3].Address = address
	for i := range 3 {
		start(read(i))
		require.NoError(t, change.Sign(moved.Epochs.Cluster(), message.ReplicaID(i), read(i).Key))
	}
	key, err := setup.NewKey(filepath.Join(dir, "client"))
	require.NoError(t, err)
	connect := func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
		return tcp.New(tcp.Config{Key: key.TLSKey(), Members: moved.Members, Handler: h, OnUp: up})
	}
	admin, err := client.New(client.Config{Genesis: moved.Genesis, Key: key, Connect: connect})
	require.NoError(t, err)
	defer admin.Close()
	require.NoError(t, admin.Reconfigure(ctx, change, true))

	setup.FetchAddress(moved, ctx)
	require.Equal(t, address, moved.Address())

	require.NotEqual(t, address, unaware.Address())
	start(unaware)
	require.NoError(t, admin.Close()) // a key has only one link to each replica
	require.NoError(t, read(3).Fetch(ctx, setup.Fetch{Key: key, Via: address}))
}

// A fetch that waits, as that of a new replica does, notices a new override. A replica that has started on its override
// follows a move once the override is gone, and no override replaces Via (spec G11).
func TestOverridesChangeAfterTheStart(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	n, err := setup.ReadNode(filepath.Join(dir, "replica0", "node.toml"))
	require.NoError(t, err)
	ports, err := loopback.Listen(2)
	require.NoError(t, err)
	ports.Close()
	first, second := ports[0].Addr().String(), ports[1].Addr().String()
	key, err := setup.NewKey(filepath.Join(dir, "client"))
	require.NoError(t, err)

	c, quiet := n.Cluster, slog.New(slog.DiscardHandler)
	entry := fmt.Appendf(nil, "[[member]]\nkey = %q\naddress = %q\n", crypto.FormatPublic(n.Public), first)
	require.NoError(t, os.WriteFile(c.OverridesFile(), entry, 0o600))
	r, err := n.Start(pbft.Config{Application: says("ok"), Logger: quiet}, setup.Fields)
	require.NoError(t, err)
	defer r.Close()
	require.NoError(t, c.Fetch(ctx, setup.Fetch{Key: key, Via: second, Members: true, Log: quiet}))

	change := &message.Change{From: c.Epochs.Members().Digest(), To: c.Epochs.Members().List()}
	change.To[0].Address = second
	for id := message.ReplicaID(1); id < 4; id++ {
		n, err := setup.ReadNode(filepath.Join(dir, fmt.Sprint("replica", int(id)), "node.toml"))
		require.NoError(t, err)
		r, err := n.Start(pbft.Config{Application: says("ok"), Logger: quiet}, setup.Fields)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, r.Close()) })
		require.NoError(t, change.Sign(c.Epochs.Cluster(), id, n.Key))
	}
	connect := func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
		return setup.TCP(key, nil)(transport.Config{Members: c.Members, Handler: h, OnUp: up})
	}
	admin, err := client.New(client.Config{Genesis: c.Genesis, Key: key, Connect: connect, Logger: quiet})
	require.NoError(t, err)
	defer admin.Close()
	require.NoError(t, os.Remove(c.OverridesFile()))
	require.NoError(t, admin.Reconfigure(ctx, change, true))
	require.NoError(t, admin.Close())
	require.NoError(t, c.Fetch(ctx, setup.Fetch{Key: key, Via: second}))

	require.NoError(t, os.WriteFile(c.OverridesFile(), entry, 0o600))
	require.NoError(t, c.ReloadOverrides())
	require.NoError(t, c.Fetch(ctx, setup.Fetch{Key: key, Via: second}))
}
