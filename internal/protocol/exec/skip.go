package exec

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Skip takes only the session table through a block that a durable application has executed and has no meta for (spec
// K7). The table's verdicts do not depend on results. A budget may, and the block in which it would is aborted.
func (x *Executor) Skip(p message.Point, requests []message.Request) {
	blank := func(outcomes []session.Outcome) ([][]byte, error) {
		lost := Batch{Requests: requests, Outcomes: outcomes}.Operations()
		if lost > 0 { // the new cluster's own table passes only through empty blocks, and stays in use
			x.skipped = x.table
		}
		return make([][]byte, lost), nil
	}
	_ = x.table.Execute(p.Seq, requests, blank, func(int, session.Outcome) {}) // blank gives it no reason to fail
	x.Load(x.table, p)
}

func (x *Executor) replyCache() ReplyCache {
	if x.table == x.skipped {
		return lostCache{}
	}
	return x.table
}

// lostCache stands for the replies of a table that lacks results. To guess them could postpone other operations than
// the cluster has.
type lostCache struct{}

var errLostCache = fmt.Errorf("the application's state is from an interrupted restore, "+
	"and the budget of the next block depends on results that it no longer has; %w", ErrDiscardState)

// ReplyRoom implements ReplyCache.
func (lostCache) ReplyRoom() int { panic(Aborted{Cause: errLostCache}) }

// CachedBytes implements ReplyCache.
func (lostCache) CachedBytes(message.SessionID) int { panic(Aborted{Cause: errLostCache}) }
