package mempool

import "github.com/twothirds-bft/twothirds/abci/internal/journal"

// recentMax is how many of the last successful transactions count as duplicates.
const recentMax = 10_000

// recent is the set of the last recentMax hashes.
type recent struct {
	set  map[journal.Hash]struct{}
	ring []journal.Hash
	next int // the oldest in a full ring
}

func (r *recent) has(hash journal.Hash) bool {
	_, ok := r.set[hash]
	return ok
}

func (r *recent) add(hash journal.Hash) {
	switch {
	case r.has(hash):
		return
	case r.set == nil:
		r.set = make(map[journal.Hash]struct{})
	}
	if len(r.ring) < recentMax {
		r.ring = append(r.ring, hash)
	} else {
		delete(r.set, r.ring[r.next])
		r.ring[r.next], r.next = hash, (r.next+1)%recentMax
	}
	r.set[hash] = struct{}{}
}
