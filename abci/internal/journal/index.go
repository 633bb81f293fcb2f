package journal

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
)

// TxsIndexed is the least number of recent transactions that Tx finds. The index is in memory, and holds up to twice as
// many, in about 40 MB.
const TxsIndexed = 250_000

// ErrNoTx says that Tx does not know a transaction.
var ErrNoTx = errors.New("not found")

// txIndex finds recent transactions by their hash.
type txIndex struct {
	mu           sync.RWMutex
	newer, older map[txKey]txPlace
	last         uint32 // the number of the newest transaction
	// The index has every transaction from the height first on, which is 0 while it has no height.
	first, firstNewer int64
}

// txKey is the first half of a hash.
type txKey [16]byte

type txPlace struct {
	height int64
	latest int64  // is above height if the transaction was executed again, and failed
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
		if x.first == 0 {
			x.first = height + 1
		}
		if x.first == height+1 && h.HasResults() {
			x.first = height
		}
		for i, hash := range slices.Backward(h.TxHashes) {
			if later, ok := x.older[txKey(hash[:])]; h.HasResults() && (!ok || later.failed && h.Response.TxResults[i].IsOK()) {
				place := placeOf(h, i, number)
				place.latest = max(height, later.latest)
				x.older[txKey(hash[:])] = place
			}
			number--
		}
	}
	return nil
}

func placeOf(h *Height, i int, number uint32) txPlace {
	return txPlace{h.Request.Height, h.Request.Height, number, uint16(i), h.Response.TxResults[i].IsErr()}
}

// add indexes the next height. If a transaction is executed again, a failure does not replace a success.
func (x *txIndex) add(h *Height) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !h.HasResults() {
		x.first = h.Request.Height + 1
		return
	}
	x.first = cmp.Or(x.first, h.Request.Height)
	if len(x.newer) >= TxsIndexed {
		x.newer, x.older, x.first = nil, x.newer, max(x.first, x.firstNewer)
	}
	if x.newer == nil {
		x.newer, x.firstNewer = make(map[txKey]txPlace), h.Request.Height
	}
	for i, hash := range h.TxHashes {
		x.last++
		place := placeOf(h, i, x.last)
		if place.failed {
			if earlier, ok := x.find(hash); ok && !earlier.failed {
				place = earlier
				place.latest = h.Request.Height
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
	x.newer, x.older, x.first = nil, nil, 0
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

// LastExecution returns the last height that contains a transaction, whatever its result, or 0. It may overlook heights
// up to after.
func (j *Journal) LastExecution(hash Hash) (height, after int64) {
	j.txs.mu.RLock()
	defer j.txs.mu.RUnlock()
	place, _ := j.txs.find(hash)
	return place.latest, cmp.Or(j.txs.first, math.MaxInt64) - 1
}

// Tx returns the height that contains a transaction, and the transaction's index in it. It finds none above the height
// through. If it finds none, the error matches ErrNoTx.
func (j *Journal) Tx(hash Hash, through int64) (*Height, int, error) {
	j.txs.mu.RLock()
	place, ok := j.txs.find(hash)
	j.txs.mu.RUnlock()
	i := int(place.index)
	if ok && place.height <= through {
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
