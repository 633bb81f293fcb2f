package state_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// watched starts four replicas on loopback that emit each operation, and returns connected clients with their own keys.
// Everything runs in this process.
func watched(b *testing.B, clients int) (list []*client.Client) {
	dir, quiet := filepath.Join(b.TempDir(), "net"), slog.New(slog.DiscardHandler)
	require.NoError(b, setuptest.Write(dir, 4))
	rules := state.Config{
		Apply:        func(tx *state.Tx, op pbft.Op) ([]byte, error) { tx.Emit(op.Data); return nil, nil },
		AdmitWatcher: func(*state.View, message.PublicKey) error { return nil },
	}
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	for i := range 4 {
		file := filepath.Join(dir, fmt.Sprint("replica", i), "node.toml")
		text, err := os.ReadFile(file)
		require.NoError(b, err)
		require.NoError(b, os.WriteFile(file, fmt.Appendf(text, "max_clients = %d\n", clients), 0o600))
		s, err := rules.Open(file + ".state")
		require.NoError(b, err)
		running.Go(func() {
			defer s.Close()
			assert.NoError(b, twothirds.Run(b.Context(), file, func() (pbft.Config, error) { return pbft.Config{Application: s, Logger: quiet}, nil }, nil))
		})
	}
	for range clients {
		c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{Logger: quiet})
		require.NoError(b, err)
		b.Cleanup(func() { _ = c.Close() })
		require.NoError(b, c.CheckCursor(b.Context(), client.Cursor{}))
		list = append(list, c)
	}
	return list
}

// BenchmarkWatchers submits 1,000 events of 256 bytes a second for 20 seconds, while 100 clients watch. The lag of an
// event counts from when its operation was due, so it includes the write. Run it with -benchtime 1x.
func BenchmarkWatchers(b *testing.B) {
	const events, gap, writers = 20_000, time.Millisecond, 4
	clients := watched(b, writers+100)
	var writing, watching sync.WaitGroup
	lags, began := make([][]time.Duration, len(clients)), time.Now()
	for i, c := range clients[writers:] {
		watching.Go(func() {
			for batch, err := range c.Watch(b.Context(), client.Cursor{}) {
				assert.NoError(b, err)
				for _, e := range batch {
					lags[i] = append(lags[i], time.Since(began)-time.Duration(binary.BigEndian.Uint64(e.Data)))
				}
				if len(lags[i]) >= events {
					return
				}
			}
		})
	}
	for i := range events {
		due, op := time.Duration(i)*gap, make([]byte, 256)
		<-time.After(due - time.Since(began))
		binary.BigEndian.PutUint64(op, uint64(due))
		writing.Go(func() {
			_, err := clients[i%writers].Do(b.Context(), op)
			assert.NoError(b, err)
		})
	}
	writing.Wait()
	b.ReportMetric(events/time.Since(began).Seconds(), "events/s")
	require.False(b, b.Failed())
	watching.Wait()
	all := slices.Concat(lags...)
	slices.Sort(all)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(all[len(all)/2].Seconds()*1000, "median-lag-ms")
	b.ReportMetric(all[len(all)-1].Seconds()*1000, "max-lag-ms")
}

// BenchmarkIdleWatchers reports the processor time of four replicas and 1,000 waiting clients together. Run it with
// -benchtime 1x.
func BenchmarkIdleWatchers(b *testing.B) {
	const settle, measured = 24 * time.Second, 32 * time.Second // whole periods of retransmission
	var watching sync.WaitGroup
	ctx, cancel := context.WithCancel(b.Context())
	for _, c := range watched(b, 1000) {
		watching.Go(func() {
			for _, err := range c.Watch(ctx, client.Cursor{}) {
				assert.ErrorIs(b, err, context.Canceled)
			}
		})
	}
	<-time.After(settle)
	before := benchmarks.ProcessCPU()
	<-time.After(measured)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(benchmarks.ProcessCPU()-before)/float64(measured), "cores")
	cancel()
	watching.Wait()
}
