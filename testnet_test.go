package twothirds_test

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/pbft"
)

func nodeFile(dir string, replica int) string {
	return filepath.Join(dir, fmt.Sprintf("replica%d", replica), "node.toml")
}

func addresses(port, n int) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprintf("127.0.0.1:%d", port+i))
	}
	return list
}

func TestTestnetSettings(t *testing.T) {
	for keep, want := range map[int64]int64{0: 1 << 30, -1: 0, 1<<20 + 1: 1<<20 + 1} {
		dir := filepath.Join(t.TempDir(), "new", "net")
		net := twothirds.Testnet{Addresses: addresses(7000, 5), Admin: addresses(7100, 5), Spares: 1, Interval: 16, OpBytes: 100_000, KeepBytes: keep}
		require.NoError(t, net.Write(dir))
		for i := range 5 {
			n, err := twothirds.ReadNode(nodeFile(dir, i))
			require.NoError(t, err)
			require.Equal(t, want, n.KeepBytes)
			require.Equal(t, net.Admin[i], n.Admin)
			require.Equal(t, i == 4, n.Joining)
			require.Len(t, n.Genesis.Members, 4)
			require.EqualValues(t, 16, n.Genesis.Interval)
			require.Equal(t, 100_000, n.Genesis.Limits().OpBytes)
		}
		require.ErrorIs(t, net.Write(dir), fs.ErrExist)
		require.FileExists(t, nodeFile(dir, 0), "an existing cluster is left alone")
	}
}

func TestTestnetRefusals(t *testing.T) {
	four := addresses(7000, 4)
	for name, net := range map[string]twothirds.Testnet{
		"no addresses":        {},
		"three members":       {Addresses: four[:3]},
		"only spares":         {Addresses: four, Spares: 4},
		"negative spares":     {Addresses: four, Spares: -1},
		"too few admins":      {Addresses: four, Admin: addresses(7100, 3)},
		"no port":             {Addresses: append(four[:3:3], "localhost")},
		"an empty address":    {Addresses: append(four[:3:3], "")},
		"a wildcard address":  {Addresses: append(four[:3:3], "0.0.0.0:7600")},
		"port 0":              {Addresses: append(four[:3:3], "127.0.0.1:0")},
		"an address twice":    {Addresses: append(four[:3:3], four[0])},
		"a bad admin address": {Addresses: four, Admin: append(addresses(7100, 3), "nowhere")},
		"a spare's address":   {Addresses: append(four[:4:4], "nowhere"), Spares: 1},
		"huge operations":     {Addresses: four, OpBytes: 1 << 30},
		"negative operations": {Addresses: four, OpBytes: -1},
		"a huge interval":     {Addresses: four, Interval: 1 << 40},
	} {
		t.Run(name, func(t *testing.T) {
			parent := t.TempDir()
			err := net.Write(filepath.Join(parent, "net"))
			require.Error(t, err)
			t.Log(err)
			left, err := os.ReadDir(parent)
			require.NoError(t, err)
			require.Empty(t, left)
		})
	}
}

// The replicas of a testnet have their logs already, so they start without Bootstrap.
func TestTestnetRuns(t *testing.T) {
	ports, err := loopback.Listen(4)
	require.NoError(t, err)
	var net twothirds.Testnet
	for _, l := range ports {
		net.Addresses = append(net.Addresses, l.Addr().String())
	}
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, net.Write(dir))
	ports.Close()
	var replica *pbft.Replica
	for i := range 4 {
		r, err := twothirds.Start(nodeFile(dir, i), pbft.Config{Application: &counter{}, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		t.Cleanup(func() { _ = r.Close() })
		replica = r
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	_, err = replica.Submit(ctx, []byte("one"))
	require.NoError(t, err)
}
