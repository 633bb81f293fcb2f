package measure

import (
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Stopwatch times the stages of blocks. It forgets a block once the one 1,024 further on has started.
type Stopwatch struct {
	slots [1024]struct {
		seq   atomic.Uint64
		nanos atomic.Int64
	}
}

// Start begins a stage of a block. Only one goroutine may call it.
func (w *Stopwatch) Start(seq message.Seq, now clock.Instant) {
	s := &w.slots[seq%message.Seq(len(w.slots))]
	s.seq.Store(0) // so that Elapsed never pairs one block with the time of another
	s.nanos.Store(now.Nanos())
	s.seq.Store(uint64(seq))
}

// Elapsed returns the time since the last Start of a block, unless the block is unknown or forgotten.
func (w *Stopwatch) Elapsed(seq message.Seq, now clock.Instant) (d time.Duration, known bool) {
	s := &w.slots[seq%message.Seq(len(w.slots))]
	nanos := s.nanos.Load()
	return time.Duration(now.Nanos() - nanos), s.seq.Load() == uint64(seq)
}
