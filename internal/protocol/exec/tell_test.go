package exec

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// told records the codes of replies.
type told struct {
	Clients

	codes []message.ReplyCode
}

func (c *told) Add(_ *message.Request, reply message.Reply, _ int) {
	c.codes = append(c.codes, reply.Code)
}

// A client that lacks only the postponement gets no result before it, which could fill its queue (spec X15).
func TestPostponementIsRepeatedAlone(t *testing.T) {
	bundle := &message.Request{Type: message.RequestBundle}
	o := &session.Outcome{Verdict: session.Duplicate, Cached: true, Postponed: true, Executed: 2}
	o.Reply.Type = bundle.Type
	var lacksResult, hasResults told

	tell(&lacksResult, bundle, o, 0, 1)
	tell(&hasResults, bundle, o, 0, 2)

	require.Equal(t, []message.ReplyCode{message.ReplyOK, message.ReplyPostponed}, lacksResult.codes)
	require.Equal(t, []message.ReplyCode{message.ReplyPostponed}, hasResults.codes)
}

// If the results of a partly executed bundle have been dropped, its client gets one postponement (spec X15).
func TestPostponementWithoutResultsIsToldOnce(t *testing.T) {
	o := &session.Outcome{Verdict: session.Duplicate, Postponed: true, Executed: 2}
	var client told

	tell(&client, &message.Request{Type: message.RequestBundle}, o, 0, 0)

	require.Equal(t, []message.ReplyCode{message.ReplyPostponed}, client.codes)
}
