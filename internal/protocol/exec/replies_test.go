package exec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// A replica leaves out replies only for an old block, or if a quiet client of a crowded block can do without them. It
// always tells its own process (spec X2, H2).
func TestWhichRepliesAreSent(t *testing.T) {
	a, b, own := operation(alice, 1, "a"), operation(bob, 1, "b"), operation(self, 1, "c")
	for name, c := range map[string]struct {
		block      []message.Request
		quiet, old bool
		want       []string
	}{
		"crowded":            {block: []message.Request{a, b}, want: []string{"a", "ab"}},
		"quiet":              {block: []message.Request{a}, quiet: true, want: []string{"a"}},
		"crowded and quiet":  {block: []message.Request{a, b, own}, quiet: true, want: []string{"abc"}},
		"duplicate of quiet": {block: []message.Request{a, b, a}, quiet: true, want: []string{"a"}},
		"old":                {block: []message.Request{a, a, own}, old: true, want: []string{"ac"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := opened(t)
			d := r.decide(c.block...)
			r.quiet, d.Old = c.quiet, c.old

			require.NoError(t, r.Apply(d, r, nil))

			var results []string
			for _, reply := range r.replies {
				results = append(results, string(reply.Result))
			}
			require.Equal(t, c.want, results)
		})
	}
}

// A block is executed without clients when it is replayed.
func TestBlockNeedsNoClients(t *testing.T) {
	r := opened(t)

	require.NoError(t, r.Apply(r.decide(operation(alice, 1, "a"), operation(self, 1, "b")), nil, nil))

	require.Equal(t, "ab", string(r.app.state))
}

// An ordered query sees the state after its whole block, if the application answers such queries (spec Q3).
func TestOrderedQueryFollowsItsBlock(t *testing.T) {
	for ordered, answer := range map[bool][]byte{
		true:  message.AppendAnswer(nil, message.AnswerOK, []byte("a")),
		false: message.AppendAnswer(nil, message.AnswerUnsupported, nil),
	} {
		r := opened(t, func(cfg *exec.Config) { cfg.App.OrderQueries = ordered })

		r.execute(query(bob, 1), operation(alice, 1, "a"))

		require.Equal(t, message.AppendParts(nil, [][]byte{answer}), r.replies[0].Result)
	}
}

// Answer repeats a cached result. It never reports success for a request that has not been ordered: a client gets no
// reply, and the replica's own process a refusal (spec X1).
func TestAnswerOrdersNothing(t *testing.T) {
	r := opened(t)
	done := operation(alice, 1, "a")
	r.execute(done)
	answer := func(q message.Request, want session.Verdict, replies ...message.Reply) {
		t.Helper()
		r.replies = nil
		require.Equal(t, want, r.Answer(&q, 0, r))
		require.Equal(t, replies, r.replies)
	}

	answer(done, session.Duplicate, message.Reply{Seq: 2, Session: done.Session, Result: []byte("a")})
	answer(operation(alice, 2, "b"), session.Execute)
	answer(query(alice, 2), session.Query)
	answer(opening(alice, 2), session.Opened)
	answer(opening(self, 2), session.Refused, message.Reply{Code: message.ReplyRefused})
}

// The query of a client that is not connected uses up its number, but is not evaluated (spec Q3).
func TestQueryOfAnAbsentClientIsNotEvaluated(t *testing.T) {
	var asked []message.PublicKey
	r := opened(t, func(cfg *exec.Config) {
		cfg.App.OrderQueries = true
		cfg.App.Query = func(client message.PublicKey, _ []byte) ([]byte, error) {
			asked = append(asked, client)
			return nil, nil
		}
	})
	r.execute(opening(absent, 1))
	q := query(alice, 1)
	q.Client, q.Session = absent, message.SessionID{Seq: r.Point().Seq}

	r.execute(q, query(bob, 1))

	require.Equal(t, []message.PublicKey{bob}, asked)
	require.Equal(t, session.Duplicate, r.Table().Judge(&q).Verdict)
}
