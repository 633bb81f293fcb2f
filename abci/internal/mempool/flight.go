package mempool

import (
	"bytes"
	"errors"
	"slices"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

// flight is a proposal from PrepareProposal until its outcome is known.
type flight struct {
	offered   []*Tx          // to PrepareProposal
	partial   bool           // the mempool had more than those
	included  []*Tx          // the transactions of the mempool that are in the proposal
	rewritten []*Tx          // PrepareProposal seems to have replaced these
	foreign   []journal.Hash // the other transactions in the proposal
}

// size returns the size of the transactions that were offered.
func (f *flight) size() (sum int64) {
	for _, t := range f.offered {
		sum += chain.Size(t.bytes)
	}
	return sum
}

// take begins a flight, which offers the oldest transactions that fit into a height. They are at most limit, and exceed
// size only by the last one.
func (p *Pool) take(limit int, size int64) *flight {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refresh()
	v, f := p.view(), new(flight)
	room, gas := v.MaxTxBytes, v.Params.Block.MaxGas
	for _, t := range p.queue {
		if t.left {
			continue
		}
		if err := errors.Join(fits(t.bytes, v), checkGas(t.check, v.Params.Block.MaxGas)); err != nil { // a limit has fallen
			p.drop(t, err)
			continue
		}
		room, gas = room-chain.Size(t.bytes), gas-t.check.GasWanted
		if len(f.offered) == limit || size <= 0 || room < 0 || v.Params.Block.MaxGas >= 0 && gas < 0 {
			f.partial = true
			break
		}
		f.offered, size = append(f.offered, t), size-chain.Size(t.bytes)
	}
	p.flying = true
	return f
}

// board notes which transactions a proposal contains, and which it seems to have rewritten. ABCI does not say why
// PrepareProposal has left one out. If the proposal has transactions that the mempool lacks, a missing one counts as
// rewritten, unless it may have been cut off for lack of space. All others are offered again.
func (p *Pool) board(f *flight, txs [][]byte) {
	if len(txs) > 0 && slices.EqualFunc(f.offered, txs, func(t *Tx, tx []byte) bool { return bytes.Equal(t.bytes, tx) }) {
		f.included = f.offered // the usual case needs no hashes
		return
	}
	hashes, room := journal.HashAll(txs), p.view().MaxTxBytes
	offered, seen, foreign := make(map[journal.Hash]bool, len(f.offered)), make(map[journal.Hash]bool, len(txs)), make(map[int]bool)
	for _, t := range f.offered {
		offered[t.Hash] = true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, hash := range hashes {
		switch t := p.byHash[hash]; {
		case seen[hash], t == nil && !offered[hash]:
			foreign[i], f.foreign = true, append(f.foreign, hash)
		case t != nil:
			f.included = append(f.included, t)
		}
		seen[hash] = true
		room -= chain.Size(txs[i])
	}
	for i, t := range f.offered {
		if len(foreign) == 0 || seen[t.Hash] {
			continue
		}
		if !foreign[i] && chain.Size(t.bytes) > room {
			break
		}
		f.rewritten = append(f.rewritten, t)
	}
	if f.partial && len(f.included)+len(f.rewritten) == 0 {
		p.postpone(offered)
	}
}

// postpone moves transactions to the end of the queue. If PrepareProposal keeps omitting as many as a height holds,
// they would otherwise block all others.
func (p *Pool) postpone(hashes map[journal.Hash]bool) {
	front := slices.DeleteFunc(slices.Clone(p.queue), func(t *Tx) bool { return hashes[t.Hash] })
	p.queue = append(front, slices.DeleteFunc(p.queue, func(t *Tx) bool { return !hashes[t.Hash] })...)
}

// land ends a flight, and drops the transactions that have become invalid meanwhile.
func (p *Pool) land() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.doomed {
		p.finish(t, nil, t.invalid)
	}
	p.flying, p.doomed = false, nil
}
