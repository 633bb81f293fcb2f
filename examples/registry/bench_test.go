package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state/result"
)

// BenchmarkDeeds reports the processor time that one store needs for a deed, in blocks of 256 among 4,096 assets. With
// forgeries, each batch of signatures has one that is not the owner's.
func BenchmarkDeeds(b *testing.B) {
	for _, forgeries := range []bool{false, true} {
		b.Run(fmt.Sprint("forgeries=", forgeries), func(b *testing.B) {
			const assets, blockOps = 4096, 256
			var ops []pbft.Op
			forged := 0
			for i := range b.N {
				asset, revision := fmt.Sprint("asset-", i%assets), i/assets
				op := signed(asset, revision, max(revision-1, 0)%2, revision%2)
				if forgeries && i%64 == 0 {
					op = signed(asset, 0, 0, 1)
					forged++
				}
				ops = append(ops, pbft.Op{Data: op})
			}
			store := must(rules.Open(b.TempDir()))

			b.ResetTimer()
			before, refused := benchmarks.ProcessCPU(), 0
			for i := 0; i < len(ops); i += blockOps {
				block := &pbft.Block{Seq: message.Seq(1 + i/blockOps), Ops: ops[i:min(i+blockOps, len(ops))]}
				for _, encoded := range store.Execute(block) {
					if encoded[0] == result.Failed {
						refused++
					}
				}
			}
			require.NoError(b, store.Close())

			b.ReportMetric(float64(benchmarks.ProcessCPU()-before)/float64(b.N), "cpu-ns/op")
			require.Equal(b, forged, refused)
		})
	}
}
