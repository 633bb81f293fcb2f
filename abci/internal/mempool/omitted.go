package mempool

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/relay"
)

// omittedMax is how long PrepareProposal may omit a transaction before that counts as stuck.
const omittedMax = 5 * time.Second

// errEvicted leaves the outcome open, because PrepareProposal may return any transaction that CheckTx has seen.
var errEvicted = fmt.Errorf("%w: it was evicted because PrepareProposal keeps omitting it and many others; "+
	"an application that has kept a copy may still propose it", ErrUnknown)

// omission describes the consecutive proposals of this replica that have omitted a transaction.
type omission struct {
	began time.Time
	stuck bool
}

// noteOmissions records which transactions a proposal has omitted. Those behind the last one that it has taken are a
// backlog, which moves.
func (p *Pool) noteOmissions(f *flight) {
	p.mu.Lock()
	defer p.mu.Unlock()
	taken := slices.Concat(f.included, f.rewritten)
	for _, t := range taken {
		t.omitted = omission{}
	}
	if slices.Equal(taken, f.offered) {
		return
	}
	isTaken := make(map[*Tx]bool, len(taken))
	for _, t := range taken {
		isTaken[t] = true
	}
	backlog := slices.ContainsFunc(f.offered, func(t *Tx) bool { return isTaken[t] })
	now := time.Now()
	for _, t := range slices.Backward(f.offered) {
		switch {
		case isTaken[t]:
			backlog = false
		case backlog:
			t.omitted = omission{}
		case t.omitted.began.IsZero():
			t.omitted.began = now
		default:
			t.omitted.stuck = now.Sub(t.omitted.began) >= omittedMax
		}
	}
	p.evict()
}

// evict limits stuck transactions to half of the mempool and half of a gateway's queue (ADR 095). The oldest go first,
// so that validators evict the same ones.
func (p *Pool) evict() {
	stuck := slices.DeleteFunc(slices.Clone(p.queue), func(t *Tx) bool { return t.left || !t.omitted.stuck })
	slices.SortFunc(stuck, func(a, b *Tx) int { return cmp.Compare(b.number, a.number) })
	own := allowance{p.cfg.TxsMax / 2, p.cfg.BytesMax / 2}
	gateway := allowance{relay.ItemsMax / 2, relay.BytesMax / 2}
	for _, t := range stuck {
		if t.listed && !gateway.spend(t) || !own.spend(t) {
			p.finish(t, nil, errEvicted)
		}
	}
	p.compact() // an idle chain has no Commit that would free their memory
}

// allowance is the capacity that is left for stuck transactions.
type allowance struct{ txs, bytes int }

// spend deducts a transaction, and reports whether it fits.
func (a *allowance) spend(t *Tx) bool {
	a.txs--
	a.bytes -= len(t.bytes)
	return a.txs >= 0 && a.bytes >= 0
}
