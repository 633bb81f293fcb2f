package heavytests

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/heavytests/registry"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
)

// server is a replica of the registry on bbolt.
type server struct {
	dir   string
	stop  func() error // returns the error of Run
	ended chan struct{}

	mu      sync.Mutex
	replica *pbft.Replica
}

func (s *server) storage() string { return filepath.Join(s.dir, "storage") }

func (s *server) start(t *testing.T) {
	t.Helper()
	require.NoError(t, os.MkdirAll(s.storage(), 0o700))
	ctx, cancel := context.WithCancel(t.Context())
	var db registry.Database
	var err error
	ended := make(chan struct{})
	s.set(nil)
	s.ended, s.stop = ended, func() error { cancel(); <-ended; return err }
	t.Cleanup(func() { <-ended })
	if db, err = openBolt(s.storage()); err != nil {
		close(ended)
		t.Fatal(err)
	}
	go func() {
		defer close(ended)
		defer db.Close()
		err = twothirds.Run(ctx, filepath.Join(s.dir, "node.toml"), func() (pbft.Config, error) {
			app, err := registry.Open(db, "")
			return pbft.Config{Application: app, SkipSnapshotTest: true, Logger: slog.New(slog.DiscardHandler)}, err
		}, s.set)
	}()
}

func (s *server) set(r *pbft.Replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replica = r
}

func (s *server) status() (status pbft.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.replica != nil {
		status = s.replica.Status()
	}
	return status
}

func (s *server) hasEnded() bool {
	select {
	case <-s.ended:
		return true
	default:
		return false
	}
}

// catchUp waits until s has ended or is as far as the others. A replica that falls behind their compacted logs
// downloads a snapshot, which replaces a wrong state before any checkpoint reveals it.
func (s *server) catchUp(t *testing.T, others []*server) {
	t.Helper()
	for _, other := range others {
		goal := other.status().Executed
		require.Eventually(t, func() bool { return s.hasEnded() || s.status().Executed >= goal }, 2*time.Minute, time.Millisecond)
	}
}

// This test follows "Recover your own storage" in docs/own-storage.md.
func TestDivergedReplicaIsCured(t *testing.T) {
	for name, keep := range map[string]int64{"whole log": -1, "compacted log": 16 << 10} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers, writeUntil := startServers(t, keep)
			s := servers[3]
			writeUntil(func() bool {
				s.catchUp(t, servers)
				return s.status().Stable.Seq >= 16 && (keep < 0 || s.status().Room.First > 1)
			})

			// The database gets the effects of a block without its number, as after a crash between two writes.
			require.NoError(t, s.stop())
			db, err := openBolt(s.storage())
			require.NoError(t, err)
			require.NoError(t, db.Write([]registry.Change{{Key: []byte(registry.DigestKey), Value: []byte("of a later block")}}, true))
			require.NoError(t, db.Close())

			for range 2 { // a restart is no cure
				s.start(t)
				writeUntil(func() bool { s.catchUp(t, servers); return s.hasEnded() })
				require.ErrorAs(t, s.stop(), new(*core.DivergedError))
				require.ErrorContains(t, s.stop(), "adversary.ForDir")
				require.ErrorContains(t, s.stop(), "move the application's storage")
			}

			require.NoError(t, os.RemoveAll(s.storage()))
			files, err := filepath.Glob(filepath.Join(s.dir, "log", "files", "*"))
			require.NoError(t, err)
			for _, file := range files {
				require.NoError(t, os.Remove(file))
			}
			s.start(t)
			goal := servers[0].status().Executed + 16
			writeUntil(func() bool { return s.hasEnded() || s.status().Executed >= goal })

			// Without replica 2, each block and each checkpoint needs the vote of the cured replica.
			require.NoError(t, servers[2].stop())
			goal = servers[0].status().Executed + 16
			writeUntil(func() bool { return s.hasEnded() || s.status().Stable.Seq >= goal })
			require.NoError(t, s.stop())
		})
	}
}

// startServers starts a cluster of four. writeUntil submits operations until a condition holds.
func startServers(t *testing.T, keep int64) (servers []*server, writeUntil func(func() bool)) {
	t.Helper()
	ports, err := loopback.Listen(4)
	require.NoError(t, err)
	net, dir := twothirds.Testnet{Interval: 8, KeepBytes: keep}, filepath.Join(t.TempDir(), "net")
	for i, port := range ports {
		net.Addresses = append(net.Addresses, port.Addr().String())
		servers = append(servers, &server{dir: filepath.Join(dir, fmt.Sprint("replica", i))})
	}
	require.NoError(t, net.Write(dir))
	ports.Close()
	for _, s := range servers {
		s.start(t)
	}
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return servers, func(done func() bool) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		for i := 0; !done(); i++ {
			_, err := c.Do(ctx, fmt.Append(nil, "name", i%4, "=", strings.Repeat("x", 1000)))
			require.NoError(t, err)
		}
	}
}
