package session_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// ask returns a client's CERTIFY for a request.
func ask(s message.SessionID, number uint64, request byte) *message.Certify {
	return &message.Certify{Session: s, Number: number, Request: message.Digest{request}}
}

// A replica signs a result only if it has executed exactly the request that the client names (spec X3).
func TestCertify(t *testing.T) {
	w := newFixture(t, small)
	s := w.open(alice, 1)
	execute := func(number, awaited uint64, request byte) {
		require.Equal(t, session.Execute, w.order(operation(alice, s, number, awaited)).Verdict)
		w.Store(s, number, session.Reply{Seq: w.seq, Result: []byte("33"), Request: message.Digest{request}})
	}
	execute(1, 1, 1)
	execute(2, 1, 2)
	execute(3, 1, 0) // as after a restart
	at := w.seq
	for name, row := range map[string]struct {
		client message.PublicKey
		q      *message.Certify
		want   message.Refusal
	}{
		"executed":                              {alice, ask(s, 2, 2), 0},
		"another request under its number":      {alice, ask(s, 2, 3), message.RefusalOther},
		"another's request":                     {alice, ask(s, 2, 1), message.RefusalOther},
		"no request":                            {alice, ask(s, 2, 0), message.RefusalOther},
		"a request that is not remembered":      {alice, ask(s, 3, 3), message.RefusalForgotten},
		"none that is not remembered":           {alice, ask(s, 3, 0), message.RefusalForgotten},
		"not executed":                          {alice, ask(s, 4, 4), message.RefusalUnexecuted},
		"another client's":                      {bob, ask(s, 2, 2), message.RefusalForgotten},
		"of no session":                         {alice, ask(id(2, 7), 2, 2), message.RefusalForgotten},
		"a number that no session will have":    {alice, ask(id(w.seq+1, 0), 0, 2), message.RefusalForgotten},
		"of a session that is not yet executed": {alice, ask(id(w.seq+1, 0), 2, 2), message.RefusalUnexecuted},
	} {
		r, refusal := w.Certify(row.client, row.q)
		require.Equal(t, row.want, refusal, name)
		if refusal == 0 {
			require.Equal(t, "33", string(r.Result), name)
			require.Equal(t, at-1, r.Seq, name)
		}
	}
	execute(5, 3, 5)
	_, refusal := w.Certify(alice, ask(s, 2, 2))
	require.Equal(t, message.RefusalForgotten, refusal, "the client does not await it any more")
	w.open(alice, 2)
	_, refusal = w.Certify(alice, ask(s, 5, 5))
	require.Equal(t, message.RefusalForgotten, refusal, "the session has ended")
}

// A signed result is cached as long as its reply. Neither it nor the request's digest is part of the replicated state.
func TestSignedIsNotAgreed(t *testing.T) {
	w, other := newFixture(t, small), newFixture(t, small)
	s := w.open(alice, 1)
	other.open(alice, 1)
	require.Equal(t, session.Execute, w.order(operation(alice, s, 1, 1)).Verdict)
	w.Store(s, 1, session.Reply{Seq: w.seq, Result: []byte("33"), Request: message.Digest{1}})
	other.execute(alice, s, 1, 1, "33")
	signed := &message.Result{Seq: w.seq}
	w.KeepSigned(s, 1, signed)
	w.KeepSigned(s, 2, signed)        // has no reply
	w.KeepSigned(id(7, 7), 1, signed) // is not a session
	r, refusal := w.Certify(alice, ask(s, 1, 1))
	require.Zero(t, refusal)
	require.Same(t, signed, r.Signed)

	require.Equal(t, other.Digest(), w.Digest())
	require.Equal(t, other.AppendSnapshot(nil), w.AppendSnapshot(nil))
	_, refusal = w.Clone().Certify(alice, ask(s, 1, 1))
	require.Equal(t, message.RefusalForgotten, refusal, "a table that was installed")
}
