package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/pool"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// On a narrow link, a member that sends large requests leaves a client with small ones a fair part of the bytes,
// whether or not it calls them overdue (spec T10).
func TestBlockSpaceIsSharedOnNarrowLinks(t *testing.T) {
	for name, overdue := range map[string]bool{"overdue": true, "ordinary": false} {
		t.Run(name, func(t *testing.T) {
			c := newProposer(t, 4, 0)
			c.measuredAt(flow.Whole, 6*clock.Millisecond)
			client, member := c.clients[0], c.clients[memberSession]
			for range 1000 {
				c.submit(c.operation(0, 256))
			}

			ordered := map[message.PublicKey]int{}
			sent := 0 // bytes of the member
			for range 10 {
				for ; sent-ordered[member] < pool.OverdueMax*largeOperation; sent += largeOperation {
					list := []message.Request{c.operation(memberSession, largeOperation)}
					c.pool.Admit(3, &message.Requests{List: list, Overdue: overdue})
				}
				c.propose()
				for s := c.env.Decided().Seq + 1; s <= c.env.Top(); s++ {
					for _, r := range c.env.Block(s).Requests() {
						ordered[r.Client] += len(r.Op)
					}
				}
				c.decideProposed()
			}

			require.Positive(t, ordered[member])
			require.Greater(t, ordered[client], ordered[member]/8)
		})
	}
}
