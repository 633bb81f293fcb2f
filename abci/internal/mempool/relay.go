package mempool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
)

// relayTimeMax is how long one call of a gateway goes on checking transactions. The rest is reported as missing.
const relayTimeMax = 100 * time.Millisecond

// History returns the last height that contains a transaction, or 0. That height may not have been committed yet. It
// knows all heights above after.
type History func(journal.Hash) (height, after int64)

// Relay takes the transactions of a gateway in their order, and reports on each item. The chain must take turns, since
// the other validators get the same transactions.
func (p *Pool) Relay(ctx context.Context, items []relay.Item, history History) ([]relay.Report, error) {
	done := make(chan []relay.Report, 1)
	for jobs := p.jobs; ; jobs = nil {
		select {
		case jobs <- func() { done <- p.relay(items, history) }:
		case reports := <-done:
			return reports, p.app.Err() // a lost application has not refused anything
		case <-p.life.Done():
			return nil, ErrStopped
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (p *Pool) relay(items []relay.Item, history History) []relay.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refresh()
	reports, began := make([]relay.Report, len(items)), time.Now()
	open := !errors.Is(p.Held(), ErrNotValidator)
	for i, it := range items {
		r, known := p.find(it, history)
		switch {
		case known:
		case it.Tx == nil:
			if why := p.dropped.Get(it.Hash); why != "" {
				r = relay.Report{State: relay.Refused, Log: why}
			}
		case open && time.Since(began) < relayTimeMax:
			r = p.offer(it, history)
			if now, known := p.find(it, history); known { // the journal does not wait for the lock
				r = now
			}
		}
		// An item that was offered and is still undecided keeps its place too, since a later one may depend on it.
		if !r.Taken() && (it.Ordered || it.Tx != nil && r.State != relay.Refused) {
			open = false
		}
		reports[i] = r
	}
	return reports
}

// find reports on an item that must not be added to the mempool.
func (p *Pool) find(it relay.Item, history History) (r relay.Report, known bool) {
	if t := p.byHash[it.Hash]; t != nil {
		t.listed = true
		return relay.Report{State: relay.Held}, true
	}
	switch height, after := history(it.Hash); {
	case height > p.view().Height:
		return relay.Report{State: relay.Missing}, true
	case height > it.Since:
		return relay.Report{State: relay.Executed, Height: height}, true
	case after > it.Since:
		return relay.Report{State: relay.Refused, Log: ErrUnknown.Error() + ": the replica has not indexed all heights that may contain it"}, true
	}
	return r, false
}

// offer checks one item by itself, because the outcome decides whether the next may be checked.
func (p *Pool) offer(it relay.Item, history History) relay.Report {
	t, err := p.newTx(bytes.Clone(it.Tx)) // a small transaction must not keep a large call in memory
	if err == nil {
		since := it.Since
		t.since = func(hash journal.Hash) bool { height, _ := history(hash); return height > since }
		p.check([]*Tx{t})
		err = t.err
	}
	switch {
	case errors.Is(err, ErrFull):
		return relay.Report{State: relay.Full}
	case err != nil:
		return relay.Report{State: relay.Refused, Log: err.Error()}
	case !t.check.IsOK():
		return relay.Report{State: relay.Refused, Code: t.check.Code, Codespace: t.check.Codespace, Log: t.check.Log}
	}
	return relay.Report{State: relay.Held}
}

// dropRepeats removes the relayed transactions that another validator has already rewritten in the same way, and
// reports whether there were any. It can tell only if PrepareProposal has put one transaction in the place of each.
func (p *Pool) dropRepeats(f *flight) (dropped bool) {
	if len(f.foreign) == 0 || len(f.foreign) != len(f.rewritten) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, t := range f.rewritten {
		if t.since != nil && t.since(f.foreign[i]) {
			p.finish(t, nil, fmt.Errorf("%w: PrepareProposal replaces it by the transaction %X, which has been executed", ErrUnknown, f.foreign[i]))
			dropped = true
		}
	}
	return dropped
}
