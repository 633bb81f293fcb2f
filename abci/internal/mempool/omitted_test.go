package mempool

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
)

func omitX(txs []string) []string {
	return slices.DeleteFunc(txs, func(tx string) bool { return tx[0] == 'x' })
}

func TestOmittedTransactionsKeepHalf(t *testing.T) {
	for name, cfg := range map[string]Config{"count": {TxsMax: 4}, "bytes": {BytesMax: 8}} {
		for _, height := range []int64{4, 12, 1000} { // with small heights, the queue rotates
			t.Run(name, func(t *testing.T) {
				run(t, cfg, func(r *rig) {
					r.change(func(v *chain.View) { v.MaxTxBytes = height })
					txs := r.add("x1", "x2", "x3", "x4")
					r.propose(script{prepare: omitX})
					time.Sleep(4 * time.Second)
					require.ErrorIs(r.t, r.checkErr("a"), ErrFull)

					time.Sleep(2 * time.Second)
					r.executed(r.add("a", "b")...)
					r.fails(txs[0], ErrUnknown, "PrepareProposal")
					r.fails(txs[1], ErrUnknown, "PrepareProposal")
					require.Equal(r.t, 2, r.Len())
				})
			})
		}
	}
}

// The application takes one transaction every two seconds, and none in between.
func TestBacklogIsNotEvicted(t *testing.T) {
	run(t, Config{TxsMax: 10}, func(r *rig) {
		txs := r.add("a", "b", "c", "d", "e", "f", "g", "h", "i", "j")
		last := time.Now()
		r.propose(script{prepare: func(txs []string) []string {
			if time.Since(last) < 2*time.Second {
				return nil
			}
			last = time.Now()
			return txs[:1]
		}})
		r.executed(txs...)
	})
}
