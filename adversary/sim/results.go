package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks that results reach their clients, and stay there (spec X2).

// checkOld checks that a replica withholds the replies of a block only if enough others have sent theirs.
func (o *oracle) checkOld(h *host, seq message.Seq) {
	e := o.epochAt(seq)
	executed := e.powerIf(func(r int) bool { return o.w.hosts[r].faulty || o.w.hosts[r].highestRun >= seq })
	if executed < e.quorum() && !o.w.sc.Beyond {
		o.w.fail("X2", fmt.Sprintf("replica %d sends no replies for block %d, although no quorum has executed it", h.at, seq))
	}
}

// checkKept is called once a client has counted a reply. A single operation must have ended if f+1 voters have sent its result,
// whatever they have said since.
func (c *simClient) checkKept(from message.ReplicaID, r *message.Reply) {
	isResult := r.Code == message.ReplyOK && !r.Request.IsZero() // an empty reply announces a view
	if !isResult || c.w.hosts[from].faulty || len(c.w.sc.Mistakes) > 0 {
		return
	}
	i := slices.IndexFunc(c.open, func(x *call) bool { return x.call.Digest() == r.Request })
	if i < 0 || c.open[i].call.Request().Type.Bundled() {
		return
	}
	x := c.open[i]
	if x.sent == nil {
		x.sent = map[message.Digest]map[voterIn]bool{}
	}
	content := caller.Fingerprint(r)
	if x.sent[content] == nil {
		x.sent[content] = map[voterIn]bool{}
	}
	x.sent[content][voterIn{c.epochs.Epoch(), from}] = true
	if e := c.model(); e.count(x.sent[content]) >= e.weak() {
		c.w.fail("X2", fmt.Sprintf("client %d does not accept the result of request %d, which f+1 replicas have sent", c.id, r.Number))
	}
}
