package pbft_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

const wholeTerm = 10 * time.Second

// withSlowSecondPrimary has replica 1 delay its messages by less than any backup would notice.
func withSlowSecondPrimary(cfg *pbft.Config) {
	cfg.Term = wholeTerm
	slow(func(from message.ReplicaID, _ transport.Peer, f transport.Frame) time.Duration {
		if from == 1 && f.Class == transport.Bulk {
			return 300 * time.Millisecond
		}
		return 10 * time.Millisecond
	})(cfg)
}

// The times are virtual. The first primary has its whole term, and so has the third (spec T13).
func TestComplaintEndsTheTermOfASlowPrimary(t *testing.T) {
	longtest.Slow(t)
	for who, newWriter := range map[string]func(*cluster) writer{
		"client ":   func(c *cluster) writer { return c.newClient(0) },
		"replica 3": func(c *cluster) writer { return c.reps[3].Submit },
	} {
		inBubble(t, 4, withSlowSecondPrimary, func(t *testing.T, c *cluster) {
			c.genesis.Unsigned = false
			c.genesis.Members[0].Power = 2
			c.genesis.Members[3].Power = 2
			c.startAll()
			c.rest()

			c.writeFor(wholeTerm*18/10, newWriter(c))

			s := c.reps[2].Status()
			require.EqualValues(t, 2, s.View, who)
			require.EqualValues(t, 2, s.Stats.Handovers, who)
			require.Contains(t, core.Why(s.Left), "replica 1 had a short term as primary, because "+who)
		})
	}
}
