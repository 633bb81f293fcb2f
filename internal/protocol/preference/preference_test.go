package preference_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/preference"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

var key = message.PublicKey{1}

func request(id message.Seq, number uint64) *message.Request {
	return &message.Request{Client: key, Session: message.SessionID{Seq: id}, Number: number}
}

// A quiet client still gets the first result on each connection, which establishes it (spec H1, H2, D1).
func TestQuiet(t *testing.T) {
	var table preference.Table
	for range 2 {
		require.True(t, table.Wanted(request(1, 1)))
		table.Prefer(key, &message.Prefer{Quiet: true})
		require.True(t, table.Wanted(request(1, 2)))
		require.False(t, table.Wanted(request(1, 3)))
		table.Prefer(key, &message.Prefer{})
		require.True(t, table.Wanted(request(1, 4)))
		table.Prefer(key, &message.Prefer{Quiet: true})
		table.Forget(key)
	}
}

// A request that the client sends is answered, whether it is executed before or afterwards (spec H2).
func TestAskingAlwaysWorks(t *testing.T) {
	var table preference.Table
	ask := func(q *message.Request) []message.Request { return table.Asked(key, []message.Request{*q}) }
	table.Prefer(key, &message.Prefer{Quiet: true})
	table.Wanted(request(1, 1))

	require.Empty(t, ask(request(1, 2)))
	require.True(t, table.Wanted(request(1, 2)))
	require.False(t, table.Wanted(request(1, 3)))
	require.Len(t, ask(request(1, 3)), 1)

	require.False(t, table.Wanted(request(2, 1)), "numbers begin again in a new session")
	require.Empty(t, ask(request(3, 1)), "a replica that has not opened the session would call it expired")
	require.True(t, table.Wanted(request(3, 1)))
}

func TestCrowded(t *testing.T) {
	var block []message.Request
	for i := range 3 * preference.FewClients {
		block = append(block, message.Request{Client: message.PublicKey{byte(i % preference.FewClients)}})
	}
	require.False(t, preference.Crowded(block, preference.FewClients))
	require.True(t, preference.Crowded(append(block, message.Request{Client: message.PublicKey{99}}), preference.FewClients))
}

// Only short new results and the answers to queries may be left out (spec H2).
func TestOptional(t *testing.T) {
	for v := session.Execute; v <= session.Query; v++ {
		require.Equal(t, v == session.Execute || v == session.Query, preference.Optional(&session.Outcome{Verdict: v}), v)
	}
	require.False(t, preference.Optional(&session.Outcome{Verdict: session.Execute, Reply: session.Reply{Result: make([]byte, 5000)}}))
}
