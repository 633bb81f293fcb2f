// Package ledger is the minimal application that the other systems run in comparative benchmarks. Each replica counts
// its operations and adds each to a CRC-32C, so replicas agree if their checksums are equal. Package cluster does the
// same for twothirds, so the application costs every system the same few nanoseconds.
package ledger

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// poll is the time between two comparisons in Agree.
const poll = 10 * time.Millisecond

// ErrDiffer means that replicas executed the same number of operations, but different ones or in a different order.
var ErrDiffer = errors.New("ledger: replicas differ")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Ledger records what one replica has executed. Its methods are safe for concurrent use.
type Ledger struct {
	mu     sync.Mutex
	count  uint64
	blocks uint64
	sum    uint32
}

// New returns an empty ledger.
func New() *Ledger { return new(Ledger) }

// Add executes a batch of operations. It keeps none of the slices.
func (l *Ledger) Add(ops ...[]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, op := range ops {
		l.sum = crc32.Update(l.sum, castagnoli, op)
	}
	l.count += uint64(len(ops))
	l.blocks++
}

// State returns the number of operations and their checksum.
func (l *Ledger) State() (count uint64, sum uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count, l.sum
}

// Counts returns the numbers of operations and of batches.
func (l *Ledger) Counts() (ops, batches uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count, l.blocks
}

// Agree waits until all ledgers hold the same number of operations, and at least as many as were acknowledged. It
// returns an error if they then differ, if they hold more than were submitted, or if ctx ends first. If ctx ends while
// some ledgers are merely behind, the error wraps benchmarks.ErrBehind.
func Agree(ctx context.Context, ledgers []*Ledger, acknowledged, submitted uint64) error {
	for {
		err := compare(ledgers, acknowledged, submitted)
		if err == nil || errors.Is(err, ErrDiffer) {
			return err
		}
		select {
		case <-ctx.Done():
			for _, l := range ledgers {
				if count, _ := l.State(); count >= acknowledged {
					return errors.Join(benchmarks.ErrBehind, ctx.Err(), err)
				}
			}
			return errors.Join(ctx.Err(), err)
		case <-time.After(poll):
		}
	}
}

// compare compares the ledgers once. Only ErrDiffer is final; other errors may disappear as replicas catch up.
func compare(ledgers []*Ledger, acknowledged, submitted uint64) error {
	if len(ledgers) == 0 {
		return errors.New("ledger: no replica is running")
	}
	first, sum := ledgers[0].State()
	if first > submitted {
		return fmt.Errorf("%w from the clients: %d operations executed, %d submitted", ErrDiffer, first, submitted)
	}
	if first < acknowledged {
		return fmt.Errorf("ledger: %d operations acknowledged, %d executed", acknowledged, first)
	}
	for i, l := range ledgers[1:] {
		count, other := l.State()
		if count != first {
			return fmt.Errorf("ledger: running replica %d has executed %d operations, but the first has executed %d", i+1, count, first)
		}
		if other != sum {
			return fmt.Errorf("%w: running replica %d after %d operations", ErrDiffer, i+1, count)
		}
	}
	return nil
}
