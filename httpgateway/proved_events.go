package httpgateway

import (
	"context"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file streams events with proofs (spec W9).
//
// Proving events as queries are proved would cost a quorum's signatures for each reader, because each has its own challenge.
// But an event never changes within a recovery generation, so its proof need not be recent. A weak quorum signs a range of
// events without a challenge, and streams share that proof (ranges.go).
//
// Ranges alone would let a gateway choose where a stream begins, or claim that events have expired. Those are claims about
// the present. A stream therefore begins with a proof of the position, which has the generation and the numbers of the
// retained events, and which a quorum signs with the reader's challenge. These invariants hold:
//
//   - The stream moves its cursor only by the proofs that it has sent, exactly as the reader does.
//   - Each range after the first begins where the previous one has ended.
//   - The stream skips only events that a position has proved to be removed, and only if the reader accepts a gap.

// gapAttemptsMax bounds the attempts to prove events before they expire. After that the stream ends with a problem.
const gapAttemptsMax = 16

// provedStream sends a proof of the events' position, and then proofs of consecutive ranges.
type provedStream struct {
	*stream
	question readproof.Question // of the positions
	fromNow  bool
	at       client.Cursor // of the reader
	last     uint64        // the last event in the newest position
}

// runProved is the rest of run for a stream with a challenge.
func (s *stream) runProved(ctx context.Context) *problem {
	challenge, p := s.challenge()
	if p != nil {
		return p
	}
	proved := &provedStream{stream: s, question: readproof.Question{Topic: message.TopicPosition, Challenge: challenge}}
	if p := proved.parseStart(ctx); p != nil {
		return p
	}
	position, p := s.prove(ctx, &s.g.positions, proved.question)
	if p != nil {
		return p
	}
	stop := s.beat(ctx)
	defer stop()
	p = proved.follow(ctx, position)
	if ctx.Err() == nil {
		s.report(p)
	}
	return nil
}

func (s *provedStream) parseStart(ctx context.Context) *problem {
	s.fromNow = s.requested() == "now"
	valid := s.fromNow || s.at.UnmarshalText([]byte(s.requested())) == nil
	if valid && (s.at.Cluster.IsZero() || s.at.Cluster == s.g.cluster.Cluster()) {
		return nil
	}
	_, p := s.start(ctx) // explains a malformed or foreign cursor, for which a reader needs no proof
	return p
}

// follow sends proofs, and returns the problem that ends the stream.
func (s *provedStream) follow(ctx context.Context, position *readproof.Proof) *problem {
	if p := s.sendPosition(ctx, position); p != nil {
		return p
	}
	if s.at.OrOldest {
		if p := s.crossGap(ctx); p != nil {
			return p
		}
	}
	for {
		r, err := s.nextRange(ctx, s.at)
		if err != nil {
			return explain(err)
		}
		s.sendRange(ctx, r)
	}
}

// sendPosition sends a position, and moves the cursor as the reader will.
func (s *provedStream) sendPosition(ctx context.Context, proof *readproof.Proof) *problem {
	s.sendProof(ctx, "event: position\n", proof.Encode())
	code, data := proof.Outcome()
	position, ok := reads.ParsePosition(data)
	switch {
	case code == message.AnswerUnsupported:
		return explain(client.ErrNoEvents)
	case code != message.AnswerOK || !ok:
		return forbidden.with("the replicas do not let the gateway watch: %s", data)
	}
	if s.at.Cluster.IsZero() {
		s.at.Cluster, s.at.Generation = proof.Cluster, position.Generation
	}
	if s.fromNow {
		s.at.Event = position.Last
	}
	expired := s.at.Event < position.Removed && !s.at.OrOldest
	s.at.Event = max(s.at.Event, position.Removed)
	s.last = position.Last
	switch {
	case s.at.Generation < position.Generation:
		return explain(client.ErrWithdrawn)
	case s.at.Generation > position.Generation:
		return unavailable.with("the cursor is of recovery generation %d, but the cluster is in %d", s.at.Generation, position.Generation)
	case expired:
		return explain(&client.ExpiredError{Oldest: s.at})
	}
	return nil
}

// crossGap sends the first range of a stream that accepts a gap.
//
// The reader skips only events that a position has proved to be removed. But if every block removes events, the oldest one of
// a position is gone before it can be signed. After each such failure, the stream therefore aims further ahead. Once it has a
// proof, it keeps that until a position has caught up with it, and meanwhile tries the oldest event again. One of the two
// succeeds, because that event can only fail by being removed.
func (s *provedStream) crossGap(ctx context.Context) *problem {
	var kept *provedRange
	began := s.at.Event
	for range gapAttemptsMax {
		aim := s.at
		if kept == nil && aim.Event < s.last {
			aim.Event += min(2*(aim.Event-began), s.last-aim.Event-1)
		}
		r, err := s.nextRange(ctx, aim)
		if err != nil && !errors.Is(err, errRangeRefused) {
			return explain(err)
		}
		if err == nil && (kept == nil || r.After < kept.After) {
			kept = r
		}
		if !s.accepts(kept) {
			if p := s.renewPosition(ctx); p != nil {
				return p
			}
		}
		if kept != nil && kept.epoch < s.g.cluster.epoch() {
			kept = nil
		}
		if s.accepts(kept) {
			s.sendRange(ctx, kept)
			return nil
		}
	}
	return unavailable.with("the oldest events expire faster than they can be proved; try again, or begin with now")
}

// accepts reports whether the reader would take a range as its first. The range may be nil.
func (s *provedStream) accepts(r *provedRange) bool { return r != nil && r.After <= s.at.Event }

func (s *provedStream) renewPosition(ctx context.Context) *problem {
	position, p := s.prove(ctx, &s.g.positions, s.question)
	if p != nil {
		return p
	}
	return s.sendPosition(ctx, position)
}

// nextRange waits for the events after a cursor, and proves some of them. Each range needs a watch of its own, because a
// shared proof need not end where the batch does.
func (s *provedStream) nextRange(ctx context.Context, after client.Cursor) (*provedRange, error) {
	var want confirmedRange
	for batch, err := range s.watch(ctx, after) {
		if err != nil {
			return nil, err
		}
		last := batch[len(batch)-1]
		want.Range = reads.Range{Generation: after.Generation, After: batch[0].Cursor.Event - 1, Last: last.Cursor.Event}
		want.block = last.Block
		break
	}
	return s.shareRange(ctx, want)
}

func (s *provedStream) sendRange(ctx context.Context, r *provedRange) {
	s.at.Event, s.at.OrOldest = r.Last, false
	s.sendProof(ctx, fmt.Sprintf("event: events\nid: %s\n", s.at), r.proof)
}

func (s *provedStream) sendProof(ctx context.Context, fields string, proof []byte) {
	s.sendInTurn(ctx, len(proof), func() {
		fmt.Fprint(s.w, fields, "data: ")
		onlyProof(proof).encode(s.w)
		fmt.Fprint(s.w, "\n")
	})
}
