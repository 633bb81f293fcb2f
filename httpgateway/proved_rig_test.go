package httpgateway

import (
	"context"
	"fmt"
	"iter"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	roundTrip = 100 * time.Millisecond // of the fake's certified reads
	batchMax  = 100
)

var (
	challenge     = [32]byte{0: 0xab, 31: 1}
	withChallenge = fmt.Sprintf("?challenge=%x", challenge)
)

// ledger is the part of the fake cluster that makes proofs, without signatures. Event n is of block n. Once last is above 0, watches
// follow the ledger too.
type ledger struct {
	generation, removed, last atomic.Uint64
	changes                   atomic.Uint64 // of members
	churn, churnUntil         atomic.Uint64 // each read adds and removes so many events, until so many are removed
	code                      atomic.Uint32 // of every answer
	silent                    atomic.Bool   // ranges are never signed
	asked                     [3]atomic.Int64
}

func (l *ledger) epoch() message.Epoch { return message.Epoch(l.changes.Load()) }

func (f *fake) prove(ctx context.Context, q readproof.Question, atLeast message.Seq) (*readproof.Proof, error) {
	f.asked[q.Topic].Add(1)
	proof := &readproof.Proof{Question: q, Cluster: f.id, Epoch: f.epoch()}
	if q.Topic == message.TopicEvents && f.silent.Load() {
		<-ctx.Done()
	}
	if !adminserver.Pause(ctx, roundTrip) {
		return nil, ctx.Err()
	}
	if f.removed.Load() < f.churnUntil.Load() {
		f.last.Add(f.churn.Load())
		f.removed.Add(f.churn.Load())
	}
	code, data := message.AnswerCode(f.code.Load()), q.Query
	have := reads.Position{Generation: f.generation.Load(), Removed: f.removed.Load(), Last: f.last.Load()}
	switch q.Topic {
	case message.TopicPosition:
		data = have.Encode()
	case message.TopicEvents:
		r, _ := reads.ParseRange(q.Query)
		if r.Generation != have.Generation || r.After < have.Removed || r.Last != uint64(atLeast) {
			code = message.AnswerFailed
		}
	}
	proof.Answer = message.AppendAnswer(nil, code, data)
	return proof, *f.failure.Load()
}

func (l *ledger) watch(ctx context.Context, at client.Cursor) iter.Seq2[[]client.Event, error] {
	return func(yield func([]client.Event, error) bool) {
		for at.Event >= l.last.Load() {
			if !adminserver.Pause(ctx, roundTrip/10) {
				yield(nil, ctx.Err())
				return
			}
		}
		if at.OrOldest {
			at.Event = max(at.Event, l.removed.Load())
		}
		var batch []client.Event
		for at.Event < l.last.Load() && len(batch) < batchMax {
			at.Event++
			batch = append(batch, client.Event{Cursor: at, Block: message.Seq(at.Event)})
		}
		yield(batch, nil)
	}
}

// simulateEvents begins with the events 4 to 9.
func simulateEvents(t *testing.T, cfg Config, test func(*testing.T, *rig)) {
	simulate(t, cfg, func(t *testing.T, r *rig) {
		r.removed.Store(3)
		r.last.Store(9)
		test(t, r)
	})
}

func (r *rig) sendProved(after string, headers ...string) *caller {
	return r.send(events+withChallenge+"&after="+after, "", headers...)
}

// positioned reads the first message of a proved stream.
func (c *caller) positioned() reader {
	c.t.Helper()
	s := follow(c.t, c.header())
	require.Equal(c.t, message.TopicPosition, s.proof().Topic)
	return s
}

// proof reads a message of a proved stream, whose name and id must agree with its proof.
func (r reader) proof() *readproof.Proof {
	r.t.Helper()
	name, id := r.line("event: "), ""
	if name == "events" {
		id = r.line("id: ")
	}
	data := r.line("data: ")
	require.NotEqual(r.t, "problem", name, data)
	p, err := readproof.Parse(decode(r.t, described("components", "schemas", "Proof"), data).Proof)
	require.NoError(r.t, err)
	require.Empty(r.t, r.line(""))
	if name == "position" {
		require.Equal(r.t, readproof.Question{Topic: message.TopicPosition, Challenge: challenge, Query: []byte{}}, p.Question)
		return p
	}
	got, _ := reads.ParseRange(p.Query)
	require.Equal(r.t, message.TopicEvents, p.Topic)
	require.Zero(r.t, p.Challenge, "a shared proof reveals nobody's challenge")
	require.EqualValues(r.t, message.AnswerOK, p.Answer[0])
	require.Equal(r.t, client.Cursor{Cluster: p.Cluster, Generation: got.Generation, Event: got.Last}.String(), id)
	return p
}

func (r reader) covers(after, last uint64) *readproof.Proof {
	r.t.Helper()
	p := r.proof()
	got, _ := reads.ParseRange(p.Query)
	require.Equal(r.t, []uint64{after, last}, []uint64{got.After, got.Last})
	return p
}
