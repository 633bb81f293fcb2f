package client_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// spender charges each operation the same amounts, and returns how many it has executed, padded to the charged length.
type spender struct {
	written, result int
	count           int
}

func (a *spender) Digest() pbft.Digest { return pbft.Digest{} }

func (a *spender) Execute(b *pbft.Block) [][]byte {
	return b.Each(func(_ pbft.Op, budget *pbft.Budget) []byte {
		if !budget.Charge(a.written, a.result) {
			return nil
		}
		a.count++
		return a.resultOf(a.count)
	})
}

func (a *spender) resultOf(count int) []byte { return fmt.Appendf(nil, "%0*d", a.result, count) }

// Operations that do not fit are executed once each and get their results, whoever submits them, although the results
// together are many times the reply cache (spec X14, X15).
func TestPostponedOperationsAreExecutedOnce(t *testing.T) {
	longtest.Slow(t)
	for name, app := range map[string]spender{"long writes": {written: 3 << 20, result: 8}, "long results": {result: 10_000}} {
		t.Run(name, func(t *testing.T) {
			alter := func(f *fleet) {
				f.genesis.ReplyBytes = 1 << 20
				f.tune = func(cfg *pbft.Config) { cfg.Application = new(app) }
			}
			inOneFleet(t, alter, func(t *testing.T, f *fleet) {
				ctx := within(t, time.Hour)
				results := make([][]byte, 40)
				var submitted sync.WaitGroup
				for i := range results {
					submitted.Go(func() {
						var err error
						results[i], err = f.replicas[1].Submit(ctx, nil)
						assert.NoError(t, err)
					})
				}
				bundled, errs := f.admin.DoAll(ctx, make([][]byte, 400))
				submitted.Wait()

				require.Empty(t, errs)
				require.True(t, slices.IsSortedFunc(bundled[:message.BundleMax], slices.Compare), "a bundle keeps its order")
				results = slices.Concat(results, bundled)
				slices.SortFunc(results, slices.Compare)
				for i, result := range results {
					require.Equal(t, app.resultOf(i+1), result)
				}
				require.NotZero(t, measure.OfReplica(f.replicas[1]).Postponed.Load())
			})
		})
	}
}
