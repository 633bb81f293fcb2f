package client

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/internal/protocol/watch"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// A truncated frame, or a message that a client does not expect, counts as malformed for the replica that sent it.
func TestMalformedFrames(t *testing.T) {
	c, member := unconnected(t)
	frame := mustEncode(&message.Replies{View: 3, List: []message.Reply{
		{Replica: member.ID, Request: message.Digest{1, 2, 3}},
		{Replica: member.ID, Request: message.Digest{4}, Seq: 5, Code: 2, Number: 1 << 60, Result: []byte("result")},
	}})
	c.handle(member.Key, frame)
	require.Equal(t, caller.MemberStatus{Unasked: 2}, c.caller.Status().Members[0])

	for n := range frame {
		c.handle(member.Key, frame[:n:n])
	}
	c.handle(member.Key, mustEncode(&message.Hello{Cluster: c.validator.Cluster()}))
	c.handle(member.Key, mustEncode(&message.Status{}))
	require.Equal(t, caller.MemberStatus{Unasked: 2, Malformed: uint64(len(frame) + 2)}, c.caller.Status().Members[0])
}

// unconnected returns a client without links, and the only member of its cluster.
func unconnected(t testing.TB) (*Client, message.Member) {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	member := message.Member{ID: 10, Key: message.PublicKey{1}, Power: 1}
	c, err := assemble(Config{Genesis: message.Genesis{Members: []message.Member{member}}, Key: key})
	require.NoError(t, err)
	return c, member
}

// No frame from a replica makes the client panic, or decodes to more bytes than it has.
func FuzzHandle(f *testing.F) {
	frame, err := wire.Append(nil, &message.Replies{List: []message.Reply{{Replica: 10, Request: message.Digest{1}, Seq: 300, Number: 7, Result: []byte("r")}}})
	require.NoError(f, err)
	f.Add(frame)
	f.Add([]byte{byte(message.KindReply), 18, 4, 0, 0, 0, 1})
	f.Add(mustEncode(&message.Answers{Seq: 300, Ordered: true, List: [][]byte{{0, 1}, {}}}))
	f.Add(mustEncode(&message.Events{List: []message.Event{{}}}))
	f.Add(mustEncode(&message.Watch{}))
	c, member := unconnected(f)
	f.Fuzz(func(t *testing.T, frame []byte) {
		c.handle(member.Key, frame)
		m, _ := wire.Decode(frame)
		replies, ok := m.(*message.Replies)
		if !ok {
			return
		}
		size := 0
		for _, r := range replies.List {
			size += r.Size()
		}
		require.LessOrEqual(t, size, len(frame))
	})
}

// The text of a ResultsDifferError shows each replica's result.
func TestResultsDifferError(t *testing.T) {
	err := new(Client).explain(nil, &caller.DifferError{Results: []caller.Result{
		{Replica: 10, Size: 5, Start: []byte("now 0")}, {Replica: 11, Size: 100, Start: []byte("now 1")},
	}}, "")
	require.ErrorAs(t, err, new(*ResultsDifferError))
	require.ErrorIs(t, err, ErrForgotten)
	require.ErrorContains(t, err, `replica 10 "now 0", replica 11 "now 1"... (100 bytes)`)
}

// No answer to a waiting read makes the client panic, even if a quorum gives it (spec D1).
func FuzzAnswers(f *testing.F) {
	for _, list := range [][][]byte{nil, {{}}, {{0}}, {{1, 'e'}, {2}}, {{3}, {200}}, {{0}, {0}, {0}}} {
		f.Add(mustEncode(&message.Answers{Seq: 1 << 63, List: list}))
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		decoded, _ := wire.Decode(frame)
		m, ok := decoded.(*message.Answers)
		if !ok {
			return
		}
		c, member := unconnected(t)
		c.closed = true // it has no links to send on
		g := &readGroup{open: 2, done: make(chan struct{})}
		list := []reads.Read{{Tag: g}, {Tag: g}}
		for i := range list {
			c.reading.reader.Submit(&list[i], c.clock.Now())
		}
		m.ID = c.reading.reader.Output(c.clock.Now()).Send[0].Read.ID
		c.onAnswers(member.Key, m)
		out := outcomes{results: make([][]byte, 2)}
		c.conclude(t.Context(), list, []int{0, 1}, ErrClosed, &out)
		for i, result := range out.results {
			require.NotEqual(t, result == nil, out.errs == nil || out.errs[i] == nil, "a read has an answer or an error")
		}
	})
}

