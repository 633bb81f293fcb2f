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
	for _, x := range []submitLoad{
		{name: "lone/plain", callers: 1},
		{name: "lone/heads", callers: 1, heads: true},
		{name: "1000/plain", callers: 1000},
		{name: "1000/heads", callers: 1000, heads: true},
	} {
		b.Run(x.name, x.measure)
	}
}

type submitLoad struct {
	name    string
	callers int
	heads   bool // each block gets a head, and the time includes that of the last block
}

func (x submitLoad) measure(b *testing.B) {
	c := newCluster(b, 4, func(cfg *pbft.Config) { cfg.Application = idle{} })
	c.genesis.Interval, c.genesis.Level = 128, message.BudgetLevel
	if x.heads {
		c.genesis.Interval = 1
	}
	for i := range c.logs {
		log, err := wal.Create(b.TempDir(), wal.Options{})
		require.NoError(b, err)
		c.logs[i] = log
	}
	c.startAll()
	backup := c.reps[1]
	submitInTurns(b, backup, x.callers, 5*x.callers) // opens the session, and warms up

	before := processorTime(b)
	b.ResetTimer()
	submitInTurns(b, backup, x.callers, b.N)
	if x.heads {
		awaitLastHead(b, backup)
	}
	b.StopTimer()

	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "ops/s")
	b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
}

func awaitLastHead(b *testing.B, r *pbft.Replica) {
	for _, err := range r.Heads(b.Context(), r.Status().Executed-1) {
		require.NoError(b, err)
		break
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
