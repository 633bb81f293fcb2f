package journal

import (
	"errors"
	"fmt"
	"slices"
	"sync"
)

// TxsIndexed is the least number of recent transactions that Tx finds. The index is in memory, and holds up to twice as
// many, in about 30 MB.
const TxsIndexed = 250_000

// ErrNoTx says that Tx does not know a transaction.
var ErrNoTx = errors.New("not found")

// txIndex finds recent transactions by their hash.
type txIndex struct {
	mu           sync.RWMutex
	newer, older map[txKey]txPlace
	last         uint32 // the number of the newest transaction
}

// txKey is the first half of a hash.
type txKey [16]byte

type txPlace struct {
	height int64
	number uint32 // counts the indexed transactions, and may wrap around
	index  uint16 // a height has at most 16,384 transactions
	failed bool
}

// load indexes the newest heights of a journal.
func (x *txIndex) load(j *Journal) error {
	first, height := j.Range()
	x.older = make(map[txKey]txPlace)
	number := x.last
	for ; height >= max(first, 1) && len(x.older) < TxsIndexed; height-- {
		h, err := j.Height(height)
		if err != nil {
			return err
		}
		for i, hash := range slices.Backward(h.TxHashes) {
			if later, ok := x.older[txKey(hash[:])]; h.HasResults() && (!ok || later.failed && h.Response.TxResults[i].IsOK()) {
				x.older[txKey(hash[:])] = placeOf(h, i, number)
			}
			number--
		}
	}
	return nil
}

func placeOf(h *Height, i int, number uint32) txPlace {
	return txPlace{h.Request.Height, number, uint16(i), h.Response.TxResults[i].IsErr()}
}

// add indexes the next height. If a transaction is executed again, a failure does not replace a success.
func (x *txIndex) add(h *Height) {
	if !h.HasResults() {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.newer) >= TxsIndexed {
		x.newer, x.older = nil, x.newer
	}
	if x.newer == nil {
		x.newer = make(map[txKey]txPlace)
	}
	for i, hash := range h.TxHashes {
		x.last++
		place := placeOf(h, i, x.last)
		if place.failed {
			if earlier, ok := x.find(hash); ok && !earlier.failed {
				continue
			}
		}
		x.newer[txKey(hash[:])] = place
	}
}

func (x *txIndex) find(hash Hash) (place txPlace, ok bool) {
	if place, ok = x.newer[txKey(hash[:])]; !ok {
		place, ok = x.older[txKey(hash[:])]
	}
	return place, ok
}

func (x *txIndex) clear() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.newer, x.older = nil, nil
}

// recentTxs is the size of CometBFT's cache of transactions.
const recentTxs = 10_000

// Succeeded reports whether a transaction is among the last 10,000, and had the code 0.
func (j *Journal) Succeeded(hash Hash) bool {
	j.txs.mu.RLock()
	defer j.txs.mu.RUnlock()
	place, ok := j.txs.find(hash)
	return ok && !place.failed && j.txs.last-place.number < recentTxs
}

// Tx returns the height that contains a transaction, and the transaction's index in it. It finds none above the height
// through. If it finds none, the error matches ErrNoTx.
func (j *Journal) Tx(hash Hash, through int64) (*Height, int, error) {
	j.txs.mu.RLock()
	place, ok := j.txs.find(hash)
	j.txs.mu.RUnlock()
	if i := int(place.index); ok && place.height <= through {
		h, err := j.Height(place.height)
		if err == nil && i < len(h.TxHashes) && h.TxHashes[i] == hash {
			return h, i, nil
		}
		if err != nil && !errors.Is(err, ErrNoHeight) {
			return nil, 0, err
		}
	}
	return nil, 0, fmt.Errorf("tx (%X) %w; a replica finds the last %d transactions of the heights that it retains", hash, ErrNoTx, TxsIndexed)
}
