package mempool

import (
	"crypto/sha256"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
)

// A gateway offers a and b, which it got at height 3. The chain is at height 5.
func TestRelay(t *testing.T) {
	type states = [2]relay.State
	a, b := sha256.Sum256([]byte("a")), sha256.Sum256([]byte("b"))
	invalid := func(r *rig) { r.set(func() { r.invalid["a"] = true }) }
	for name, c := range map[string]struct {
		before          func(r *rig)
		executed, after int64 // the history of a
		takes           time.Duration
		unordered, asks bool
		want            states
	}{
		"new":                  {want: states{relay.Held, relay.Held}},
		"held":                 {before: func(r *rig) { r.add("a") }, want: states{relay.Held, relay.Held}},
		"executed before":      {executed: 3, after: 3, want: states{relay.Held, relay.Held}},
		"executed since":       {executed: 4, want: states{relay.Executed, relay.Held}},
		"being committed":      {executed: 6, unordered: true, want: states{relay.Missing, relay.Missing}},
		"not indexed":          {after: 4, want: states{relay.Refused, relay.Missing}},
		"lost in a restart":    {asks: true, want: states{relay.Missing, relay.Missing}},
		"invalid":              {before: invalid, want: states{relay.Refused, relay.Missing}},
		"invalid, not ordered": {before: invalid, unordered: true, want: states{relay.Refused, relay.Held}},
		"dropped":              {before: func(r *rig) { r.add("a"); invalid(r); r.commit() }, asks: true, want: states{relay.Refused, relay.Missing}},
		"full":                 {before: func(r *rig) { r.add("x", "y") }, want: states{relay.Full, relay.Missing}},
		"slow":                 {takes: relayTimeMax * 2 / 3, want: states{relay.Held, relay.Missing}},
		"no validator":         {before: func(r *rig) { r.set(func() { r.held = ErrNotValidator }) }, want: states{relay.Missing, relay.Missing}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, Config{TxsMax: 2}, func(r *rig) {
				for range 4 {
					r.commit()
				}
				if c.before != nil {
					c.before(r)
				}
				items := []relay.Item{{Hash: a, Tx: []byte("a"), Since: 3, Ordered: !c.unordered}, {Hash: b, Tx: []byte("b"), Since: 3}}
				if c.asks {
					items[0].Tx = nil
				}
				reports, err := r.Relay(r.ctx, items, func(hash journal.Hash) (int64, int64) {
					time.Sleep(c.takes)
					if hash == a {
						return c.executed, c.after
					}
					return 0, 0
				})
				require.NoError(r.t, err)
				require.Equal(r.t, c.want, states{reports[0].State, reports[1].State})
			})
		})
	}
}

// The journal gets a height with the transaction while the mempool looks at it. That is no refusal.
func TestRelayDuringAppend(t *testing.T) {
	var height int64
	run(t, Config{Succeeded: func(journal.Hash) bool { height = 2; return true }}, func(r *rig) {
		reports, err := r.Relay(r.ctx, []relay.Item{{Tx: []byte("a")}}, func(journal.Hash) (int64, int64) { return height, 0 })
		require.NoError(r.t, err)
		require.Equal(r.t, relay.Missing, reports[0].State)
	})
}

// Other validators have rewritten a:b before the gateway got it, and c:d afterwards.
func TestRelayedTransactionIsRewrittenOnce(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		var items []relay.Item
		for _, tx := range raw("a:b", "c:d", "e=f") {
			items = append(items, relay.Item{Hash: sha256.Sum256(tx), Tx: tx, Since: 1})
		}
		executed := map[journal.Hash]int64{sha256.Sum256([]byte("a=b")): 1, sha256.Sum256([]byte("c=d")): r.commit("c=d")}
		_, err := r.Relay(r.ctx, items, func(hash journal.Hash) (int64, int64) { return executed[hash], 0 })
		require.NoError(t, err)
		r.propose(script{prepare: rewrite})
		r.proposed("a=b e=f")
	})
}

// Anyone can call the route, and name any height.
func TestRelayRefusesDuplicates(t *testing.T) {
	run(t, Config{Succeeded: func(journal.Hash) bool { return true }}, func(r *rig) {
		reports, err := r.Relay(r.ctx, []relay.Item{{Tx: []byte("a"), Since: 1 << 60}}, func(journal.Hash) (int64, int64) { return 1, 0 })
		require.NoError(r.t, err)
		require.Equal(r.t, []relay.Report{{State: relay.Refused, Log: ErrDuplicate.Error()}}, reports)
	})
}

func TestOmissionKeepsTheOrderIfAllWereOffered(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		a := r.add("a")[0]
		r.propose(script{prepare: func(txs []string) []string {
			if len(txs) > 1 {
				return txs
			}
			r.add("b")
			return nil
		}})
		r.executed(a)
		r.proposed("a b")
	})
}
