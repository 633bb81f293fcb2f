package apply

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file runs queries on the views of a pbft.Viewer (spec Q8).

// ownQueriesMax bounds the queries of this process that run or wait for a view. Further callers wait before the queue.
const ownQueriesMax = 256

var errGoexit = errors.New("it called runtime.Goexit, as a failed assertion of a test does")

// ownQuery is a call of QueryLocally.
type ownQuery struct {
	answer []byte
	err    error
	done   chan struct{} // closed once the other fields are set
}

// queryLocally is Executor.QueryLocally.
func (s *viewer) queryLocally(ctx context.Context, query []byte) ([]byte, error) {
	x := s.x
	select {
	case s.ownTurn <- struct{}{}:
		defer func() { <-s.ownTurn }()
	case <-ctx.Done():
	case <-x.Done():
	}
	if err := cmp.Or(ctx.Err(), x.Err()); err != nil {
		return nil, err
	}
	q := &ownQuery{done: make(chan struct{})}
	m := &message.Read{Queries: [][]byte{bytes.Clone(query)}}
	s.update(func() {
		s.lastOwn++
		m.ID = s.lastOwn
		s.own[m.ID] = q
		s.views.AddOwn(m)
	})
	select {
	case <-q.done:
		return q.answer, q.err
	case <-ctx.Done():
	case <-x.Done():
	}
	s.update(func() {
		delete(s.own, m.ID)
		s.views.Withdraw(x.Key, m.ID, false, x.Clock.Now())
	})
	return nil, cmp.Or(ctx.Err(), x.Err())
}

// reader is the state of a goroutine that runs jobs.
type reader struct {
	*viewer

	replies Replies
}

// outcome is that of one query. There is none if the query was interrupted.
type outcome struct {
	answer []byte
	err    error
}

// serve runs the jobs of a view until it is idle or closed.
func (r *reader) serve(v *view) {
	var mustClose bool
	defer func() {
		if mustClose {
			r.close(v)
		}
	}()
	for j := v.Job; j != nil; {
		mustClose = true // if the query calls runtime.Goexit
		answered, own := r.run(v, j)
		r.update(func() {
			r.conclude(j, own)
			mustClose = r.views.Finish(&v.View, answered, r.x.Clock.Now())
			if j.Interrupted != reads.NotInterrupted {
				v.ctx, v.cancel = context.WithCancel(r.x.Context())
			}
			j = v.Job // an idle view may belong to another reader as soon as the lock is free
		})
	}
}

// run runs a job, and sends its answers unless it is one of this process.
func (r *reader) run(v *view, j *reads.Job) (answered bool, own *outcome) {
	x := r.x
	if j.Client == x.Key {
		o, ok := r.query(v, j.Client, j.Read.Queries[0])
		if !ok {
			return false, nil
		}
		return true, &outcome{bytes.Clone(o.answer), o.err}
	}
	answer := func(query []byte) []byte {
		if o, ok := r.query(v, j.Client, query); ok {
			return reads.Encode(o.answer, o.err)
		}
		return nil
	}
	more := func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.views.MayGoOn(&v.View, x.Clock.Now()) && x.Err() == nil
	}
	if j.Read != nil {
		answered = r.answerRead(v, j, answer, more)
	} else {
		j.Reply.Result = reads.EvaluateOrdered(j.Request.Queries(), answer, more)
	}
	if j.Request != nil {
		began := x.Clock.Now()
		r.replies.Add(j.Request, *j.Reply, 0)
		r.replies.Flush()
		j.Sending = x.Clock.Now().Sub(began)
	}
	return answered, nil
}

// answerRead reports whether it has sent anything. It does not if the first query is interrupted, because the client would take
// that for an abstention, and order the query.
func (r *reader) answerRead(v *view, j *reads.Job, answer func([]byte) []byte, more func() bool) bool {
	list, toSign := r.x.AnswerWith(j.Client, j.Read, answer, more)
	if len(list) == 0 && v.ctx.Err() != nil {
		return false
	}
	if j.Request == nil { // countQueries has counted the others
		r.x.countReads(j.Read.Stale, len(list))
	}
	began := r.x.Clock.Now()
	r.x.attester.signAndSend(j.Client, &message.Answers{ID: j.Read.ID, Seq: v.Seq, Ordered: v.orders, List: list}, toSign)
	if len(toSign) == 0 { // signatures are charged
		j.Sending = r.x.Clock.Now().Sub(began)
	}
	return true
}

// query runs one query, and reports whether its outcome counts. After an interruption it does not, or a quorum might sign
// "context canceled".
func (r *reader) query(v *view, client message.PublicKey, query []byte) (o outcome, ok bool) {
	if v.ctx.Err() != nil {
		return o, false
	}
	query = bytes.Clone(query) // the application may overwrite it, and it may have to run again
	r.call(v, "Query", func() error {
		o.answer, o.err = r.x.ask(client, func() ([]byte, error) { return v.state.Query(v.ctx, client, query) })
		return nil
	})
	return o, v.ctx.Err() == nil && r.x.Err() == nil
}

// conclude counts a job that has run, and tells a caller in this process how it has ended. r.mu is held.
func (r *reader) conclude(j *reads.Job, own *outcome) {
	m := &r.x.Measures
	if j.Interrupted != reads.NotInterrupted {
		m.Interruptions[j.Interrupted-reads.CallerLeft].Add(1)
	}
	if j.Client != r.x.Key || r.own[j.Read.ID] == nil {
		return
	}
	q := r.own[j.Read.ID]
	switch {
	case own != nil:
		q.answer = own.answer
		q.err = asRefusal(own.err)
		m.Reads[measure.ReadLocal].Add(1)
	case j.Interrupted == reads.TimedOut:
		q.err = fmt.Errorf("pbft: the query has run for Config.QueryTimeout, %v: %w", r.x.QueryTimeout, context.DeadlineExceeded)
	default:
		return
	}
	delete(r.own, j.Read.ID)
	close(q.done)
}
