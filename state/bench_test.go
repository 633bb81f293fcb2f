package state_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// BenchmarkUpdate compares the processor time of an update, which reads and writes a random one of a million values of
// 100 bytes, with the same in Pebble alone. Both have equal settings, blocks of 100 updates and a sync every 128
// blocks. They take turns of ten such intervals, and each pays for its compactions. Run it with -benchtime 10x.
func BenchmarkUpdate(b *testing.B) {
	const keys, blockOps, interval, turn = 1_000_000, 100, 128, 10 * 128 * 100
	noise := rand.NewChaCha8([32]byte{})
	update := func(value []byte) []byte {
		if value == nil {
			value = make([]byte, 100)
			_, _ = noise.Read(value)
		}
		value[0]++
		return value
	}
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	store, err := state.Config{Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		tx.Set(string(op.Data), update(tx.Get(string(op.Data))))
		return nil, nil
	}}.Open(b.TempDir())
	require.NoError(b, err)
	defer store.Close()
	bare, err := pebble.Open(b.TempDir(), statedb.PebbleOptions(statedb.Options{}))
	require.NoError(b, err)
	defer bare.Close()

	sides := [2]func(*pbft.Block){func(block *pbft.Block) {
		store.Execute(block)
		if block.Seq%interval == 0 {
			store.Digest()
			_, err := store.Applied()
			check(err)
			check(store.Forget(block.Seq - interval))
		}
	}, func(block *pbft.Block) {
		batch := bare.NewBatch()
		defer batch.Close()
		for _, op := range block.Ops {
			value, closer, err := bare.Get(op.Data)
			value = bytes.Clone(value)
			if err == nil {
				check(closer.Close())
			}
			check(batch.Set(op.Data, update(value), nil))
		}
		check(batch.Commit(&pebble.WriteOptions{Sync: block.Seq%interval == 0}))
	}}
	var last pbft.Block
	var spent [2]time.Duration
	play := func(count int, key func(i int) int) {
		var blocks []pbft.Block
		for i := 0; i < count; i += blockOps {
			last = pbft.Block{Seq: last.Seq + 1}
			for k := range blockOps {
				last.Ops = append(last.Ops, pbft.Op{Data: fmt.Appendf(nil, "account/%08d", key(i+k))})
			}
			blocks = append(blocks, last)
		}
		for side, execute := range sides {
			before := benchmarks.ProcessCPU()
			for i := range blocks {
				execute(&blocks[i])
			}
			spent[side] += idleCPU() - before
		}
	}
	play(keys, func(i int) int { return i })
	spent = [2]time.Duration{}
	for random := rand.New(noise); b.Loop(); {
		play(turn, func(int) int { return random.IntN(keys) })
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(spent[0])/float64(b.N*turn), "state-ns/update")
	b.ReportMetric(float64(spent[1])/float64(b.N*turn), "pebble-ns/update")
	b.ReportMetric(float64(spent[0])/float64(spent[1]), "ratio")
}

// idleCPU returns the processor time of this process once its background work has ended.
func idleCPU() time.Duration {
	for {
		before := benchmarks.ProcessCPU()
		<-time.After(200 * time.Millisecond)
		if now := benchmarks.ProcessCPU(); now-before < 4*time.Millisecond {
			return now
		}
	}
}
