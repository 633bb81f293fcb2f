package forensics_test

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/forensics"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// A long history of views must not hide the fork at its end. To save time, unsigned votes of an unknown epoch stand for
// the 16,384 earlier views of a correct log.
func TestLongLogHidesNoCulprit(t *testing.T) {
	door, x, y := fork(t, branches["amnesia"])
	var long forensics.Records
	for i := range 1 << 18 {
		long = append(long, core.Record{Message: &message.ViewChange{Epoch: 9, View: message.View(i / 16), Signer: message.ReplicaID(i % 16)}})
	}
	found := analyse(t, door, x, append(long, y...))
	require.Equal(t, colluders, found.Convicted(0), "oversized: %v", found.Oversized)
}

// repeated is a log that has one encoded message many times, and measures the heap after each reading.
type repeated struct {
	frame []byte
	count int
	heap  *uint64
}

func (l repeated) All(visit func(uint64, *core.Record)) error {
	return l.Segment(0, func(r *core.Record) { visit(0, r) })
}

func (l repeated) Segment(_ uint64, visit func(*core.Record)) error {
	for range l.count {
		m, err := wire.Decode(append([]byte(nil), l.frame...))
		if err != nil {
			return err
		}
		visit(&core.Record{Message: m})
	}
	var s runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&s)
	*l.heap = max(*l.heap, s.HeapAlloc)
	return nil
}

// A log of huge certificates takes no more than its share of memory.
func TestForgedLogTakesBoundedMemory(t *testing.T) {
	cert := &message.CheckpointCert{Seq: 1}
	var frame []byte
	for n := 64; n <= 4096; n *= 2 {
		cert.Votes = nil
		for i := range n {
			cert.Votes = append(cert.Votes, message.CertVote{Signer: message.ReplicaID(i), Seq: 1, Sig: make([]byte, 64)})
		}
		if b, err := wire.Append(nil, cert); err == nil {
			if _, err = wire.Decode(b); err == nil {
				frame = b
			}
		}
	}
	var heap uint64
	const size = 256 << 20
	analyse(t, replica(t, 2).Door(), repeated{frame, size / len(frame), &heap})
	require.Less(t, heap, uint64(size/2))
}
