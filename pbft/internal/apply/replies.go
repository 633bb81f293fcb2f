package apply

import (
	"context"

	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// untilStopped drops the replies of a block that ends after the replica has stopped, because its results may come too
// late for the log (spec X9).
type untilStopped struct {
	Replies

	life *life.Life
}

// Add implements Replies.
func (u untilStopped) Add(q *message.Request, reply message.Reply, from int) {
	if u.life.Err() == nil {
		u.Replies.Add(q, reply, from)
	}
}

// SendRest sends a client further parts of results that are too long for one reply (spec X2).
func (x *Executor) SendRest(m *message.Requests) {
	_ = x.betweenBlocks(context.Background(), func() { // a replica that stops answers nobody
		for i := range m.List {
			x.countRejection(x.Answer(&m.List[i], int(m.From), x.replies))
		}
		x.replies.Flush()
	})
}
