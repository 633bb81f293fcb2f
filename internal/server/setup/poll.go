package setup

import (
	"context"
	"maps"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// pollEvery is the time after which the members are asked again.
const pollEvery = 250 * time.Millisecond

// Poll asks the other members of the newest known epoch, and takes their messages for a while. A question is lost if
// its link is not up yet, so call Poll repeatedly.
func (c *Cluster) Poll(ctx context.Context, links *Links, self transport.Peer,
	questions func(transport.Peer) []message.Message, take func(transport.Peer, message.Message),
) error {
	peers := maps.Clone(c.Members)
	delete(peers, self)
	if err := links.SetMembers(peers); err != nil {
		return err
	}
	for peer := range peers {
		links.Tell(peer, questions(peer)...)
	}
	ctx, cancel := context.WithTimeout(ctx, pollEvery)
	defer cancel()
	for {
		select {
		case received := <-links.Inbox:
			take(received.From, received.Message)
		case <-ctx.Done():
			return nil
		}
	}
}
