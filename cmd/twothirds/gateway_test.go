package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

// The gateway logs once that a replica is unavailable, and once that it has reconnected.
func TestGatewayLogsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			out bytes.Buffer
			mu  sync.Mutex // guards replicas
		)
		ctx, cancel := context.WithCancel(t.Context())
		replicas := []client.ReplicaStatus{{ID: 0, Connected: true}, {ID: 1}, {ID: 2, Connected: true}}
		done := make(chan struct{})
		go func() {
			defer close(done)
			logLinks(ctx, func() client.Status {
				mu.Lock()
				defer mu.Unlock()
				return client.Status{Replicas: slices.Clone(replicas)}
			}, slog.New(slog.NewTextHandler(&out, nil)))
		}()
		set := func(i int, connected bool, wrong error) {
			mu.Lock()
			defer mu.Unlock()
			replicas[i].Connected, replicas[i].Wrong = connected, wrong
		}
		said := func() string {
			synctest.Sleep(time.Minute)
			defer out.Reset()
			return out.String()
		}
		set(1, true, nil) // shortly after the start
		require.Empty(t, said())
		set(2, false, errors.New("connection refused"))
		down := said()
		require.Equal(t, 1, strings.Count(down, "\n"), down)
		require.Contains(t, down, `msg="replica unavailable" replica=2 reason="connection refused"`)
		set(2, true, nil)
		up := said()
		require.Equal(t, 1, strings.Count(up, "\n"), up)
		require.Contains(t, up, `msg="replica reconnected" replica=2`)
		cancel()
		<-done
	})
}

// By default, the gateway is reachable only from this machine, and its timeout is shorter than that of Redis clients.
func TestLoadGateway(t *testing.T) {
	load := func(more string) (gatewayFile, error) {
		file := filepath.Join(t.TempDir(), "gateway.toml")
		require.NoError(t, os.WriteFile(file, []byte("genesis = \"/g\"\nkey = \"/k\"\n"+more), 0o600))
		return loadGateway(file)
	}
	for text, want := range map[string]gatewayFile{
		"":                              {Listen: "127.0.0.1:7379", Timeout: 3 * time.Second},
		"listen = \"\"\ntimeout = \"\"": {Listen: "127.0.0.1:7379", Timeout: 3 * time.Second},
		"listen = \":6379\"":            {Listen: "127.0.0.1:6379", Timeout: 3 * time.Second},
		"listen = \"[::]:1\"":           {Listen: "[::]:1", Timeout: 3 * time.Second},
		"timeout = \"1m\"":              {Listen: "127.0.0.1:7379", Timeout: time.Minute},
	} {
		got, err := load(text)
		require.NoError(t, err)
		want.Genesis, want.Key = "/g", "/k"
		require.Equal(t, want, got, text)
	}
	for _, value := range []string{"0", "3", `"0s"`, `"-1s"`, `"3"`, `"soon"`} {
		_, err := load("timeout = " + value)
		require.Regexp(t, `gateway.toml, line 3: timeout = "?`+strings.Trim(value, `"`), err)
	}
	for _, value := range []string{"1", `"1"`, `" "`, `"` + strings.Repeat("0", 64) + `"`} {
		_, err := load("home = " + value)
		require.ErrorContains(t, err, "gateway.toml, line 3: home")
	}
}

// The gateway's client gets the home, and warns if that is not a voter (spec H8).
func TestGatewayPassesItsHome(t *testing.T) {
	var cluster twothirds.Testnet
	for range 4 {
		replica, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { _ = replica.Close() })
		cluster.Addresses = append(cluster.Addresses, replica.Addr().String())
	}
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, cluster.Write(dir))
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	f := gatewayFile{Genesis: configfile.Path(filepath.Join(dir, "genesis.toml")), Home: crypto.FormatPublic(key.Public())}

	var log strings.Builder
	c, err := twothirds.Dial(string(f.Genesis), f.clientConfig(key, slog.New(slog.NewTextHandler(&log, nil))))
	require.NoError(t, err)
	require.NoError(t, c.Close())
	require.Contains(t, log.String(), "home="+f.Home)
}
