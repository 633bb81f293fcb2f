package links

import (
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/transport"
)

// Meter holds the counters of the links to one peer, across reconnects. It is safe for concurrent use.
type Meter struct {
	Ups, Dropped, Superseded atomic.Uint64
	FramesIn, FramesOut      atomic.Uint64
	BytesIn, BytesOut        atomic.Uint64
	Arriving                 atomic.Bool // only the goroutine that may call the Handler sets it
	lastErr                  atomic.Pointer[error]
}

// Fail records why the link went down or did not come up.
func (m *Meter) Fail(err error) { m.lastErr.Store(&err) }

// Report copies the counters into l, and the last error unless l already has one.
func (m *Meter) Report(l *transport.Link) {
	l.Ups, l.Dropped, l.Superseded = m.Ups.Load(), m.Dropped.Load(), m.Superseded.Load()
	l.FramesIn, l.FramesOut = m.FramesIn.Load(), m.FramesOut.Load()
	l.BytesIn, l.BytesOut = m.BytesIn.Load(), m.BytesOut.Load()
	l.Arriving = m.Arriving.Load()
	if err := m.lastErr.Load(); err != nil && l.LastErr == nil {
		l.LastErr = *err
	}
}

// ReasonCounts counts events by reason. The zero value is ready to use. It is safe for concurrent use.
type ReasonCounts struct {
	counts [transport.ReasonsMax]atomic.Uint64
}

// Add adds n to the count of a reason. It ignores reason zero.
func (t *ReasonCounts) Add(r transport.Reason, n int) {
	if r != 0 {
		t.counts[r].Add(uint64(n))
	}
}

// Counts returns the counts that are not zero.
func (t *ReasonCounts) Counts() map[transport.Reason]uint64 {
	counts := make(map[transport.Reason]uint64)
	for r := range t.counts {
		if n := t.counts[r].Load(); n != 0 {
			counts[transport.Reason(r)] = n
		}
	}
	return counts
}
