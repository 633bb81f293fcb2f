package tcp

import (
	"bytes"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
)

// A link is written by the owner of its queue (see links.Queue and ADR 041). The owner is one of these:
//
//   - the caller of Send, if the frame is short and not part of a burst;
//   - for a link to a member, the link's own writing goroutine;
//   - for a link to a client, one of the endpoint's shared writers;
//   - for a link to a client that the kernel takes no more from, a goroutine that lasts until the queue is empty.
//
// Callers and shared writers never wait for the network, and never end a link, which may wait too.

// output is the state of a link's writes.
type output struct {
	wake    links.Signal // for the link's own writing goroutine; nil for a client
	wroteAt atomic.Int64 // when the last write ended, by Endpoint.now
	next    *link        // in the list of the shared writers, whose mutex guards it

	// Used by the owner of the queue.
	ping  []byte // to be written before the next batch
	burst bool   // the last write had several frames, or followed another one within burstGap

	mu     sync.Mutex // held while records are made and written, so that sendReason keeps their order
	unsent []byte     // records that the kernel did not take
	err    error      // why no more records may be written; the next blocking write reports it
}

// A frame is written by the caller of Send only if it has at most directBytesMax, and if no write ended within
// burstGap. That is several times the cost of a write, so a caller spends a small part of its time on writes, and the
// frames of a burst share one.
const (
	directBytesMax = recordBytes
	burstGap       = 50 * time.Microsecond
)

// idleFor returns the time since the last write.
func (l *link) idleFor() time.Duration { return l.endpoint.now() - time.Duration(l.out.wroteAt.Load()) }

// onReady writes a frame that was put into the empty queue, or has it written. The caller owns the queue.
func (l *link) onReady(frameBytes int) {
	direct := l.hasClient() && frameBytes <= directBytesMax && !l.out.burst && l.idleFor() >= burstGap
	if direct && l.role == transport.Client {
		direct = l.endpoint.writers.quiet(l.endpoint.now())
	}
	if !direct || !l.tryWrite() || !l.queue.Release() {
		l.handOff()
	}
}

// handOff passes the queue from the caller to a writing goroutine.
func (l *link) handOff() {
	if l.role == transport.Client {
		l.endpoint.writers.add(l)
	} else {
		l.out.wake.Raise()
	}
}

// writeLoop is the writing goroutine of a link to a member.
func (l *link) writeLoop() error {
	for {
		select {
		case <-l.out.wake:
			if l.out.burst && l.hasClient() {
				runtime.Gosched() // lets the client's other goroutines queue their frames, so that they share the write
			}
			if err := l.drain(); err != nil {
				return err
			}
		case <-l.done:
			return nil
		}
	}
}

// drain writes until the queue is empty, and gives it up.
func (l *link) drain() error {
	for {
		if err := l.write(); err != nil {
			return linkError(err, transport.ReasonStalled)
		}
		if l.queue.Release() {
			return nil
		}
	}
}

// write writes what tryWrite has left, or else one batch. It waits for the network.
func (l *link) write() error {
	// A slow client must hold only its unsent records, which the budget counts, and not the larger buffers of a batch.
	if l.role == transport.Client && l.tryWrite() {
		return nil
	}
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	records := l.out.unsent
	l.out.unsent = nil
	if records == nil && l.out.err == nil {
		b := batches.Get().(*batch)
		defer batches.Put(b)
		records = l.encode(b)
	}
	if l.out.err != nil {
		return l.out.err
	}
	if len(records) > 0 {
		if err := l.socket.send(records); err != nil {
			return err
		}
		l.out.wroteAt.Store(int64(l.endpoint.now()))
	}
	if l.socket.keysExhausted() {
		return transport.ReasonWorn
	}
	return nil
}

// tryWrite writes one batch without waiting. If it returns false, the queue must pass to a goroutine that calls drain.
func (l *link) tryWrite() bool {
	if !l.out.mu.TryLock() {
		return false // sendReason has the lock
	}
	defer l.out.mu.Unlock()
	if l.out.unsent != nil || l.out.err != nil {
		return false
	}
	b := batches.Get().(*batch)
	defer batches.Put(b)
	if records := l.encode(b); len(records) > 0 {
		if n := l.socket.raw.write(records); n < len(records) {
			l.out.unsent = bytes.Clone(records[n:])
			return false
		}
		l.out.wroteAt.Store(int64(l.endpoint.now()))
	}
	return l.out.err == nil && !l.socket.keysExhausted()
}

// batch holds the buffers for one write, which has up to SliceBytes of each class. Idle links have none.
type batch struct {
	slices  []links.Slice
	pieces  [][]byte
	plain   []byte
	records []byte
}

var batches = sync.Pool{New: func() any { return new(batch) }}

// encode takes a due ping and a batch of slices from the queue, and returns their TLS records, which are part of b.
func (l *link) encode(b *batch) []byte {
	b.slices, b.pieces = l.queue.Take(b.slices[:0]), b.pieces[:0]
	if l.out.ping != nil {
		b.pieces, l.out.ping = append(b.pieces, l.out.ping), nil
	}
	b.pieces, b.plain = encodeSlices(b.pieces, b.plain[:0], b.slices)
	b.records, l.out.err = l.socket.seal(l.conn, b.records[:0], b.pieces...)
	l.out.burst = len(b.slices) > 1 || l.idleFor() < burstGap

	var size, frames uint64
	for _, piece := range b.pieces {
		size += uint64(len(piece))
	}
	for _, s := range b.slices {
		if s.Last() {
			frames++
		}
	}
	l.peer.Meter.BytesOut.Add(size)
	l.peer.Meter.FramesOut.Add(frames)
	clear(b.slices)
	clear(b.pieces)
	return b.records
}
