package client

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// A client says on each new link which cluster it takes its members for, and a replica of another one says so. All that
// the two tell each other is signed for or named by the id of a cluster, so without this neither would understand a
// word.

// greet says HELLO to members whose links have come up.
func (c *Client) greet(list []int) {
	if len(list) == 0 {
		return
	}
	frame, err := wire.Append(nil, &message.Hello{Cluster: c.door.Cluster()})
	if err != nil {
		panic("client: " + err.Error()) // it has no signatures
	}
	for _, member := range list {
		c.sendTo(member, frame)
	}
}

// greeted takes a member's answer to that, if the frame is one.
func (c *Client) greeted(member int, frame []byte) bool {
	if len(frame) == 0 || message.Kind(frame[0]) != message.KindHello {
		return false
	}
	m, err := wire.Decode(frame)
	h, ok := m.(*message.Hello)
	if err != nil || !ok || h.Cluster == c.door.Cluster() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.caller.Estrange(member, fmt.Errorf("%w: %v here, %v there", ErrOtherGenesis, c.door.Cluster(), h.Cluster))
	return true
}
