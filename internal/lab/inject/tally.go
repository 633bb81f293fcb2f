package inject

import (
	"runtime"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/transport"
)

// Counters returns what the replica has done in this process. It leaves out the processor time and the allocations,
// which belong to the whole process.
func (r *Replica) Counters() benchmarks.Counters {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tally.add(r.running)
	c := r.tally.sum
	c.Signed, c.Syncs, c.LogBytes = r.signed.Load(), r.disk.syncs.Load(), r.disk.bytes.Load()
	return c
}

// WithProcess returns c with the processor time and the allocations of this process.
func WithProcess(c benchmarks.Counters) benchmarks.Counters {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	c.CPU, c.Mallocs = benchmarks.ProcessCPU(), m.Mallocs
	return c
}

// tally sums the engine's counters. Those begin anew at each start, and disappear with their links.
type tally struct {
	sum, last benchmarks.Counters
	bytes     map[transport.Peer]uint64 // of each link, at the last reading
}

func work(r *pbft.Replica, s *pbft.Status) benchmarks.Counters {
	return benchmarks.Counters{Verified: s.Checked, Blocks: uint64(s.Executed), Executed: measure.OfReplica(r).Operations.Load()}
}

// begin leaves out what a replica has replayed during its start.
func (t *tally) begin(r *pbft.Replica) { t.last, t.bytes = work(r, new(r.Status())), nil }

// add adds what the replica, which may be nil, has done since the last reading.
func (t *tally) add(r *pbft.Replica) {
	if r == nil {
		return
	}
	s := r.Status()
	now, before := work(r, &s), t.bytes
	t.sum, t.last, t.bytes = t.sum.Plus(now.Minus(t.last)), now, make(map[transport.Peer]uint64, len(s.Links))
	for _, l := range s.Links {
		n, sum := l.BytesOut, &t.sum.WireBytes
		if l.Role == transport.Client {
			n, sum = l.BytesIn+l.BytesOut, &t.sum.ClientBytes
		}
		t.bytes[l.Peer] = n
		if n >= before[l.Peer] { // otherwise it is a new link
			n -= before[l.Peer]
		}
		*sum += n
	}
}
