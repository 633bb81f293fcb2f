package benchmarks

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// order checks that the history of the clients is linearizable (M. Herlihy and J. Wing, "Linearizability", 1990), if
// each acknowledgement includes the operation's position in the system's total order. The replicated object is then a
// counter: each operation increments it and returns the new value. The history is linearizable if positions are unique,
// and if each operation has a higher position than all that were acknowledged before it was sent. For the latter it
// suffices to remember the highest acknowledged position when an operation is sent.
//
// order is safe for concurrent use. It needs 8 KiB for each 65,536 positions that are not all acknowledged yet, and a
// few bytes for each complete range, however long the run.
type order struct {
	newest atomic.Uint64 // highest acknowledged position; written with mu held

	mu    sync.Mutex
	count uint64           // number of positions checked
	pages map[uint64]*page // by position / pageSize; nil for a full page
	wrong error            // first error
}

const pageSize = 1 << 16

// page is a set of positions.
type page struct {
	bits [pageSize / 64]uint64
	left int // number of positions not in the page
}

func newOrder() *order { return &order{pages: make(map[uint64]*page)} }

// sent returns the value to pass to acknowledged for an operation that is sent afterwards.
func (o *order) sent() uint64 { return o.newest.Load() }

// acknowledged checks the positions of operations that were sent and acknowledged together. before is the result of
// sent. submitted is the number of operations submitted so far, which limits the positions.
func (o *order) acknowledged(before, submitted uint64, positions ...uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	highest := uint64(0)
	for _, position := range positions {
		if err := o.check(before, submitted, position); err != nil && o.wrong == nil {
			o.wrong = err
		}
		highest = max(highest, position)
	}
	o.count += uint64(len(positions))
	o.newest.Store(max(o.newest.Load(), highest))
}

// observed records that a read has returned the write at this position, which later writes must follow.
func (o *order) observed(position uint64) {
	if position > o.newest.Load() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.newest.Store(max(o.newest.Load(), position))
	}
}

func (o *order) check(before, submitted, position uint64) error {
	switch {
	case position == 0 || position > submitted:
		return fmt.Errorf("an operation was executed at position %d, but only %d were submitted", position, submitted)
	case position <= before:
		return fmt.Errorf("not linearizable: the operation at position %d was sent after the one at position %d had been acknowledged",
			position, before)
	case !o.add(position):
		return fmt.Errorf("two operations were executed at position %d", position)
	}
	return nil
}

// add adds a position and reports whether it is new.
func (o *order) add(position uint64) bool {
	key, at := position/pageSize, position%pageSize
	p, known := o.pages[key]
	if !known {
		p = &page{left: pageSize}
		o.pages[key] = p
	}
	if p == nil || p.bits[at/64]&(1<<(at%64)) != 0 {
		return false
	}
	p.bits[at/64] |= 1 << (at % 64)
	p.left--
	if p.left == 0 {
		o.pages[key] = nil
	}
	return true
}

// verdict returns the number of operations checked, and the first error.
func (o *order) verdict() (uint64, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.count, o.wrong
}
