package session_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Execute decides at execution time whether a request is a duplicate, expired or refused (spec N1). A request that is
// repeated within a block gets the result of its first execution (spec X1).
func TestExecute(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	bundle := *operation(alice, s, 2, 1)
	bundle.Type, bundle.Op = message.RequestBundle, message.AppendBundle(nil, [][]byte{[]byte("a"), []byte("b")})
	reqs := []message.Request{*operation(alice, s, 1, 1), bundle, *operation(alice, s, 1, 1), *operation(bob, s, 3, 1), *opening(carol, 1)}

	var verdicts []session.Verdict
	var results []string
	run := func(outcomes []session.Outcome) ([][]byte, error) {
		for _, o := range outcomes {
			verdicts = append(verdicts, o.Verdict)
		}
		return [][]byte{[]byte("one"), []byte("two"), []byte("three")}, nil
	}
	require.NoError(t, w.Execute(9, reqs, run, func(i int, o session.Outcome) {
		m := o.Conclude(9, &reqs[i])
		results = append(results, string(m.Result))
	}))
	require.Equal(t, []session.Verdict{session.Execute, session.Execute, session.Duplicate, session.Expired, session.Opened}, verdicts)
	require.Equal(t, []string{"one", string(message.AppendParts(nil, [][]byte{[]byte("two"), []byte("three")})), "one", "", ""}, results)
	require.Equal(t, "one", string(w.Judge(&reqs[0]).Reply.Result), "the reply is kept")
}

func TestExecuteRefusesOtherResults(t *testing.T) {
	w := newFixture(t, small)
	reqs := []message.Request{*operation(alice, w.open(alice, 1), 1, 1)}
	none := func(int, session.Outcome) { t.Error("there is no outcome") }
	for n, why := range map[int]error{0: session.ErrResults, 2: session.ErrResults, 1: errors.ErrUnsupported} {
		w.seq++
		reqs[0].Number++
		require.ErrorIs(t, w.Execute(w.seq, reqs, func([]session.Outcome) ([][]byte, error) {
			if n == 1 {
				return nil, why
			}
			return make([][]byte, n), nil
		}, none), why)
	}
}

// A repeated request gets its cached reply even if a later request of the same block drops that reply (spec X2).
func TestRepeatedRequestKeepsItsReplyWithinABlock(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	require.Equal(t, session.Execute, w.verdict(operation(alice, s, 1, 1)))
	first := session.Reply{Seq: w.seq}
	w.Store(s, 1, first)
	reqs := []message.Request{*operation(alice, s, 1, 1), *opening(alice, 2)}
	none := func([]session.Outcome) ([][]byte, error) { return nil, nil }

	var told []session.Outcome
	err := w.Execute(w.seq+1, reqs, none, func(_ int, o session.Outcome) { told = append(told, o) })

	require.NoError(t, err)
	require.Equal(t, session.Outcome{Verdict: session.Duplicate, Session: s, Cached: true, Reply: first}, told[0])
	require.Zero(t, w.CachedBytes(s), "the session has ended")
}
