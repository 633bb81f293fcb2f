package main

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Pebble locks its directory, so the restart after a state transfer succeeds only if the database was closed.
func TestStateTransfer(t *testing.T) {
	ports, err := loopback.Listen(4)
	require.NoError(t, err)
	cluster, dir := twothirds.Testnet{Interval: 8, KeepBytes: 1 << 20}, filepath.Join(t.TempDir(), "net")
	for _, l := range ports {
		cluster.Addresses = append(cluster.Addresses, l.Addr().String())
	}
	ports.Close()
	require.NoError(t, cluster.Write(dir))

	var starts atomic.Int32
	var replicas [4]atomic.Pointer[pbft.Replica]
	start := func(i int) (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		p := cli.Program{Open: open}
		p.Started = append(p.Started, func(r *pbft.Replica, _ pbft.Application) { starts.Add(1); replicas[i].Store(r) })
		status, file := make(chan int), filepath.Join(dir, fmt.Sprint("replica", i), "node.toml")
		go func() { status <- cli.Run(ctx, p.Command("pebbleapp", new(flag.FlagSet)), []string{"--config", file}) }()
		stop = sync.OnceFunc(func() { cancel(); require.Zero(t, <-status) })
		t.Cleanup(stop)
		return stop
	}
	start(0)
	start(1)
	stop := start(2)
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{})
	require.NoError(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	sum := 0
	add := func() {
		result, err := c.Do(ctx, []byte("add n 1"+strings.Repeat(" ", 60_000)))
		require.NoError(t, err)
		sum++
		require.Equal(t, strconv.Itoa(sum), string(result))
	}
	for i := range 3 {
		for replicas[i].Load() == nil || replicas[i].Load().Status().Room.First <= 1 {
			add()
		}
	}

	start(3)
	for starts.Load() < 5 {
		add()
	}
	stop() // a quorum now needs the state that replica 3 has fetched
	add()
	answer, err := c.Read(ctx, []byte("n"))
	require.NoError(t, err)
	require.Equal(t, strconv.Itoa(sum), string(answer))
}