// No answer to a WATCH makes the client panic, invent events or go back, even if f+1 members give it (spec D1).
func FuzzEvents(f *testing.F) {
	const most = 1<<64 - 1
	for _, m := range []message.Events{{}, {Removed: most}, {Last: most}, {Refusal: 9, Reason: []byte{0xff}}, {List: make([]message.Event, 3)}} {
		f.Add(mustEncode(&m), uint64(0))
		f.Add(mustEncode(&m), uint64(most))
	}
	f.Fuzz(func(t *testing.T, frame []byte, after uint64) {
		decoded, _ := wire.Decode(frame)
		m, ok := decoded.(*message.Events)
		if !ok {
			return
		}
		c, member := unconnected(t)
		w, now, x := c.reading.watcher, c.clock.Now(), &watch.Fetch{After: after, Tag: make(chan struct{})}
		w.Submit(x, now)
		w.Submit(&watch.Fetch{After: after + 1, Tag: make(chan struct{})}, now)
		w.Submit(&watch.Fetch{Survey: true, Tag: make(chan struct{})}, now)
		m.ID = w.Output(now).Send[0].Watch.ID
		c.onEvents(member.Key, m)
		w.Output(now)
		require.LessOrEqual(t, len(x.Events), len(m.List))
		require.Equal(t, len(x.Events) > 0, c.watchError(&x.Result) == nil)
		require.True(t, x.Outcome != watch.Expired || x.Removed > after)
	})
}

type clockFunc func() clock.Instant

func (f clockFunc) Now() clock.Instant { return f() }

// A faulty member can guess the ID of the next READ. Its answer is not verified before that READ is sent, so it must not count
// if the READ is sent while the answer is handled (spec Q7).
func TestEarlyAnswerDoesNotEscapeVerification(t *testing.T) {
	c, member := unconnected(t)
	c.closed = true // it has no links to send on
	r, now := c.reading.reader, c.clock.Now()
	r.Submit(new(reads.Read), now)
	next := r.Output(now).Send[0].Read.ID + 1
	x := &reads.Read{Certification: new(reads.Certification), Tag: &readGroup{open: 1, done: make(chan struct{})}}
	r.Submit(x, now)
	c.clock = clockFunc(func() clock.Instant { // onAnswers reads the clock between verifying and counting
		r.Output(now)
		return now
	})

	c.onAnswers(member.Key, &message.Answers{ID: next, List: [][]byte{{0}}, Sigs: make([][message.SignatureSize]byte, 1)})

	require.Equal(t, reads.Open, x.Outcome())
}

// An unsigned answer for which no read waits still shows that its member accepts ordered queries (spec Q3).
func TestLateAnswerDescribesItsMember(t *testing.T) {
	c, member := unconnected(t)
	r := c.reading.reader
	x := &reads.Read{Tag: &readGroup{open: 1, done: make(chan struct{})}}
	r.Submit(x, c.clock.Now())
	for range 2 { // the member abstains from two rounds, and does not say that it accepts ordered queries
		id := r.Output(c.clock.Now()).Send[0].Read.ID
		r.Hear(0, &message.Answers{ID: id}, c.clock.Now())
	}

	c.onAnswers(member.Key, &message.Answers{Ordered: true})

	require.Equal(t, reads.Order, x.Outcome())
}
