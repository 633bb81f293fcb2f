package client

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// A client sends its cluster id on each new link, and a replica of another cluster answers with its own. All other
// messages depend on the cluster id, so without this exchange a wrong genesis would look like silence.

// greet sends HELLO to members whose links have come up.
func (c *Client) greet(members *message.Members, list []int) {
	for _, member := range list {
		c.sendTo(members.At(member).Key, mustEncode(&message.Hello{Cluster: c.validator.Cluster()}))
	}
}

// prefer tells members whether to send replies that they are not asked for (spec H1). If the message is lost, the
// member is replaced like one that is silent, or replies needlessly.
func (c *Client) prefer(members *message.Members, list []caller.Preference) {
	for i := range list {
		c.sendTo(members.At(list[i].To).Key, mustEncode(&list[i].Prefer))
	}
}

// onHealth handles a member's answer to a ping, which shows that the link works (spec T13).
func (c *Client) onHealth(peer transport.Peer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if member := c.Members().IndexOfKey(peer); member >= 0 {
		c.caller.Heard(member, c.clock.Now())
		c.kick()
	}
}

// onHello handles a member's HELLO, which a correct member sends only if it has another genesis.
func (c *Client) onHello(peer transport.Peer, h *message.Hello) {
	if h.Cluster == c.validator.Cluster() {
		c.onReplies(peer, nil)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	member := c.Members().IndexOfKey(peer)
	if member < 0 {
		return
	}
	c.caller.NoteOtherGenesis(member, fmt.Errorf("%w (cluster %v here, %v at the replicas)%s", ErrOtherGenesis, c.validator.Cluster(), h.Cluster, c.otherLevels.Advice(h.Cluster)))
	if err := c.caller.WrongGenesis(); err != nil {
		interrupt(&c.refusals.reads, err)
	}
}
