package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// On a narrow link, a member that sends large requests leaves a client with small ones a fair part of the bytes,
// whether or not it calls them overdue (spec T10).
func TestBlockSpaceIsSharedOnNarrowLinks(t *testing.T) {
	for name, overdue := range map[string]bool{"overdue": true, "ordinary": false} {
		t.Run(name, func(t *testing.T) {
			c := rated(t, 4, 0)
			measuredAt(c, flow.Whole, 6*msec)
			client, member := message.PublicKey{1}, c.members.At(3).Key
			number := uint64(0)
			add := func(key message.PublicKey, size int) {
				number++
				r := message.Request{Client: key, Session: message.SessionID{Seq: 1}, Number: number, Op: make([]byte, size)}
				if overdue && key == member {
					c.noteOverdue(3, &r)
				}
				c.pool.add(&r, ownLink, false, c.now)
			}
			for range 1000 {
				add(client, 256)
			}
			ordered := map[message.PublicKey]int{}
			for range 10 {
				for c.pool.usageOf(c.pool.clients[member], ownLink).count < overdueMax {
					add(member, rateBlock)
				}
				c.propose()
				for s := c.decided.Seq + 1; s <= c.top; s++ {
					n := c.nodes[c.own[s]]
					for _, r := range n.payload.Requests {
						ordered[r.Client] += len(r.Op)
					}
					c.markDecided(n)
					c.decided, c.held = n.point, s
				}
			}
			require.Positive(t, ordered[member])
			require.Greater(t, ordered[client], ordered[member]/8)
		})
	}
}
