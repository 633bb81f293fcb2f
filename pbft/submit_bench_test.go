//go:build unix

package pbft_test

import (
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// BenchmarkSubmit has callers submit operations of 256 bytes at a backup, each one after the other. Four replicas in
// this process sign their requests, sync their logs, and have links in memory. The processor time is that of all four.
func BenchmarkSubmit(b *testing.B) {
	for _, x := range []struct {
		name    string
		callers int
		bundle  bool
	}{
		{"lone/plain", 1, false},
		{"lone/bundled", 1, true},
		{"1000/plain", 1000, false},
		{"1000/bundled", 1000, true},
	} {
		b.Run(x.name, func(b *testing.B) {
			c := newCluster(b, 4, func(cfg *pbft.Config) {
				cfg.Application = idle{}
				cfg.Bundle = x.bundle
			})
			c.genesis.Interval, c.genesis.Level = 128, message.BudgetLevel
			for i := range c.logs {
				log, err := wal.Create(b.TempDir(), wal.Options{})
				require.NoError(b, err)
				c.logs[i] = log
			}
			c.startAll()
			submitInTurns(b, c.reps[1], x.callers, 5*x.callers) // opens the session, and warms up

			before := processorTime(b)
			b.ResetTimer()
			submitInTurns(b, c.reps[1], x.callers, b.N)
			b.StopTimer()

			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "ops/s")
			b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
		})
	}
}

// submitInTurns has concurrent callers submit a total number of operations.
func submitInTurns(b *testing.B, r *pbft.Replica, callers, total int) {
	var begun atomic.Int64
	var all sync.WaitGroup
	op, ctx := make([]byte, 256), b.Context()
	for range callers {
		all.Go(func() {
			for begun.Add(1) <= int64(total) {
				if _, err := r.Submit(ctx, op); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// idle is an application that does nothing.
type idle struct{}

func (idle) Execute(b *pbft.Block) [][]byte { return make([][]byte, len(b.Ops)) }
func (idle) Digest() pbft.Digest            { return pbft.Digest{} }
