package setup_test

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// fillingLog is a log whose disk can become full.
type fillingLog struct {
	storage.Log
	full atomic.Bool
}

func (l *fillingLog) Sync() error {
	if l.full.Load() {
		return syscall.ENOSPC
	}
	return l.Log.Sync()
}

// onMessage is a log handler that calls a function with the message of each record.
type onMessage func(string)

func (onMessage) Enabled(context.Context, slog.Level) bool { return true }
func (h onMessage) WithAttrs([]slog.Attr) slog.Handler     { return h }
func (h onMessage) WithGroup(string) slog.Handler          { return h }

func (h onMessage) Handle(_ context.Context, r slog.Record) error {
	h(r.Message)
	return nil
}

// After a failed write, Run serves the reason until its context ends. The log is free during that wait, and the
// addresses are free after it.
func TestRunIsCanceledWhileItWaitsForScrapes(t *testing.T) {
	n := nodeWithPage(t)
	for _, name := range []string{"replica0", "replica2", "replica3"} {
		other, err := setup.ReadNode(filepath.Join(filepath.Dir(n.File), "..", name, "node.toml"))
		require.NoError(t, err)
		r, err := other.Start(pbft.Config{Application: says(""), Logger: slog.New(slog.DiscardHandler)}, setup.Fields)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, r.Close()) })
	}
	metrics, waiting, result := "http://"+string(n.Settings.Admin)+"/metrics", make(chan struct{}), make(chan error, 1)
	opened, err := wal.Open(string(n.Settings.Log), wal.Options{})
	require.NoError(t, err)
	log := &fillingLog{Log: opened}
	cfg := pbft.Config{Application: says(""), Log: log, Logger: slog.New(onMessage(func(m string) {
		if m == "waiting for the last scrapes of the metrics" {
			close(waiting)
		}
	}))}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		result <- n.Run(ctx, func() (pbft.Config, error) { return cfg, nil }, func(r *pbft.Replica) {
			assert.Contains(t, fetch(nil, metrics), `twothirds_running{replica="1",replica_id="1"} 1`)
			log.full.Store(true)
			_, _ = r.Submit(ctx, []byte("write")) // Run reports the error
		}, setup.Fields)
	}()
	select {
	case <-waiting:
	case err := <-result:
		t.Fatalf("Run has returned without waiting: %v", err)
	}
	require.Contains(t, fetch(nil, metrics), `twothirds_stopped{reason="disk_full",replica="1",replica_id="1"} 1`)
	opened, err = wal.Open(string(n.Settings.Log), wal.Options{})
	require.NoError(t, err)
	require.NoError(t, opened.Close())

	cancel()
	select {
	case err := <-result:
		require.ErrorIs(t, err, pbft.ErrDurability)
	case <-time.After(time.Minute):
		t.Fatal("Run still waits for scrapes")
	}
	for _, address := range []string{string(n.Settings.Admin), n.Address()} {
		l, err := net.Listen("tcp", address)
		require.NoError(t, err)
		require.NoError(t, l.Close())
	}
}
