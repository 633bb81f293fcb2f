package client

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// replyOnce acts as the sender of a client with one member. That member replies to the next request by its type.
func replyOnce(c *Client, replies map[message.RequestType]message.Reply) {
	member, now := c.Members().At(0), c.clock.Now()
	for _, x := range c.caller.Output(now).Sign {
		q := x.Request()
		r := replies[q.Type]
		r.Replica, r.Request, r.Session, r.Number = member.ID, q.Digest(c.validator.Cluster()), message.SessionID{Seq: 1}, q.Number
		c.caller.Launch([]*caller.Call{x}, []message.Digest{r.Request}, []error{nil}, now)
		c.onReplies(member.Key, &message.Replies{List: []message.Reply{r}})
	}
}

// An ordered query gives way to its operation only if it needs that. The operation's result is never taken for an
// encoded answer (spec Q3).
func TestOutcomeOfAnOrderedRead(t *testing.T) {
	answer := func(encoded []byte) message.Reply {
		return message.Reply{Result: message.AppendParts(nil, [][]byte{encoded})}
	}
	data, unsupported := answer(reads.Encode([]byte("answer"), nil)), answer(reads.Unsupported(nil))
	for name, tc := range map[string]struct {
		read           orderedRead
		noOperation    bool
		opening, query message.Reply
		result, want   string // of the operation, and of the read
		err            error
		again          []int
	}{
		"answered":           {query: data, result: "result", want: "answer"},
		"unsupported":        {query: unsupported, result: "result", want: "result"},
		"no operation":       {query: unsupported, noOperation: true, err: ErrNoQuery},
		"rejected":           {query: message.Reply{Code: message.ReplyRejected}, result: "result", want: "result"},
		"left for later":     {query: answer(nil), again: []int{0}},
		"empty result":       {read: orderedRead{operation: true}},
		"result like a code": {read: orderedRead{operation: true}, result: string(reads.Unsupported(nil)), want: string(reads.Unsupported(nil))},
		"no session":         {opening: message.Reply{Code: message.ReplyFull}, again: []int{0}},
		"session needed":     {read: orderedRead{operation: true, needed: true}, opening: message.Reply{Code: message.ReplyFull}, err: ErrSessionsFull},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := unconnected(t)
			c.cfg.Logger = slog.New(slog.DiscardHandler)
			if !tc.noOperation {
				c.cfg.QueryOperation = bytes.Clone
			}
			out, again := outcomes{results: make([][]byte, 1), errs: make([]error, 1)}, make(chan []int, 1)

			go func() { again <- c.order(t.Context(), []orderedRead{tc.read}, &out) }()
			for range 3 { // the opening, the query and the operation
				synctest.Wait()
				replyOnce(c, map[message.RequestType]message.Reply{
					message.RequestOpen: tc.opening, message.RequestQuery: tc.query, message.RequestOperation: {Result: []byte(tc.result)},
				})
			}

			require.Equal(t, tc.again, <-again, name)
			require.ErrorIs(t, out.errs[0], tc.err, name)
			require.Equal(t, tc.want, string(out.results[0]), name)
		})
	}
}
