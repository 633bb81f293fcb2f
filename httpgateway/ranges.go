package httpgateway

import (
	"context"
	"errors"
	"sync"

	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// If each stream had its own ranges proved, the replicas' signatures would grow with the number of readers. So streams at the
// same cursor share the proof of their next range. The first one asks the replicas, and the others wait for it or find the
// proof in a cache.
//
// No caller can delay the others in that way. A stream offers its range only after the scheduler has started it. From then until
// the outcome, it neither writes to its reader nor stops if that disconnects. It keeps its place among the streams meanwhile, so
// Config.StreamsMax also bounds the proofs in flight.

// rangeBytesMax bounds the cached proofs. Beyond it the oldest are dropped, and a stream that needs one asks again.
const rangeBytesMax = 4 << 20

var (
	errRangeRefused = errors.New("the replicas no longer offer the next events; open the stream again to learn why")
	errRangeHeld    = errors.New("the cluster is busy, and this token or address has had more than its share; open fewer streams")
)

// confirmedRange names events that a watch has confirmed.
type confirmedRange struct {
	reads.Range
	block message.Seq // of the last one
}

type rangeStart struct{ generation, after uint64 }

func (r confirmedRange) start() rangeStart { return rangeStart{r.Generation, r.After} }

// provedRange is a proof that is cached or in flight.
type provedRange struct {
	confirmedRange
	done chan struct{} // closed when the following fields are set

	proof []byte
	epoch message.Epoch
	err   error
}

// serves reports whether r is worth sharing with a stream that wants a range with the same start. One that catches up needs long
// ranges, because its reader verifies the signatures of each.
func (r *provedRange) serves(want confirmedRange) bool {
	return r != nil && r.Last-r.After >= (want.Last-want.After)/2
}

// rangeCache is ready for use as its zero value.
type rangeCache struct {
	mu      sync.Mutex
	byStart map[rangeStart]*provedRange
	proved  []*provedRange // oldest first; some may have left byStart
	bytes   int            // of their proofs
}

// find returns a range that serves a stream, or nil.
func (c *rangeCache) find(want confirmedRange) *provedRange {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.byStart[want.start()]; r.serves(want) {
		return r
	}
	return nil
}

// findOrAdd is like find, but adds a missing range. The caller must then set its outcome, and call finish.
func (c *rangeCache) findOrAdd(want confirmedRange) (_ *provedRange, added bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.byStart[want.start()]; r.serves(want) {
		return r, false
	}
	if c.byStart == nil {
		c.byStart = make(map[rangeStart]*provedRange)
	}
	r := &provedRange{confirmedRange: want, done: make(chan struct{})}
	c.byStart[want.start()] = r
	return r, true
}

func (c *rangeCache) finish(r *provedRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(r.done)
	if r.err != nil {
		c.dropLocked(r)
		return
	}
	c.proved = append(c.proved, r)
	c.bytes += len(r.proof)
	for c.bytes > rangeBytesMax {
		c.dropLocked(c.proved[0])
		c.bytes -= len(c.proved[0].proof)
		c.proved[0] = nil
		c.proved = c.proved[1:]
	}
}

func (c *rangeCache) drop(r *provedRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropLocked(r)
}

func (c *rangeCache) dropLocked(r *provedRange) {
	if c.byStart[r.start()] == r {
		delete(c.byStart, r.start())
	}
}

// shareRange returns a proof that begins where want does. It is of the newest epoch that the gateway knows, because a reader
// that has seen that epoch refuses earlier ones.
func (s *stream) shareRange(ctx context.Context, want confirmedRange) (*provedRange, error) {
	for ctx.Err() == nil {
		r := s.g.ranges.find(want)
		if r == nil {
			r = s.requestRange(ctx, want)
		}
		if r == nil {
			return nil, errRangeHeld
		}
		select {
		case <-r.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if r.err != nil {
			return nil, r.err
		}
		if r.epoch >= s.g.cluster.epoch() {
			return r, nil
		}
		s.g.ranges.drop(r)
	}
	return nil, ctx.Err()
}

// requestRange has a range proved at the expense of the stream's source. It may return nil if the scheduler holds that source until
// the timeout. It takes no place among the calls, because a stream has its own memory, and stalled operations must not stop it.
func (s *stream) requestRange(ctx context.Context, want confirmedRange) *provedRange {
	ctx, cancel := context.WithTimeout(ctx, s.g.cfg.Timeout)
	defer cancel()
	c := &call{kind: kindRange}
	started := s.g.scheduler.enter(s.source, c) || s.awaitStart(ctx, c)
	defer s.g.scheduler.leave(c)
	if !started {
		return s.g.ranges.find(want) // another stream may have asked meanwhile
	}
	r, added := s.g.ranges.findOrAdd(want)
	if added {
		r.proof, r.epoch, r.err = s.g.proveRange(want)
		s.g.ranges.finish(r)
		c.noteOutcome(len(r.proof), r.err)
	}
	return r
}

func (g *Gateway) proveRange(want confirmedRange) ([]byte, message.Epoch, error) {
	ctx, cancel := context.WithTimeout(g.running, g.cfg.Timeout)
	defer cancel()
	proof, err := g.cluster.prove(ctx, readproof.Question{Topic: message.TopicEvents, Query: want.Encode()}, want.block)
	if err != nil {
		return nil, 0, err
	}
	if code, _ := proof.Outcome(); code != message.AnswerOK {
		return nil, 0, errRangeRefused
	}
	return proof.Encode(), proof.Epoch, nil
}
